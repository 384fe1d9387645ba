package broker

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

// phase is one component of a broker. Phases start in the order of the list and stop in the
// opposite order. Therefore everything that a phase uses is available as long as it runs.
type phase struct {
	name  string
	start func(ctx context.Context) error
	// drain, if not nil, stops accepting work and finishes what was accepted. All phases drain
	// before the first one stops.
	drain func(ctx context.Context) error
	// drainLimit is the time limit for drain, drainTimeout if 0.
	drainLimit time.Duration
	stop       func(ctx context.Context) error // nil: nothing to stop
	// state is the state of the broker while the phase starts, and stopState while it drains or stops. The
	// defaults are Starting and Stopping.
	state, stopState health.State
	// closesDisks is true for the phase that closes the log directories. Unlike the others, this phase keeps its full stopTimeout
	// while a disk hangs (see hangTimeout), because it copes with that disk and must close the healthy ones cleanly.
	closesDisks bool
}

// The time limits for drain and stop of one phase. If a phase exceeds its limit, the shutdown is
// unclean, and the next start recovers.
const (
	drainTimeout = 10 * time.Second
	stopTimeout  = 5 * time.Minute
	// controlledShutdownTimeout should never be reached, because controlled.shutdown.max.retries
	// and the request timeout end a controlled shutdown.
	controlledShutdownTimeout = time.Hour
)

// hangTimeout replaces stopTimeout while a log directory completes no writes. A component that
// waits for that directory may wait for ever, so a long limit would only delay the shutdown.
const hangTimeout = 5 * time.Second

// lifecycle starts and stops a list of phases. One goroutine uses it.
type lifecycle struct {
	logger  *slog.Logger
	phases  []phase
	started int         // the number of phases that have started
	hangs   func() bool // reports whether a log directory hangs; may be nil
	health  *health.Monitor
}

// start starts the phases in order. If one fails, start stops the earlier ones, and the error names
// the failed phase.
func (l *lifecycle) start(ctx context.Context) error {
	for _, p := range l.phases {
		l.health.Enter(cmp.Or(p.state, health.Starting), p.name)
		began := time.Now()
		if err := p.start(ctx); err != nil {
			failed := fmt.Errorf("%s: %w", p.name, err)
			return errors.Join(failed, l.stop(context.WithoutCancel(ctx)))
		}
		l.started++
		l.logger.Debug("started", "component", p.name, "took", time.Since(began).Round(time.Microsecond))
	}
	l.health.Started()
	return nil
}

// stop drains all phases, then stops them, in the opposite order. It stops every started phase even
// if others fail. Each phase has its own time limit.
func (l *lifecycle) stop(ctx context.Context) error {
	var errs []error
	started := l.phases[:l.started]
	for _, p := range slices.Backward(started) {
		if p.drain != nil {
			errs = append(errs, l.runStep(ctx, p, "drain", p.drain, cmp.Or(p.drainLimit, drainTimeout)))
		}
	}
	for _, p := range slices.Backward(started) {
		if p.stop != nil {
			errs = append(errs, l.runStep(ctx, p, "stop", p.stop, l.stopLimit(p)))
		}
	}
	l.started = 0
	return errors.Join(errs...)
}

// runStep runs the drain or the stop of a phase within a time limit. verb names the step in the error and in the log.
func (l *lifecycle) runStep(ctx context.Context, p phase, verb string, step func(context.Context) error, limit time.Duration) error {
	l.health.Enter(cmp.Or(p.stopState, health.Stopping), p.name)
	began := time.Now()
	bounded, cancel := context.WithTimeout(ctx, limit)
	err := within(bounded, step)
	cancel()
	l.logger.Debug(verb, "component", p.name, "took", time.Since(began).Round(time.Microsecond))
	if err != nil {
		return fmt.Errorf("%s %s: %w", verb, p.name, err)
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

// stopLimit returns the time limit for the stop of a phase.
func (l *lifecycle) stopLimit(p phase) time.Duration {
	if !p.closesDisks && l.hangs != nil && l.hangs() {
		return hangTimeout
	}
	return stopTimeout
}

// startOf returns a phase's start function for a component (a "part") that an earlier phase builds. It takes the address of the
// part's field, because the field is still nil when the list of phases is made.
func startOf[P interface{ Start(context.Context) error }](part *P) func(context.Context) error {
	return func(ctx context.Context) error { return (*part).Start(ctx) }
}

// stopOf returns a phase's stop function for a part that is built during the start. A part that the settings turn
// off stays nil, and is not stopped. The constraint *T says that P is a pointer, so that it can be compared with nil.
func stopOf[T any, P interface {
	*T
	Stop(context.Context) error
}](part *P) func(context.Context) error {
	return func(ctx context.Context) error {
		if *part == nil {
			return nil
		}
		return (*part).Stop(ctx)
	}
}

// plainStopOf is like stopOf, for a part whose stop takes no context and cannot fail.
func plainStopOf[T any](part **T, stop func(*T)) func(context.Context) error {
	return func(context.Context) error {
		if *part != nil {
			stop(*part)
		}
		return nil
	}
}
