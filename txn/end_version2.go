package txn

import "time"

// endVersion2 ends a transaction that follows version 2 of the transaction protocol (KIP-890). Such producers send EndTxn in request
// version 5 or later. The end raises the epoch, and the producer uses the new epoch for its next transaction. A late request of the
// ended transaction is therefore fenced.
func (t *transaction) endVersion2(now time.Time, r *request, fx *effects) {
	err := t.checkProducer(r.producerID, r.epoch)
	switch {
	case t.pendingTransition != nil:
		t.waitForTransition(now, r, fx)
	case t.isForEndedTransaction(r): // before err, because checkProducer refuses the old epoch
		t.handleLateEnd(now, r, fx)
	case err != nil:
		respond(fx, r, err)
	case t.state.prepared(): // the previous transaction is still ending, and the request is about the next one
		t.waitForTransition(now, r, fx)
	case r.commit && t.state != Ongoing: // there is nothing to commit; an abort is allowed, see prepareVersion2
		respond(fx, r, errTxnState)
	case r.commit && t.is(mustAbort):
		respond(fx, r, abortableError(r.version2))
	case t.epochsAreUsedUp() && r.fetchedProducerID == NoProducerID: // fetch an id in the background, and then handle r again
		fx.Do(action{needsProducerID: r})
	default:
		t.prepareVersion2(now, r, fx)
	}
}

// prepareVersion2 writes the decision to commit or abort. A producer may abort even if no
// transaction is open, because it cannot know whether an unanswered Produce request has opened one,
// or still will.
func (t *transaction) prepareVersion2(now time.Time, r *request, fx *effects) {
	to := t.logValue
	to.state, _ = r.endStates() // PrepareCommit or PrepareAbort
	to.setVersion2(true)
	if t.state != Ongoing { // no transaction is open, so it has no start time yet
		to.startMS = now.UnixMilli()
	}
	if t.epochsAreUsedUp() { // the next transaction gets a new producer id, in epoch 0
		to.nextID = r.fetchedProducerID
	}
	to.epoch = min(t.epoch, maxProducerEpoch) + 1 // at most fencingEpoch
	transition := t.transitionTo(now, to, r, fx)
	transition.previousEpoch = to.epoch - 1 // remembered to recognize a retry after a lost response
}

// isForEndedTransaction reports whether the request is about a transaction that has already ended. That end has either raised
// the epoch, or replaced the producer id.
func (t *transaction) isForEndedTransaction(r *request) bool {
	if !t.inLog || r.producerID < 0 || r.epoch < 0 { // the id has no state yet, or the request names no producer
		return false
	}
	if r.producerID == t.producerID {
		return t.endHasRaisedEpoch(r)
	}
	return t.endHasReplacedProducerID(r)
}

// endHasRaisedEpoch recognizes, for example, a request with epoch 5 when the end of its transaction has led to epoch 6.
func (t *transaction) endHasRaisedEpoch(r *request) bool {
	if r.epoch != t.epoch-1 {
		return false
	}
	if t.version2 {
		return true
	}
	// The state was written without version 2, for example by an InitProducerId or by Kafka 3.9. The higher epoch may then belong to
	// another producer. Only fencingEpoch cannot.
	return t.epoch == fencingEpoch
}

// endHasReplacedProducerID recognizes a request with the last epoch of the previous producer id, as long as no transaction has begun
// with the new id.
func (t *transaction) endHasReplacedProducerID(r *request) bool {
	if !t.isLastOfPreviousID(r) {
		return false
	}
	// In version 2, the prepared and complete states already have the epoch of the next transaction.
	epochIsUnused := t.state == Empty || (t.version2 && t.state != Ongoing)
	return t.epoch == 0 && epochIsUnused
}

// isLastOfPreviousID reports whether a request has the previous producer id, and the epoch in which that id was replaced.
func (t *transaction) isLastOfPreviousID(r *request) bool {
	return r.producerID == t.previousProducerID && (r.epoch == maxProducerEpoch || r.epoch == t.previousEpoch)
}

// handleLateEnd handles an EndTxn request for a transaction that has ended. Either the first response was
// lost, or the coordinator has aborted the transaction.
func (t *transaction) handleLateEnd(now time.Time, r *request, fx *effects) {
	prepared, complete := r.endStates()
	switch {
	case t.state == Empty || t.state == Ongoing: // since then, a producer has been initialized or has begun the next transaction
		respond(fx, r, errFenced)
	case t.state == prepared: // the markers are still being written
		t.waitForTransition(now, r, fx)
	case t.state != complete: // the request wants a commit, and the transaction was aborted, or the reverse
		respond(fx, r, errTxnState)
	case t.epoch < fencingEpoch: // the usual case: repeat the response
		t.respondEnded(r, fx)
	default:
		t.replaceProducerID(now, r, fx)
	}
}

// replaceProducerID is for a transaction that has ended in fencingEpoch, which no producer may get. Either a fence has used up the
// epochs, or Kafka 3.9 has completed the transaction and dropped the next producer id.
func (t *transaction) replaceProducerID(now time.Time, r *request, fx *effects) {
	if r.fetchedProducerID == NoProducerID {
		fx.Do(action{needsProducerID: r})
		return
	}
	to := t.logValue
	to.producerID = r.fetchedProducerID
	to.epoch = 0
	to.setVersion2(true)
	transition := t.transitionTo(now, to, r, fx)
	transition.previousProducerID = t.producerID
	transition.previousEpoch = maxProducerEpoch
}

// respondEnded responds with the producer id and epoch of the next transaction.
func (t *transaction) respondEnded(r *request, fx *effects) {
	id, epoch := t.nextProducer()
	fx.Do(action{respond: r.respond, result: InitResult{ProducerID: id, Epoch: epoch}})
}
