package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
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
	disks            bool // stop handles hanging disks itself, because it must close the other ones cleanly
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
// waits for it may wait for ever.
const hangTimeout = 5 * time.Second

// lifecycle starts and stops a list of phases. One goroutine uses it.
type lifecycle struct {
	logger  *slog.Logger
	phases  []phase
	started int
	hangs   func() bool // reports whether a log directory hangs, nil if there is none
	health  *health.Monitor
}

// errHangs means that a component has not stopped in time.
var errHangs = errors.New("it does not stop, perhaps because a disk hangs, and is left behind")

// within calls f. If f does not return soon after the end of ctx, within returns without it.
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
	walk := func(verb string, limit func(phase) time.Duration, action func(phase) func(context.Context) error) {
		for i := l.started - 1; i >= 0; i-- {
			p := l.phases[i]
			f := action(p)
			if f == nil {
				continue
			}
			l.health.Enter(cmp.Or(p.stopState, health.Stopping), p.name)
			began := time.Now()
			bounded, cancel := context.WithTimeout(ctx, limit(p))
			err := within(bounded, f)
			cancel()
			if err != nil {
				errs = append(errs, fmt.Errorf("%s %s: %w", verb, p.name, err))
			}
			l.logger.Debug(verb, "component", p.name, "took", time.Since(began).Round(time.Microsecond))
		}
	}
	walk("drain", func(p phase) time.Duration { return cmp.Or(p.drainLimit, drainTimeout) }, func(p phase) func(context.Context) error { return p.drain })
	walk("stop", func(p phase) time.Duration {
		if !p.disks && l.hangs != nil && l.hangs() {
			return hangTimeout
		}
		return stopTimeout
	}, func(p phase) func(context.Context) error { return p.stop })
	l.started = 0
	return errors.Join(errs...)
}

// startOf returns a phase's start for a part that an earlier phase builds.
func startOf[P interface{ Start(context.Context) error }](part *P) func(context.Context) error {
	return func(ctx context.Context) error { return (*part).Start(ctx) }
}

// stopOf returns a phase's stop for a part that is built during the start. A part that the settings turn
// off stays nil, and is not stopped.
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

// closeOf is stopOf for a part whose stop takes no context and cannot fail.
func closeOf[T any](part **T, stop func(*T)) func(context.Context) error {
	return func(context.Context) error {
		if *part != nil {
			stop(*part)
		}
		return nil
	}
}
