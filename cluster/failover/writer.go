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

// This file connects the state machine of fail-over with ZooKeeper. A broker that has registered again joins as a new member.

const (
	conflictBackoff = 10 * time.Millisecond // after a write that failed because the membership had changed
	errorBackoff    = time.Second           // after other errors
)

// writer performs the ZooKeeper writes that the state machine asks for, one at a time. It reads the membership again after
// each write, and whenever a watch fires.
type writer struct {
	agent    *Agent
	zk       *zkmeta.Client
	reader   *zkmeta.MembershipReader
	wake     chan struct{}
	errors   loglimit.Limit
	observed *zkmeta.Membership // the membership that the state machine was given last

	outdated           atomic.Bool                // the membership must be read again
	currentStep        atomic.Pointer[writerStep] // nil between steps
	stepOfServerChange *writerStep                // the step during which changeServer last moved to another ZooKeeper server
}

type writerStep struct{ beganAt time.Time }

func (w *writer) init(a *Agent) {
	w.agent = a
	w.zk = a.cfg.ZooKeeper
	w.wake = make(chan struct{}, 1)
	w.errors.Max = 1
	w.reader = w.zk.Members.NewReader(w.requestRead)
	w.requestRead()
}

func (w *writer) requestRead() {
	w.outdated.Store(true)
	async.Signal(w.wake)
}

// run does one step each time the writer is woken. After an error it pauses, and starts again with a read.
func (w *writer) run(ctx context.Context) {
	for {
		if async.Wait(ctx, w.wake) != nil || ctx.Err() != nil {
			return
		}
		w.currentStep.Store(&writerStep{beganAt: time.Now()})
		err := w.step(ctx)
		w.currentStep.Store(nil)
		if err == nil {
			continue
		}
		if ctx.Err() != nil {
			return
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

func (w *writer) step(ctx context.Context) error {
	a, m := w.agent, w.agent.machine
	if w.outdated.Swap(false) {
		if err := w.read(ctx); err != nil {
			return err
		}
	}
	a.mu.Lock()
	next := m.Next() // the write that the state machine asks for, or nil
	self := m.Self()
	isMember := m.IsMember()
	membership := m.Membership()
	a.mu.Unlock()
	// A broker that is no member registers automatically in each new ZooKeeper session. A member does not: w.register registers it.
	a.host.SetMember(isMember)
	// Other brokers connect as soon as they see a registration. A broker therefore registers again only while its listeners are
	// open for brokers, and still closed to clients. Agent.adjustListeners wakes the writer when it has opened them that far.
	if _, registers := next.(machine.Register); registers && a.restriction.Load() != openToBrokersOnly {
		return nil
	}
	if next != nil { // the next step reads the result of this write
		w.requestRead()
	}
	switch next := next.(type) {
	case machine.Join:
		return w.zk.Members.Join(ctx, membership, self)
	case machine.Remove: // fail-over was turned off
		return w.zk.Members.Remove(ctx, membership, self.Broker)
	case machine.Vote:
		return w.zk.Members.Vote(ctx, membership, zkmeta.Vote(next))
	case machine.Withdraw: // deletes a vote of this broker
		return w.zk.Members.Withdraw(ctx, membership, zkmeta.Vote(next))
	case machine.Evict:
		return w.zk.Members.Evict(ctx, membership, zkmeta.Eviction(next))
	case machine.ReplaceController:
		return w.replaceController(ctx, membership, next.Votes)
	case machine.Register:
		return w.register(ctx, membership.Session, self)
	case machine.Confirm:
		return w.confirm(ctx, next)
	}
	return nil
}

// read gives the membership to the state machine, if it has changed. The reader returns the same pointer while nothing changes.
func (w *writer) read(ctx context.Context) error {
	membership, err := w.reader.Read(ctx)
	if err != nil {
		return err
	}
	if membership == w.observed {
		return nil
	}
	w.observed = membership
	w.agent.withMachine(func(now machine.Time) { w.agent.machine.Observe(now, membership) })
	async.Signal(w.agent.wake)
	return nil
}

// replaceController ends the controller's term because of these votes. Without votes, this broker is the controller, and resigns.
func (w *writer) replaceController(ctx context.Context, membership *zkmeta.Membership, votes []zkmeta.Vote) error {
	if err := w.zk.Members.ReplaceController(ctx, membership, votes); err != nil {
		return err
	}
	if len(votes) == 0 {
		w.agent.cfg.Logger.Warn("this broker has resigned as the controller, because another one has fewer broken links")
		return nil
	}
	w.agent.cfg.Logger.Warn("this broker has ended the term of the controller",
		"controller", membership.Controller, "evidence", describe(votes))
	return nil
}

// confirm checks in ZooKeeper that this broker has not been evicted. Usually the responses to its probes assure a broker of that, and
// this check replaces them when they are missing. With c.Roles, the broker also gives up the leaderships that the controller has moved
// to other brokers.
func (w *writer) confirm(ctx context.Context, c machine.Confirm) error {
	a := w.agent
	began := a.now()
	if err := w.reader.CatchUp(ctx); err != nil {
		return err
	}
	if err := w.read(ctx); err != nil {
		return err
	}
	if c.Roles {
		if err := a.host.CheckRoles(ctx); err != nil {
			return err
		}
	}
	a.withMachine(func(now machine.Time) { a.machine.Confirmed(now, began, c) })
	// Until this check, the broker could not be sure that it still leads, so produce requests with acks=1 have waited for the
	// followers. Make the agent's next tick release those requests.
	a.mustReleaseAcks.Store(true)
	return nil
}

// register registers this broker again, in the given ZooKeeper session. First it removes the member old, which stands for the
// previous registration, so that this member can no longer be evicted.
func (w *writer) register(ctx context.Context, sessionID session.ID, old zkmeta.MemberID) error {
	if err := w.zk.Members.Leave(ctx, old); err != nil {
		return err
	}
	epoch, err := w.agent.host.Register(ctx, sessionID)
	if err == nil {
		w.agent.withMachine(func(machine.Time) { w.agent.machine.RecordRegistration(epoch) })
	}
	return err
}

// zooKeeperState returns the state of the connection. timeout is that of fail-over. An idle connection is silent too, so silence
// counts as a fault only if the session is disconnected, or if the writer's current step has lasted at least as long as timeout.
func (w *writer) zooKeeperState(timeout time.Duration) (state machine.ZooKeeperState) {
	s := w.zk.Session()
	lastContact, disconnected := s.DisconnectedSince()
	step := w.currentStep.Load()
	stuck := step != nil && time.Since(step.beganAt) >= timeout
	expectsResponse := disconnected || stuck
	state.Disconnected = disconnected
	state.Silent = expectsResponse && s.SilentFor(timeout)
	state.Expiring = disconnected && time.Since(lastContact) >= s.SessionTimeout()-timeout // it may expire within timeout
	return state
}

// changeServer moves the session to another ZooKeeper server if a step of the writer is waiting. It does so at most once for each
// step, so that a slow ensemble still gets the time to respond. Only the agent's tick goroutine calls it.
func (w *writer) changeServer() {
	if step := w.currentStep.Load(); step != nil && step != w.stepOfServerChange {
		w.stepOfServerChange = step
		w.zk.Session().ChangeServer()
	}
}
