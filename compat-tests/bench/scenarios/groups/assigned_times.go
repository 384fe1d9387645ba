package groups

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/parallel"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
)

// This file has the loads of an assignedGroup in which each member keeps its own time. A member's first heartbeat is due at its
// phase, which is the same for each broker. The next one is due an interval after the last one was sent, as in Java.

// form starts the members one after the other within one interval. It returns the time until the group is stable.
func (g *assignedGroup) form() (time.Duration, error) {
	begin := time.Now()
	stableAt, err := g.untilStable(func(ctx context.Context, m *assignee, check func()) error {
		return m.beat(ctx, begin.Add(m.phase()), check)
	})
	return stableAt.Sub(begin), err
}

// rest lets the members of a stable group send heartbeats for a time.
func (g *assignedGroup) rest(d time.Duration) error {
	begin := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	return parallel.Run(len(g.members), func(i int) error {
		m := g.members[i]
		return m.beat(ctx, begin.Add(m.phase()), func() {})
	})
}

// roll is the schedule of a rolling restart. It does not wait for the broker.
type roll struct {
	together int           // neighbours that restart at the same time
	every    time.Duration // between the stops of two such sets
	down     time.Duration // from a stop to the start
}

func (r roll) stop(index int) time.Duration { return time.Duration(index/r.together) * r.every }

// restart lets each member leave, and join again with a new id. It returns the time from the last start until the group is stable.
func (g *assignedGroup) restart(r roll) (time.Duration, error) {
	g.starts++
	var restarted atomic.Int64
	begin := time.Now()
	stableAt, err := g.untilStable(func(ctx context.Context, m *assignee, check func()) error {
		stop := begin.Add(r.stop(m.index))
		running, cancel := context.WithDeadline(ctx, stop)
		defer cancel()
		if err := m.beat(running, begin.Add(m.phase()), func() {}); err != nil {
			return err
		}
		if ctx.Err() != nil {
			return nil
		}
		if err := m.leave(); err != nil {
			return err
		}
		time.Sleep(time.Until(stop.Add(r.down)))
		if err := m.start(); err != nil {
			return err
		}
		restarted.Add(1)
		return m.beat(ctx, time.Now(), func() {
			if restarted.Load() == int64(len(g.members)) {
				check()
			}
		})
	})
	lastStart := begin.Add(r.stop(len(g.members)-1) + r.down)
	return stableAt.Sub(lastStart), err
}

// untilStable calls run for all members at once. Their context ends when one of them fails, or when a call of check finds the
// group stable. untilStable returns the time of that call.
func (g *assignedGroup) untilStable(run func(ctx context.Context, m *assignee, check func()) error) (time.Time, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout.Load)
	defer cancel()
	var stableAt atomic.Pointer[time.Time]
	check := func() {
		if g.stable() {
			now := time.Now()
			stableAt.CompareAndSwap(nil, &now)
			cancel()
		}
	}
	err := parallel.Run(len(g.members), func(i int) error {
		defer cancel()
		return run(ctx, g.members[i], check)
	})
	if err == nil && stableAt.Load() != nil {
		return *stableAt.Load(), nil
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = errors.Join(err, g.notStable())
	}
	return time.Time{}, err
}

// phase spreads the members evenly over one interval.
func (m *assignee) phase() time.Duration {
	return m.group.interval * time.Duration(m.index) / time.Duration(len(m.group.members))
}

// beat sends heartbeats until ctx ends, and calls after behind each one.
func (m *assignee) beat(ctx context.Context, due time.Time, after func()) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(time.Until(due)):
		}
		if err := m.heartbeat(); err != nil {
			return err
		}
		after()
		due = m.sent.Add(m.group.interval)
	}
}
