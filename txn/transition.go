package txn

import (
	"time"

	"github.com/gracchus-mq/gracchus/coordinator"
)

// transition is a new state that is being written to the log. Kafka calls it TxnTransitMetadata.
type transition struct {
	id        string
	to        logValue
	tombstone bool  // remove the id
	timeMS    int64 // the record's timestamp, in ms since 1970
	// The producer sends this id and epoch if it repeats its request. They are not written. They keep their values from one state to
	// the next, unless the caller of transitionTo sets them.
	previousProducerID int64
	previousEpoch      int16
	// request is the request that gets its response when the transition is written. It is nil if
	// there is none, or if it has been answered. An InitProducerId that fences another producer
	// goes on waiting until the markers are written.
	request *request
	// mayBeWritten says that the record may be in the log although an append has failed.
	mayBeWritten bool
	// retryAt is when the transition is written again; zero while it is being written.
	retryAt time.Time
}

// transitionTo begins to write a new state. r is the request that causes it, or nil. The caller
// is allowed to adjust the returned transition, which is encoded only when fx is carried out.
func (t *transaction) transitionTo(now time.Time, to logValue, r *request, fx *effects) *transition {
	to.updateMS = max(now.UnixMilli(), t.updateMS) // never goes back, even if the clock does
	if to.version2 {
		// The record names the producer id from before this change. If the change replaces that id, the next coordinator thus still
		// recognizes a repeated request.
		to.loggedPreviousID = t.producerID
	}
	if to.state != Ongoing {
		to.flags &^= mustAbort // only an open transaction can be doomed
	}
	t.pendingTransition = &transition{
		id:                 t.id,
		to:                 to,
		previousProducerID: t.previousProducerID,
		previousEpoch:      t.previousEpoch,
		timeMS:             now.UnixMilli(),
		request:            r,
	}
	fx.Write(t.pendingTransition)
	return t.pendingTransition
}

// transitionRetry is the pause before a failed write of a new state is repeated.
const transitionRetry = 500 * time.Millisecond

// Written is called when the write of a transition has succeeded or failed. A failed write is repeated if the transition
// must succeed, or if its record might be in the log despite the failure. The repeated records are equal,
// so another coordinator loads the same state from any of them.
func (t *transaction) Written(now time.Time, w coordinator.Write, baseOffset int64, err error, fx *effects) {
	tr := w.(*transition)
	if t.pendingTransition != tr {
		return // this coordinator has lost its partition meanwhile, and has dropped the transition
	}
	r := tr.request
	tr.request = nil
	if err == nil {
		t.applyTransition(now, tr, r, fx)
		t.retryWaiting(now, fx)
		return
	}
	if maybeWritten(err) {
		tr.mayBeWritten = true
	}
	if r != nil { // the request fails now, even if the transition is written again
		respond(fx, r, appendError(err))
	}
	if tr.mustSucceed() || tr.mayBeWritten {
		tr.retryAt = now.Add(transitionRetry)
		t.tickAt(tr.retryAt)
		return
	}
	// The record is certainly not in the log, so give the transition up.
	t.pendingTransition = nil
	if !t.inLog { // the id's first record has failed, so the id is removed again
		t.state = Dead
	}
	t.retryWaiting(now, fx)
}

// mustSucceed reports whether the transition cannot be given up, because the markers have already been written.
func (tr *transition) mustSucceed() bool {
	return tr.to.state == CompleteCommit || tr.to.state == CompleteAbort
}

// applyTransition makes the transition the state, and responds to its request.
func (t *transaction) applyTransition(now time.Time, tr *transition, r *request, fx *effects) {
	t.pendingTransition = nil
	if tr.tombstone {
		t.state = Dead
		return
	}
	t.logValue = tr.to
	t.inLog = true
	t.previousProducerID = tr.previousProducerID
	t.previousEpoch = tr.previousEpoch
	if t.state.prepared() {
		fx.Do(action{writeMarkers: new(t.logValue)})
	}
	switch {
	case r == nil:
	case r.op == opInit && t.state == Empty: // the InitProducerId is complete
		fx.Do(action{respond: r.respond, result: InitResult{ProducerID: t.producerID, Epoch: t.epoch}})
	case r.op == opInit: // it has fenced another producer, and goes on when the markers of the aborted transaction are written
		t.waitForTransition(now, r, fx)
	case r.op == opEnd && r.version2: // this response also has the producer's next id and epoch
		t.respondEnded(r, fx)
	default:
		respond(fx, r, nil)
	}
}

// The following methods make a transition a coordinator.Write.

func (tr *transition) Size() int {
	const overhead = 64 // lengths, varints, versions
	if tr.tombstone {
		return overhead + len(tr.id)
	}
	return overhead + len(tr.id) + logValueSize(&tr.to)
}

func (tr *transition) Kind() coordinator.Kind { return coordinator.Kind{} }

func (tr *transition) AppendTo(b *coordinator.BatchBuilder) {
	b.Key = appendKey(b.Key[:0], tr.id)
	if tr.tombstone {
		b.AddTombstone(tr.timeMS)
		return
	}
	b.Value = appendValue(b.Value[:0], &tr.to)
	b.Add(tr.timeMS)
}
