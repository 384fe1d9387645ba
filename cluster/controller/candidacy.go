package controller

import (
	"errors"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file takes part in the election of the controller. The broker that creates the ephemeral znode /controller wins. l.scope is the
// current ZooKeeper session.

// A broker with broken connections or too little memory would be a poor controller. It therefore "yields": it waits for yieldTime,
// so that another broker can be elected. If there is still no controller afterwards, it takes part in the election after all.
const yieldTime = 2 * time.Second

// tryElection reads who is the controller. If there is none, this broker stands for election. Once the result is known,
// markDecided lets Controller.Start return.
func (l *loop) tryElection() {
	if l.retry != nil && l.term == nil {
		return // the broker pauses after an error, or yields; the timer starts the next attempt
	}
	mayYield := !l.yielded // a broker does not yield twice in a row, or nobody might be elected
	l.yielded = false
	if resigned := l.resignOldClaim(); !resigned {
		return
	}
	znode, exists, err := l.zk.InSession(l.scope.id).Election.Controller(l.scope.ctx, l.watch.controller)
	if err != nil {
		l.endTerm() // the /controller znode may be gone
		l.retryLater(err, "cannot read the /controller znode")
		return
	}
	l.publishKRaft(znode)
	znodeNamesThisBroker := exists && znode.BrokerID == l.cfg.BrokerID
	switch {
	case znode.ByKRaft(): // a migration to KRaft is under way; the watch reports its end
		l.endTerm()
		l.markDecided()
	case exists && !znodeNamesThisBroker:
		l.endTerm()
		l.logger.Debug("another broker is the controller", "broker", znode.BrokerID)
		l.markDecided()
	case znodeNamesThisBroker && l.term != nil: // this broker stays the controller
	default: // the znode is missing, or it names this broker, which has no term
		l.endTerm()
		if ready := l.prepareCandidacy(mayYield); ready {
			l.standForElection(znodeNamesThisBroker)
		}
	}
}

// prepareCandidacy reports whether this broker can stand for election now: it must be registered, and must not yield. Otherwise
// a watch or the retry timer starts the next attempt.
func (l *loop) prepareCandidacy(mayYield bool) (ready bool) {
	registered, err := l.zk.Brokers.IsRegistered(l.scope.ctx, l.scope.id, l.cfg.BrokerID, l.watch.controller)
	if err != nil {
		l.retryLater(err, "cannot read this broker's registration")
		return false
	}
	if !registered {
		return false
	}
	if reason := l.cfg.Yields(); reason != "" && mayYield {
		l.logger.Info("this broker lets others go first in the controller election", "reason", reason, "for", yieldTime)
		l.yielded = true
		l.retry = time.NewTimer(yieldTime)
		return false
	}
	return true
}

// standForElection tries to create the /controller znode, and begins a term if that succeeds.
//
// The current session may own the znode without a valid claim: the result of an earlier election was lost, or somebody has written a
// controller epoch by hand. resignOldClaim needs a valid claim, so it cannot delete such a znode. Election.Claim does that first.
func (l *loop) standForElection(znodeNamesThisBroker bool) {
	claim, won, err := l.zk.Election.Claim(l.scope.ctx, l.scope.id, l.cfg.BrokerID)
	switch {
	case err != nil:
		l.retryLater(err, "cannot take part in the controller election")
	case won:
		l.becomeController(claim)
	case znodeNamesThisBroker:
		// The znode belongs to an earlier session of this broker. The next election starts when that session ends.
		l.markDecided()
	default:
		// Another broker was faster. The watch fires, and the next tryElection finds that broker and calls markDecided.
	}
}

// resignOldClaim deletes the /controller znode of an ended term, if the current session owns it. The broker must not
// simply go on as the controller, because a new term must read what other brokers have changed since. resignOldClaim
// returns false if the deletion has failed. The retry timer then starts another attempt.
func (l *loop) resignOldClaim() bool {
	claim := l.unresigned
	if claim != nil && claim.Session == l.scope.id {
		err := l.zk.Fenced(*claim).Resign(l.scope.ctx)
		if err != nil && !errors.Is(err, zkmeta.ErrNotController) {
			l.retryLater(err, "cannot delete this broker's old /controller znode")
			return false
		}
	}
	l.unresigned = nil
	return true
}

// publishKRaft stores for CheckNoKRaft whether a KRaft controller has taken over, and logs when that changes.
func (l *loop) publishKRaft(reg zkmeta.ControllerRegistration) {
	var now *zkmeta.KRaftError
	if reg.ByKRaft() {
		now = &zkmeta.KRaftError{ControllerID: reg.BrokerID}
	}
	before := l.c.kraft.Swap(now)
	switch {
	case before == nil && now != nil:
		l.logger.Error("this broker has no usable controller", "err", now)
	case before != nil && now == nil:
		l.logger.Info("the KRaft controller is gone; brokers elect the controller again")
	}
}

// markDecided lets Start return. It is called whenever the result of an election is known.
func (l *loop) markDecided() {
	if !async.IsClosed(l.decided) {
		close(l.decided)
	}
}
