package machine

import (
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// This file hands the open batches to the caller, as Sends, and takes their results.
//
// If this broker does not know a target, the Send has no batch, and only asks whether the target exists.

// A batch that has waited longer than staleMS is built again, because a forwarded record's timestamp should be the time at which
// it is sent.
const staleMS = 1000

// release sends the batches that may go now. The relay notes each batch in its own log first, so that any later leader can repeat it.
// The lane waits in d.committing until the high watermark of that log has passed the note.
func (d *dispatcher) release(highWatermark, nowMS int64, e *Effects) {
	// If a target must be inspected, its batch must wait, or it could overtake records that the target has lost. Lanes can share a
	// batch, so the batches of all waiting lanes are then built again.
	mustInspect := slices.ContainsFunc(d.committing, func(l *lane) bool { return !l.inspection.isCurrent })
	leaves := func(l *lane) bool { return mustInspect || l.awaitedHighWatermark <= highWatermark }
	for _, l := range d.committing {
		if !leaves(l) {
			continue
		}
		if isTooOld := nowMS-l.builtMS > staleMS; isTooOld || mustInspect { // build it again
			l.uncountBatch()
			l.built = builtBatch{}
			d.runnable = append(d.runnable, l)
			e.wakeAt(nowMS)
		} else {
			d.addSend(l, e)
		}
	}
	d.committing = slices.DeleteFunc(d.committing, leaves)
}

// uncountBatch subtracts the lane's batch from the dispatcher's total of bytes under way. That makes room for other batches.
func (l *lane) uncountBatch() {
	*l.bytesUnderWay -= l.batchBytes
	l.batchBytes = 0
}

// addSend asks the caller to send the built batch of a lane.
func (d *dispatcher) addSend(l *lane, e *Effects) {
	q := d.state.Queues.Get(l.target)
	l.queueLenAtSend = len(q.Records)
	// If a Routed record is too large, it goes to the failed topic. A record of another kind has nowhere else to go, so it is
	// allowed to exceed the target's size limit if it is alone in its batch.
	ignoreSizeLimit := q.Open.Count == 1 && q.Records[0].Kind() != state.Routed
	// Lanes with the same records share one built batch and one Send. Only one of these lanes has the batch and adds the Send.
	// Its built.also lists the other targets, each with its own sequence number.
	if l.built.batch != nil {
		e.Sends = append(e.Sends, Send{
			Target:   l.target,
			Batch:    l.built.batch,
			Retry:    l.err != nil,
			Oversize: ignoreSizeLimit,
			Also:     l.built.also,
		})
	}
	l.built.batch = nil
	l.built.also = nil
}

// sent applies the result of a Send.
func (d *dispatcher) sent(r Result, nowMS int64) error {
	l := d.lanes[r.Target]
	q := d.state.Queues.Get(r.Target)
	bytes := l.batchBytes
	l.uncountBatch()
	if r.Outcome == Written {
		if r.Offset >= 0 {
			d.addReceipt(l, q, r.Offset, nowMS)
		}
		d.finishBatch(l, q, nowMS)
		d.runnable = append(d.runnable, l)
		return d.journal.saveIfFull(nowMS)
	}
	d.handleFailure(l, q, r, bytes, nowMS)
	return nil
}

// handleFailure takes the result of a failed Send. It either pauses the lane for a retry, or notes in l.rejectedCount how many
// records at the front of the queue should go elsewhere. redirect.go moves those before the next attempt.
func (d *dispatcher) handleFailure(l *lane, q *state.Queue, r Result, batchBytes int, nowMS int64) {
	l.err = fmt.Errorf("send copies to %s: %w", r.Target.Topic, r.Err)
	switch r.Outcome {
	case Retry: // the target might have stored the batch, so the same one must be sent again
		l.blameTarget()
		d.pause(l, l.err, nowMS)
	case OutOfOrder:
		l.inspection.isCurrent = false // the target may have lost the batches before this one
		l.blameTarget()
		d.giveUpBatch(l, q)
		d.pause(l, l.err, nowMS)
	case NoTopic, NoPartition:
		l.blameTarget()
		d.giveUpBatch(l, q)
		l.rejectedCount = l.queueLenAtSend // later records may be for a topic that has been created since the Send began
		l.rejectReason = r.Outcome
		d.runnable = append(d.runnable, l)
	default: // TooLarge or Refused: some of the records are at fault
		recordCount := q.Open.Count
		d.giveUpBatch(l, q)
		l.handleRefusal(r, recordCount, batchBytes) // sets l.rejectedCount, or makes the next batch smaller to find those records
		d.runnable = append(d.runnable, l)
	}
}

// giveUpBatch drops the queue's current batch, if it has one. The records stay in the queue.
func (d *dispatcher) giveUpBatch(l *lane, q *state.Queue) {
	if q.Open.Count > 0 {
		d.state.Queues.AbortBatch(q)
		l.restart() // a new producer epoch makes the target refuse a late attempt of the batch
	}
}

// finishBatch removes a written batch from its queue. If the batch has checks, the wait for their decisions begins now.
func (d *dispatcher) finishBatch(l *lane, q *state.Queue, nowMS int64) {
	for _, rec := range q.Records[:q.Open.Count] {
		d.writtenByKind[rec.Kind()]++
		delete(l.stuck, rec) // l.stuck has the records that failed earlier, and had no other queue to go to
	}
	d.state.Queues.Pop(q, q.Open.Count)
	for _, c := range l.built.checks {
		// Skip a half message that was decided meanwhile, or whose id now belongs to another record.
		if slot, r, ok := d.state.Records.Find(c.id); ok && r.Source == c.sourceOffset && r.Stage == state.Checking {
			r.Stage = state.Undecided
			r.Due = nowMS + d.router.settings.Backoff(r.Checks)
			d.state.Records.Update(slot, r)
		}
	}
	l.built = builtBatch{}
	l.grow(d.limits.Batch) // allows larger batches again
	if len(l.stuck) == 0 { // a success does not end a lane's failure while it has stuck records
		d.clearFailure(l)
	}
}
