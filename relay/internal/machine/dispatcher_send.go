package machine

import (
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// This file hands batches of copies (records that the relay passes on) to the caller, as Sends, and takes their results. Each target
// partition has a queue of copies, whose first q.Open.Count are in the current batch. Its "lane" has the state of the attempts.

// A batch that has waited longer than staleMS is built again, because a copy's timestamp should be the time at which it is sent.
const staleMS = 1000

// release sends the batches whose descriptions are committed in the relay's own log, so that any later leader knows them. committed
// is the high watermark of that log.
func (d *dispatcher) release(committed, nowMS int64, e *Effects) {
	d.committing = slices.DeleteFunc(d.committing, func(l *lane) bool {
		switch {
		case l.awaitedHighWatermark > committed:
			return false
		case nowMS-l.builtMS > staleMS: // too old; build it again
			*l.byteCounter -= l.batchBytes
			l.built = builtBatch{}
			l.batchBytes = 0
			d.runnable = append(d.runnable, l)
			e.wakeAt(nowMS)
		default:
			d.addSend(l, e)
		}
		return true
	})
}

// addSend asks the caller to send the built batch of a lane.
func (d *dispatcher) addSend(l *lane, e *Effects) {
	q := d.state.Queues.Get(l.target)
	l.queueLenAtSend = len(q.Copies)
	// If an ordinary (Routed) copy is too large, it goes to the topic for failed records. A copy of another kind has
	// nowhere else to go, so it is allowed to exceed the target's size limit if it is alone in its batch.
	ignoreSizeLimit := q.Open.Count == 1 && q.Copies[0].Kind() != state.Routed
	// Lanes with the same copies share one built batch and one Send. Only one of these lanes has the batch and adds the Send.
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
	*l.byteCounter -= bytes
	l.batchBytes = 0
	if r.Outcome == Written {
		d.finishBatch(l, q, nowMS)
		d.runnable = append(d.runnable, l)
		return d.journal.saveIfFull(nowMS)
	}
	d.handleFailure(l, q, r, bytes, nowMS)
	return nil
}

// handleFailure takes the result of a Send of so many bytes that has failed. It either pauses the lane for a retry, or looks for the
// copies at fault, and marks them as "rejected". redirect.go then moves those to another queue. A refused copy with no other queue to go
// to is "stuck": it stays and is retried, but other copies overtake it.
func (d *dispatcher) handleFailure(l *lane, q *state.Queue, r Result, bytes int, nowMS int64) {
	count := q.Open.Count // 0 if the Send had no batch, and has only asked whether the target exists
	if r.Outcome != TooLarge && r.Outcome != Refused {
		l.failedOnStuckCopy = false // this failure concerns the whole target, and not just particular copies
	}
	err := fmt.Errorf("send copies to %s: %w", r.Target.Topic, r.Err)
	// With the outcome Retry, the target might have stored the batch, so the same one must be sent again. With any other, the batch
	// is given up, and a new producer epoch makes the target refuse a late attempt of it.
	if r.Outcome != Retry && count > 0 {
		d.state.Queues.AbortBatch(q)
		l.restart()
	}
	switch r.Outcome {
	case Retry, OutOfOrder:
		d.pause(l, err, nowMS)
		return
	case NoTopic, NoPartition:
		// Reject only the copies that were queued when the Send began. Later copies may be for a
		// topic that has been created since.
		l.rejectedCount = l.queueLenAtSend
		l.rejectReason = r.Outcome
	default: // TooLarge or Refused
		l.handleRefusal(r, count, bytes) // marks the copies at fault as rejected, or makes the next batch smaller to find them
	}
	l.err = err
	d.runnable = append(d.runnable, l)
}

// finishBatch removes a written batch from its queue. The batch can have "checks", each of which asks an application to commit or
// roll back a waiting record, a "half message". The wait for that decision begins now.
func (d *dispatcher) finishBatch(l *lane, q *state.Queue, nowMS int64) {
	for _, c := range q.Copies[:q.Open.Count] {
		d.copiesByKind[c.Kind()]++
		delete(l.stuck, c)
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
	if len(l.stuck) == 0 { // a success does not end a lane's failure while it has stuck copies
		d.clearFailure(l)
	}
}
