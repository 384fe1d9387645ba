package machine

import (
	"errors"

	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// This file opens the next batch of each lane: it fixes the batch's records and producer sequence. d.journal saves that choice in the
// relay's own log, so that a new leader would send the same batch. Unless a lane waits for the result of a request (a Send), it is:
//
//   - inactive: its queue is empty;
//   - runnable: it can open a batch, or repeat one;
//   - committing: it waits until the opening of its batch is committed, at lane.awaitedHighWatermark; or
//   - paused: it backs off after a failure.

const (
	// The bytes of the batches under way are limited to batchesUnderWay * Limits.Batch, separately for first attempts and for retries.
	batchesUnderWay = 16
	// openingNotSaved stands in for lane.awaitedHighWatermark until the opening is in the log, and its offset is known.
	openingNotSaved = 0
)

// openBatches opens and builds the next batches, and saves the changes of the state that they need.
func (d *dispatcher) openBatches(nowMS int64, e *Effects) error {
	d.resumePaused(nowMS)
	d.activate()
	d.startInspections(nowMS)
	toBuild, err := d.prepareRunnable(nowMS, e)
	if err != nil {
		return err
	}
	if activated := d.activate(); activated { // records have just moved to new queues
		e.wakeAt(nowMS)
	}
	for _, l := range d.paused {
		e.wakeAt(l.retryAtMS)
	}
	if len(toBuild) == 0 {
		return nil
	}
	if err := d.journal.saveIfChanged(nowMS); err != nil {
		return err
	}
	for i := range toBuild {
		l := toBuild[i].lane
		// A newly opened batch waits for the change that was just saved. A repeated batch keeps its value.
		if l.awaitedHighWatermark == openingNotSaved {
			l.awaitedHighWatermark = d.journal.endOffset
		}
	}
	return d.batchBuilder.build(toBuild, nowMS)
}

// prepareRunnable divides the room for batches among the runnable lanes, and returns those that have got a batch.
func (d *dispatcher) prepareRunnable(nowMS int64, e *Effects) (drafts, error) {
	lanes := d.runnable
	d.runnable = nil
	var toBuild drafts
	for i, l := range lanes {
		l.bytesUnderWay = d.counterFor(l)
		room := batchesUnderWay*d.limits.Batch - *l.bytesUnderWay
		if room <= 0 { // the lane waits until the result of some Send frees bytes
			d.runnable = append(d.runnable, l)
			continue
		}
		equalShare := room / (len(lanes) - i) // among the remaining lanes
		leastBytes := d.limits.Batch / 32     // with many lanes, the batches would otherwise become tiny
		maxBytes := max(equalShare, leastBytes)
		q, err := d.prepare(l, maxBytes, nowMS, e)
		if err != nil {
			return nil, err
		}
		if q != nil {
			toBuild = append(toBuild, draft{queue: q, lane: l})
		}
		if err := d.journal.saveIfFull(nowMS); err != nil {
			return nil, err
		}
	}
	return toBuild, nil
}

// counterFor returns the total of bytes under way towards which the lane's next batch counts.
func (d *dispatcher) counterFor(l *lane) *int {
	if l.err != nil {
		return &d.retryBytes
	}
	return &d.firstAttemptBytes
}

// prepare decides what a runnable lane does next: it becomes inactive, pauses, asks whether its
// target exists, or gets a batch of at most maxBytes. It returns the lane's queue if a batch is to
// be built, and otherwise nil.
func (d *dispatcher) prepare(l *lane, maxBytes int, nowMS int64, e *Effects) (*state.Queue, error) {
	if maySend, err := d.inspectFirst(l, nowMS, e); err != nil || !maySend {
		return nil, err
	}
	q := d.state.Queues.Get(l.target)
	if q != nil && q.Open.Count == 0 {
		// No batch is open, so records can move to other queues: for example the first l.rejectedCount, which the target has not
		// taken.
		done, err := d.redirect(l, q, nowMS)
		switch {
		case err != nil:
			return nil, err
		case !done: // redirect goes on in the next call
			d.runnable = append(d.runnable, l)
			e.wakeAt(nowMS)
			return nil, nil
		}
	}
	wasRejected := l.rejectedCount > 0 // and redirect has found no other queue for the first record
	recordsAreAtFault := l.rejectReason == TooLarge || l.rejectReason == Refused
	partitions := d.router.partitions(l.target.Topic) // 0 if this broker does not know the topic
	switch {
	case q == nil || len(q.Records) == 0:
		l.active = false
		l.rejectedCount = 0
		l.stuck = nil // forgets which records the target has refused
		d.clearFailure(l)
	case wasRejected && recordsAreAtFault: // move them to the end of the queue, so that they do not hold up the others
		return nil, d.requeueRefused(l, q, nowMS, e)
	case wasRejected: // the last Send has found that the target does not exist, so try again later
		l.rejectedCount = 0
		d.pause(l, l.err, nowMS)
	case l.target.Topic == "": // the records are checks, but the setting CheckTopic is not set
		d.pause(l, errNoCheckTopic, nowMS)
	case l.target.Partition == state.Unassigned || l.target.Partition >= partitions:
		// This broker's metadata lacks the target, but may be out of date. A Send without a batch asks whether the target exists.
		l.queueLenAtSend = len(q.Records) // the records to which the result applies
		e.Sends = append(e.Sends, Send{Target: l.target})
	case q.Open.Count > 0: // the open batch must be sent again
		d.addToCommitting(l, q, nowMS)
		return q, nil
	default:
		if opened := d.openNewBatch(l, q, maxBytes, nowMS, e); opened {
			d.addToCommitting(l, q, nowMS)
			return q, nil
		}
	}
	return nil, nil
}

// errNoCheckTopic pauses a lane of checks.
var errNoCheckTopic = errors.New("half messages wait for their checks, but " + relayconfig.CheckTopic + " is not set")

// openNewBatch opens a batch of at most maxBytes. If the dispatcher has no producer id yet, openNewBatch asks the caller for one
// instead, and returns false. It does the same if the lane has reached the last producer epoch; each batch that is given up costs one.
func (d *dispatcher) openNewBatch(l *lane, q *state.Queue, maxBytes int, nowMS int64, e *Effects) bool {
	count := l.batchSize(q.Records, maxBytes, d.batchBuilder.overhead())
	b, hasEpoch := l.takeSequence(d.producerID, count) // harmless without an id: the sequence starts over with each new id
	if !hasEpoch {
		d.producerID = noProducerID // discard the exhausted id
	}
	if d.producerID == noProducerID {
		e.NeedProducerID = true
		d.runnable = append(d.runnable, l)
		return false
	}
	d.state.Queues.SetOpenBatch(q, b)
	chain := d.state.Receipts.Ensure(l.target, l.inspection.leadership.TopicID)
	d.state.Receipts.NoteOpening(chain, nowMS)
	l.awaitedHighWatermark = openingNotSaved
	return true
}

// addToCommitting counts the bytes of a queue's open batch, and lets its lane wait for the commit.
func (d *dispatcher) addToCommitting(l *lane, q *state.Queue, nowMS int64) {
	l.built = builtBatch{}
	l.builtMS = nowMS
	l.batchBytes = 0
	for _, rec := range q.Records[:q.Open.Count] {
		l.batchBytes += int(rec.Size) + d.batchBuilder.overhead()
	}
	*l.bytesUnderWay += l.batchBytes
	d.committing = append(d.committing, l)
}
