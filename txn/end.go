package txn

import "time"

// This file ends transactions, and lets transactional ids expire. A transaction ends in two writes to the log: first a prepared
// state, and then, when all its partitions have their markers, a complete state.
//
// A function changes the id's logValue by passing a changed copy to transitionTo, which starts the write. The caller can still adjust
// the returned transition, which is encoded later.

// end handles an EndTxn request before version 5: it writes that the transaction will be committed or aborted.
func (t *transaction) end(now time.Time, r *request, fx *effects) {
	err := t.checkProducer(r.producerID, r.epoch)
	prepared, complete := r.endStates()
	switch {
	case err != nil:
		respond(fx, r, err)
	case t.pendingTransition != nil: // another write is under way
		t.waitForTransition(now, r, fx)
	case t.state == prepared: // a repeated request; it waits for the markers, and for the transition to the complete state
		t.waitForTransition(now, r, fx)
	case r.commit && t.is(mustAbort):
		respond(fx, r, abortableError(r.version2))
	case t.state == Ongoing:
		to := t.logValue
		to.state = prepared
		to.setVersion2(false)
		t.transitionTo(now, to, r, fx)
	case t.state == complete: // a repeated request
		respond(fx, r, nil)
	default:
		respond(fx, r, errTxnState)
	}
}

// endStates returns the two states that an EndTxn request leads to: first prepared, then complete.
func (r *request) endStates() (prepared, complete State) {
	if r.commit {
		return PrepareCommit, CompleteCommit
	}
	return PrepareAbort, CompleteAbort
}

// markersWritten is called when every partition of the transaction has its marker or was deleted.
// It writes that the transaction is complete.
func (t *transaction) markersWritten(now time.Time, fx *effects) {
	if !t.state.prepared() || t.pendingTransition != nil {
		return // this happens only if this broker has stopped being the coordinator meanwhile
	}
	to := t.logValue
	to.state = CompleteAbort
	if t.state == PrepareCommit {
		to.state = CompleteCommit
	}
	to.partitions = nil
	// In version 2, EndTxn has handed out a new producer id if the epochs were used up. That id takes effect now.
	to.producerID, to.epoch = t.nextProducer()
	to.clearPreviousAndNextID()
	pending := t.transitionTo(now, to, nil, fx)
	if t.version2 {
		// A repeated EndTxn still has the old producer id, so remember it. This field is not a part of the written value.
		pending.previousProducerID = t.producerID
	}
}

// abortIfTimedOut aborts the transaction if it has been open for longer than its producer allowed.
// It returns 1 if it aborts, and otherwise 0, so that the caller can add up the results.
func (t *transaction) abortIfTimedOut(now time.Time, fx *effects) int {
	timedOut := t.startMS+int64(t.timeoutMS) < now.UnixMilli()
	if t.state != Ongoing || t.pendingTransition != nil || !timedOut {
		return 0
	}
	fx.Do(action{timedOut: &timedOutTransaction{t.logValue, now}}) // reports the timeout in the broker's log
	t.fenceAndAbort(now, nil, fx)
	return 1
}

// expire forgets the transactional id if it was not used for transactional.id.expiration.ms.
// It returns 1 if it does, and otherwise 0.
func (t *transaction) expire(now time.Time, fx *effects) int {
	idle := now.UnixMilli() - t.updateMS
	inUse := t.busy() || t.state == Ongoing
	exists := t.inLog && t.state != Dead // it has a record in the log, and has not been removed
	if !exists || inUse || idle < t.limits.Expiration.Milliseconds() {
		return 0
	}
	pending := t.transitionTo(now, t.logValue, nil, fx)
	pending.tombstone = true
	return 1
}
