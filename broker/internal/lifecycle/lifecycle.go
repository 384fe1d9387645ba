// Package lifecycle starts the components of a broker in their order, and stops them in the opposite order.
package lifecycle

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/broker/internal/health"
)

// Phase is one component of a broker. Phases start in the order of the list and stop in the
// opposite order. Therefore everything that a phase uses is available as long as it runs.
type Phase struct {
	Name  string
	Start func(ctx context.Context) error
	// Drain, if not nil, stops accepting work and finishes what was accepted. All phases drain
	// before the first one stops.
	Drain func(ctx context.Context) error
	// DrainLimit is the time limit for Drain, drainTimeout if 0.
	DrainLimit time.Duration
	Stop       func(ctx context.Context) error // nil: nothing to stop
	// State is the state of the broker while the phase starts, and StopState while it drains or stops. The
	// defaults are Starting and Stopping.
	State, StopState health.State
	// ClosesDisks is true for the phase that closes the log directories. Unlike the others, this phase keeps its full stopTimeout
	// while a disk hangs (see hangTimeout), because it copes with that disk and must close the healthy ones cleanly.
	ClosesDisks bool
}

// The time limits for drain and stop of one phase. If a phase exceeds its limit, the shutdown is
// unclean, and the next start recovers.
const (
	drainTimeout = 10 * time.Second
	stopTimeout  = 5 * time.Minute
)

// hangTimeout replaces stopTimeout while a log directory completes no writes. A component that
// waits for that directory may wait for ever, so a long limit would only delay the shutdown.
const hangTimeout = 5 * time.Second

// Runner starts and stops a list of phases. One goroutine uses it.
type Runner struct {
	Logger *slog.Logger
	Phases []Phase
	Hangs  func() bool // reports whether a log directory hangs; may be nil
	Health *health.Monitor

	started int // the number of phases that have started
}

// Start starts the phases in order. If one fails, Start stops the earlier ones, and the error names
// the failed phase.
func (r *Runner) Start(ctx context.Context) error {
	for _, p := range r.Phases {
		r.Health.Enter(cmp.Or(p.State, health.Starting), p.Name)
		began := time.Now()
		if err := p.Start(ctx); err != nil {
			failed := fmt.Errorf("%s: %w", p.Name, err)
			return errors.Join(failed, r.Stop(context.WithoutCancel(ctx)))
		}
		r.started++
		r.Logger.Debug("started", "component", p.Name, "took", time.Since(began).Round(time.Microsecond))
	}
	r.Health.Started()
	return nil
}

// Stop drains all phases, then stops them, in the opposite order. It stops every started phase even
// if others fail. Each phase has its own time limit.
func (r *Runner) Stop(ctx context.Context) error {
	var errs []error
	started := r.Phases[:r.started]
	for _, p := range slices.Backward(started) {
		if p.Drain != nil {
			errs = append(errs, r.runStep(ctx, p, "drain", p.Drain, cmp.Or(p.DrainLimit, drainTimeout)))
		}
	}
	for _, p := range slices.Backward(started) {
		if p.Stop != nil {
			errs = append(errs, r.runStep(ctx, p, "stop", p.Stop, r.stopLimit(p)))
		}
	}
	r.started = 0
	return errors.Join(errs...)
}

// AfterPhase makes Start call do when the phase with this name has started.
func (r *Runner) AfterPhase(name string, do func()) error {
	i := slices.IndexFunc(r.Phases, func(p Phase) bool { return p.Name == name })
	if i < 0 {
		return fmt.Errorf("there is no phase %q", name)
	}
	start := r.Phases[i].Start
	r.Phases[i].Start = func(ctx context.Context) error {
		if err := start(ctx); err != nil {
			return err
		}
		do()
		return nil
	}
	return nil
}

// runStep runs the drain or the stop of a phase within a time limit. verb names the step in the error and in the log.
func (r *Runner) runStep(ctx context.Context, p Phase, verb string, step func(context.Context) error, limit time.Duration) error {
	r.Health.Enter(cmp.Or(p.StopState, health.Stopping), p.Name)
	began := time.Now()
	bounded, cancel := context.WithTimeout(ctx, limit)
	err := within(bounded, step)
	cancel()
	r.Logger.Debug(verb, "component", p.Name, "took", time.Since(began).Round(time.Microsecond))
	if err != nil {
		return fmt.Errorf("%s %s: %w", verb, p.Name, err)
	}
	return nil
}

// errHangs means that a component has not stopped in time.
var errHangs = errors.New("it does not stop, perhaps because a disk hangs, and is left behind")

// within calls f. If f has not returned one second after ctx ends, within returns errHangs and leaves f running.
func within(ctx context.Context, f func(context.Context) error) error {
	ended := make(chan error, 1)
	go func() { ended <- f(ctx) }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	const grace = time.Second
	select {
	case err := <-ended:
		return err
	case <-time.After(grace):
		return errHangs
	}
}

func (r *Runner) stopLimit(p Phase) time.Duration {
	if !p.ClosesDisks && r.Hangs != nil && r.Hangs() {
		return hangTimeout
	}
	return stopTimeout
}

// StartOf returns a phase's start function for a component (a "part") that an earlier phase builds. It takes the address of the
// part's field, because the field is still nil when the list of phases is made.
func StartOf[P interface{ Start(context.Context) error }](part *P) func(context.Context) error {
	return func(ctx context.Context) error { return (*part).Start(ctx) }
}

// StopOf returns a phase's stop function for a part that is built during the start. A part that the settings turn
// off stays nil, and is not stopped. The constraint *T says that P is a pointer, so that it can be compared with nil.
func StopOf[T any, P interface {
	*T
	Stop(context.Context) error
}](part *P) func(context.Context) error {
	return MethodOf(part, P.Stop)
}

// MethodOf is like StopOf, for a method with another name.
func MethodOf[T any, P *T](part *P, method func(P, context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if *part == nil {
			return nil
		}
		return method(*part, ctx)
	}
}

// PlainStopOf is like StopOf, for a part whose stop takes no context and cannot fail.
func PlainStopOf[T any](part **T, stop func(*T)) func(context.Context) error {
	return func(context.Context) error {
		if *part != nil {
			stop(*part)
		}
		return nil
	}
}
