package txn

import "time"

// This file gives producer ids and epochs to the producers of a transactional id.
//
// A producer that has missed a response repeats its request with its old id and epoch. t.previousProducerID and t.previousEpoch
// remember those.

// init handles an InitProducerId request. It gives the producer a new epoch, which fences all
// earlier producers of the transactional id. An open transaction is aborted first.
func (t *transaction) init(now time.Time, r *request, fx *effects) {
	switch {
	case t.pendingTransition != nil:
		t.waitForTransition(now, r, fx)
	case !t.mayContinue(r):
		respond(fx, r, errFenced)
	case t.state.prepared(): // the markers of the last transaction are still being written
		t.waitForTransition(now, r, fx)
	case t.state == Ongoing:
		t.fenceAndAbort(now, r, fx)
	case t.needsNewProducerID(r):
		if r.fetchedProducerID == NoProducerID {
			fx.Do(action{needsProducerID: r}) // gets an unused id in the background, and then handles r again
			return
		}
		t.startNewProducer(now, r, fx)
	default:
		t.bumpEpoch(now, r, fx)
	}
}

// mayContinue reports whether the producer id in a request is acceptable (KIP-360).
func (t *transaction) mayContinue(r *request) bool {
	if r.producerID == NoProducerID || !t.inLog { // a new producer or a new transactional id has no earlier id to compare
		return true
	}
	if r.producerID == t.producerID {
		return true
	}
	// When the epochs are used up, a version 2 EndTxn (KIP-890) hands out the next producer id before it takes effect here.
	if t.isNextProducer(r.producerID, r.epoch) {
		return true
	}
	// The previous producer id has used up its epochs. Its producer repeats a request whose
	// response was lost.
	if r.producerID == t.previousProducerID && r.epoch >= maxProducerEpoch {
		return true
	}
	// The same, for a producer id that was replaced after a gap.
	return t.isLastOfPreviousID(r) && t.state == Empty && t.epoch == 0
}

// needsNewProducerID reports whether the transactional id must get a new producer id.
func (t *transaction) needsNewProducerID(r *request) bool {
	if !t.inLog { // it has none yet
		return true
	}
	isNewProducer := r.producerID == NoProducerID
	wantsHigherEpoch := isNewProducer || r.epoch == t.epoch
	if wantsHigherEpoch && t.epochsAreUsedUp() {
		return true
	}
	// A repeated request normally gets the current epoch. That is impossible if an abort has raised the epoch to fencingEpoch.
	isRepeat := r.epoch == t.previousEpoch
	if isRepeat && t.epoch == fencingEpoch {
		return true
	}
	// After a gap in the transaction log, the partitions may know later epochs of this producer id, and transactions that must never be
	// committed.
	isPresentProducer := r.producerID == t.producerID && (r.epoch >= t.epoch || isRepeat)
	if t.is(outdated) && (isNewProducer || isPresentProducer) {
		return true
	}
	// A mirror may have copied batches of the source's producers, whose ids are below r.minProducerID. If t.producerID is that low,
	// it could collide with one of those ids, so a new producer gets a fresh id.
	return isNewProducer && t.producerID < r.minProducerID
}

// startNewProducer gives the transactional id a new producer id, in epoch 0.
func (t *transaction) startNewProducer(now time.Time, r *request, fx *effects) {
	previousEpoch := NoEpoch
	if r.producerID != NoProducerID && t.inLog {
		previousEpoch = r.epoch
	}
	t.setProducer(now, r, r.fetchedProducerID, 0, previousEpoch, fx)
}

// bumpEpoch gives the producer its next epoch. A request that is repeated gets the same response
// again.
func (t *transaction) bumpEpoch(now time.Time, r *request, fx *effects) {
	switch {
	case r.producerID == NoProducerID:
		t.setProducer(now, r, t.producerID, t.epoch+1, NoEpoch, fx)
	case r.epoch == t.epoch:
		t.setProducer(now, r, t.producerID, t.epoch+1, t.epoch, fx)
	case r.epoch == t.previousEpoch:
		// The request is repeated. No other producer has come since, or previousEpoch would be NoEpoch.
		t.setProducer(now, r, t.producerID, t.epoch, t.previousEpoch, fx)
	default:
		respond(fx, r, errFenced)
	}
}

// setProducer writes the producer id and epoch that an InitProducerId request gets. previousEpoch is the
// epoch with which the producer may repeat the request, or NoEpoch.
func (t *transaction) setProducer(now time.Time, r *request, producerID int64, epoch, previousEpoch int16, fx *effects) {
	to := logValue{producerID: producerID, epoch: epoch, timeoutMS: r.timeoutMS, state: Empty, startMS: -1} // −1: no open transaction
	pending := t.transitionTo(now, to, r, fx)
	pending.previousProducerID = t.producerID
	pending.previousEpoch = previousEpoch
}

// fenceAndAbort aborts the open transaction, and raises the epoch so that further requests with the old epoch are fenced. r is the
// request that causes it, or nil after a timeout.
//
// In version 1, no producer ever gets the raised epoch. In version 2, the same producer may still ask for the raised epoch and go on,
// as if it had aborted the transaction itself, unless a new producer has taken over first.
func (t *transaction) fenceAndAbort(now time.Time, r *request, fx *effects) {
	to := t.logValue
	to.state = PrepareAbort
	if to.epoch < fencingEpoch {
		to.epoch++
	}
	pending := t.transitionTo(now, to, r, fx)
	pending.previousEpoch = NoEpoch
	isRecovering := t.is(mustAbort) && r != nil && r.producerID == t.producerID && r.epoch == t.epoch // as abortableError has asked
	if t.version2 || isRecovering {
		pending.previousEpoch = to.epoch - 1 // the producer's old epoch then counts as a repeated request in bumpEpoch
	}
}
