package failover

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/cluster/failover/internal/machine"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// The pauses before the next attempt.
const (
	conflictBackoff = 10 * time.Millisecond
	errorBackoff    = time.Second
)

// writer does the machine's writes to ZooKeeper, one at a time. After each write and each watch, it reads the
// membership again.
type writer struct {
	agent  *Agent
	zk     *zkmeta.Client
	watch  *session.Watch
	wake   chan struct{}
	errors loglimit.Limit

	outdated  atomic.Bool               // the membership must be read
	busySince atomic.Pointer[time.Time] // when the current read or write began; nil without one
	moved     *time.Time                // busySince at the last change of the server; belongs to the ticks
}

func (w *writer) init(a *Agent) {
	w.agent, w.zk, w.wake = a, a.cfg.ZooKeeper, make(chan struct{}, 1)
	w.errors.Max = 1
	w.watch = session.NewWatch(func(session.WatchEvent) { w.requestRead() })
	w.requestRead()
}

func (w *writer) requestRead() {
	w.outdated.Store(true)
	async.Signal(w.wake)
}

func (w *writer) run(ctx context.Context) {
	for async.Wait(ctx, w.wake) == nil && ctx.Err() == nil {
		w.busySince.Store(new(time.Now()))
		err := w.step(ctx)
		w.busySince.Store(nil)
		if err == nil || ctx.Err() != nil {
			continue
		}
		backoff := errorBackoff
		switch {
		case errors.Is(err, zkmeta.ErrMembershipChanged):
			backoff = conflictBackoff
		case errors.Is(err, session.ErrExpired):
			w.outdated.Store(true)
			continue // the next session wakes the writer
		case w.errors.Allow():
			w.agent.cfg.Logger.Error("fail-over cannot use ZooKeeper", "err", err, "retry in", backoff)
		}
		if async.Sleep(ctx, backoff) == nil {
			w.requestRead()
		}
	}
}

// step reads the membership if that is needed, and does one write.
func (w *writer) step(ctx context.Context) error {
	a, m := w.agent, w.agent.machine
	if w.outdated.Swap(false) {
		read, err := w.zk.Members.Read(ctx, w.watch)
		if err != nil {
			return err
		}
		a.input(func(now machine.Time) { m.Observe(now, read) })
		async.Signal(a.wake)
	}
	a.mu.Lock()
	next, self, member, read, needsRead := m.Next(), m.Self(), m.IsMember(), m.Membership(), m.NeedsRead()
	a.mu.Unlock()
	a.host.SetMember(member)
	if _, registers := next.(machine.Register); registers && a.access.Load() != brokersOnly {
		return nil // the broker must listen first
	}
	if next != nil || needsRead {
		w.requestRead()
	}
	switch next := next.(type) {
	case machine.Join:
		return w.zk.Members.Join(ctx, read, self)
	case machine.Remove:
		return w.zk.Members.Remove(ctx, read, self.Broker)
	case machine.Vote:
		return w.zk.Members.Vote(ctx, read, zkmeta.Vote(next))
	case machine.Withdraw:
		return w.zk.Members.Withdraw(ctx, read, zkmeta.Vote(next))
	case machine.Evict:
		return w.zk.Members.Evict(ctx, read, zkmeta.Eviction(next))
	case machine.Register:
		return w.register(ctx, read.Session, self)
	}
	return nil
}

func (w *writer) register(ctx context.Context, id session.ID, old zkmeta.MemberID) error {
	if err := w.zk.Members.Leave(ctx, old); err != nil {
		return err
	}
	epoch, err := w.agent.host.Register(ctx, id)
	if err == nil {
		w.agent.input(func(machine.Time) { w.agent.machine.Registered(epoch) })
	}
	return err
}

// isStuck reports whether the writer has waited for a silent ZooKeeper for the timeout.
func (w *writer) isStuck(timeout time.Duration) bool {
	since := w.busySince.Load()
	return since != nil && time.Since(*since) >= timeout && w.zk.Session().SilentFor(timeout)
}

// changeServer moves the session to another server. It does so once for each step, so a slow ensemble can still respond.
func (w *writer) changeServer() {
	if since := w.busySince.Load(); since != nil && since != w.moved {
		w.moved = since
		w.zk.Session().ChangeServer()
	}
}
