package controller

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// loop is the goroutine that owns the controller's state. Nothing else reads or writes its fields while it runs. It waits only for
// events and for ZooKeeper, and never for a broker. ZooKeeper's watches and other goroutines record events, mostly flags, in the
// controller's inbox. The loop wakes up, takes all events and handles them in one step.
//
// If anything fails within a term, the term ends and the controller resigns. The next term, on this broker or another, reads the
// whole state again.
type loop struct {
	c             *Controller
	cfg           Config
	zk            *zkmeta.Client
	logger        *slog.Logger
	watch         watches
	registrations *zkmeta.BrokerList
	decided       chan struct{} // closed when the first election is over
	scope         sessionScope  // the current ZooKeeper session, and a context that ends with it
	term          *term         // nil while this broker is not the controller
	unresigned    *zkmeta.Claim // identifies an ended term whose /controller znode may still exist
	retry         *time.Timer   // fires when the next election attempt is due; nil if none is planned
	yielded       bool          // the last attempt has left the election to other brokers
}

// watches has the loop's watches in ZooKeeper. ZooKeeper fires a watch only once, so each read of a znode sets the same one again.
type watches struct {
	controller, members, topics, topicData, deletions, preferred, reassignments, logDirs, isrChanges *session.Watch
}

func newLoop(c *Controller) *loop {
	// box.put changes the events and wakes the loop. box.flag returns a watch that calls box.put.
	box := c.inbox
	brokersChanged := func(e *events) { e.brokers = true }
	return &loop{
		c: c, cfg: c.cfg, zk: c.zk, logger: c.cfg.Logger, decided: make(chan struct{}),
		registrations: c.zk.Brokers.NewList(func() { box.put(brokersChanged) }),
		watch: watches{
			controller:    box.flag(func(e *events) { e.controller = true }),
			members:       box.flag(brokersChanged), // the znodes of the brokers that take part in fail-over
			topics:        box.flag(func(e *events) { e.topics = true }),
			deletions:     box.flag(func(e *events) { e.deletions = true }),
			preferred:     box.flag(func(e *events) { e.preferred = true }),
			reassignments: box.flag(func(e *events) { e.reassignments = true }),
			logDirs:       box.flag(func(e *events) { e.logDirs = true }),
			isrChanges:    box.flag(func(e *events) { e.isrChanges = true }),
			topicData: session.NewWatch(func(w session.WatchEvent) {
				box.put(func(e *events) {
					if e.topicData == nil {
						e.topicData = map[string]bool{}
					}
					topic := w.Path[len(zkmeta.TopicsPath)+1:]
					e.topicData[topic] = true
				})
			}),
		},
	}
}

func (l *loop) run(ctx context.Context) {
	defer l.endTerm()
	for {
		var retry <-chan time.Time
		if l.retry != nil {
			retry = l.retry.C
		}
		select {
		case <-l.c.inbox.wake:
		case <-retry:
			l.retry = nil
			l.c.inbox.put(func(e *events) { e.controller = true })
		case <-ctx.Done():
			return
		}
		e, current := l.c.inbox.take()
		l.step(e, current)
	}
}

// step handles the events since the last step. current is the ZooKeeper session at this time.
func (l *loop) step(e events, current sessionScope) {
	if e.sessionChanged {
		l.changeSession(current)
		e = events{controller: true} // drop the other events: if this broker is elected, its new term reads the whole state anyway
	}
	if l.scope.id == 0 {
		return // there is no session; the next session will set e.sessionChanged
	}
	if e.controller {
		l.tryElection()
	}
	if l.term != nil {
		err := l.term.handle(e)
		l.c.counts.deletions.Store(int64(len(l.term.st.deletions))) // for the metrics
		if err != nil {
			l.failTerm(err)
		}
	}
}

// changeSession switches to another session. A term of the old session is already over: its
// context was cancelled when that session ended.
func (l *loop) changeSession(current sessionScope) {
	if l.term != nil {
		l.unresigned = &l.term.claim
		l.endTerm()
	}
	l.scope = current
}

func (l *loop) becomeController(claim zkmeta.Claim) {
	began := time.Now()
	t := newTerm(l, claim)
	l.term = t
	if err := t.begin(); err != nil {
		l.failTerm(err)
		return
	}
	l.logger.Info("this broker is the controller", "epoch", claim.Epoch, "brokers", len(t.st.brokers), "topics", len(t.st.topics),
		"partitions", t.st.partitions, "took", time.Since(began).Round(time.Millisecond))
	l.markDecided()
}

func (l *loop) failTerm(err error) {
	claim := l.term.claim
	ctx := l.scope.ctx
	l.endTerm()
	switch {
	case ctx.Err() != nil, errors.Is(err, session.ErrExpired), errors.Is(err, session.ErrStopped):
		// The session has ended, so the znode cannot be deleted now. The next change of the session starts a new election.
		l.unresigned = &claim
	case errors.Is(err, zkmeta.ErrNotController):
		l.logger.Info("no longer the controller: another broker was elected", "epoch", claim.Epoch)
		l.c.inbox.put(func(e *events) { e.controller = true })
	default:
		l.retryLater(err, "resigning as controller after an error")
		if err := l.zk.Fenced(claim).Resign(ctx); err != nil && !errors.Is(err, zkmeta.ErrNotController) {
			l.unresigned = &claim // resignOldClaim tries again before the next election
		}
	}
}

// retryLater logs an error and starts the retry timer. Another broker may be elected before
// it fires. If the session has ended, that explains the error, and retryLater does nothing.
func (l *loop) retryLater(err error, what string) {
	if l.scope.ctx.Err() != nil {
		return
	}
	l.logger.Error(what, "err", err, "retry in", l.cfg.RetryBackoff)
	l.retry = time.NewTimer(l.cfg.RetryBackoff)
}

func (l *loop) endTerm() {
	if l.term == nil {
		return
	}
	l.c.active.Store(nil)
	l.term.end()
	l.logger.Info("this broker is no longer the controller", "epoch", l.term.claim.Epoch)
	l.term = nil
}
