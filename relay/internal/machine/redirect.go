package machine

import (
	"slices"

	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// This file handles queued records that cannot be sent from where they are.
//
// When a target does not take a batch, the records at fault are marked as "rejected". They are the first lane.rejectedCount records
// of the queue. What happens to them depends on their kind:
//
//   - A Routed record goes to the failed topic. It is then a "failed record".
//   - A failed record has no other place to go. Nor has a check. If the target refuses such a record, it stays in its queue as
//     "stuck", and the other records overtake it.
//
// While a topic's partitions are unknown, its records wait in a placeholder queue, whose partition is state.Unassigned. They move
// on to real partitions once those are known.

// redirect moves records from the front of a queue to other queues, for as long as they belong elsewhere. A record that its
// target has rejected goes to the failed topic. Other records go to a new topic or partition, for example after a change of the
// settings. done is false if redirect has stopped early, because one call may read only limits.WorkBytes bytes.
func (d *dispatcher) redirect(l *lane, q *state.Queue, nowMS int64) (done bool, err error) {
	var m message
	budget := d.limits.WorkBytes
	for len(q.Records) > 0 {
		rec := q.Records[0]
		topic := d.router.topicFor(rec, l.target.Topic)
		failureKind, goesToFailedTopic := l.failureOf(rec)
		changesTopic := topic != l.target.Topic
		if !goesToFailedTopic && !changesTopic && !d.needsOtherPartition(l) {
			break
		}
		if budget <= 0 {
			return false, nil
		}
		budget -= d.router.cost(rec.Size)
		if err := d.payloads.readOriginal(rec, &m); err != nil {
			return false, err
		}
		d.state.Queues.Pop(q, 1)
		switch {
		case goesToFailedTopic:
			d.router.fail(&m, failureKind, topic) // queues a failed record, which names topic as the target at fault
		case changesTopic:
			d.router.push(topic, &m, rec)
		default:
			// The record only changes its partition. Bypass router.push, which would put it back into the placeholder queue while that
			// exists.
			target := d.router.choose(topic, d.router.partitions(topic), &m)
			d.state.Queues.Push(target, rec)
		}
		if err := d.journal.saveIfFull(nowMS); err != nil {
			return false, err
		}
		if l.rejectedCount > 0 {
			l.rejectedCount--
		}
	}
	return true, nil
}

// needsOtherPartition reports whether the first record of a lane must get a new partition in its topic. Either the topic's
// partitions have just become known, or the lane's partition no longer exists.
func (d *dispatcher) needsOtherPartition(l *lane) bool {
	if l.target.Partition == state.Unassigned {
		return d.router.partitions(l.target.Topic) > 0
	}
	return l.rejectedCount > 0 && l.rejectReason == NoPartition
}

// failureKinds has the outcomes that send a record to the failed topic, and the kind that the record gets there. After these
// outcomes, another partition of the same topic would not help.
var failureKinds = map[Outcome]state.Kind{TooLarge: state.TooLarge, Refused: state.Refused, NoTopic: state.NoTarget}

// failureOf reports whether the lane's first record goes to the failed topic, and which kind it gets there.
func (l *lane) failureOf(first state.Queued) (kind state.Kind, goesToFailedTopic bool) {
	if l.rejectedCount > 0 && first.Kind() == state.Routed {
		kind, goesToFailedTopic = failureKinds[l.rejectReason]
	}
	return kind, goesToFailedTopic
}

// requeueRefused handles checks and failed records that their target has refused. They cannot be dropped, so it marks them as
// stuck and rotates them to the end of the queue. The lane goes on at once, unless a stuck record has failed again or only stuck
// records are left. In those cases it pauses, so that it does not retry in a busy loop.
func (d *dispatcher) requeueRefused(l *lane, q *state.Queue, nowMS int64, e *Effects) error {
	wasStuck := l.stuck[q.Records[0]]
	l.markRejectedAsStuck(q.Records)
	firstNotStuck := slices.IndexFunc(q.Records, func(rec state.Queued) bool { return !l.stuck[rec] })
	allStuck := firstNotStuck < 0
	if wasStuck || allStuck {
		d.pause(l, l.err, nowMS)
	} else {
		d.runnable = append(d.runnable, l)
		e.wakeAt(nowMS)
	}
	switch {
	case !allStuck:
		return d.rotate(q, firstNotStuck, nowMS)
	case len(q.Records) > 1:
		return d.rotate(q, 1, nowMS) // the next attempt begins with another record
	}
	return nil
}

// markRejectedAsStuck marks the rejected checks and failed records as stuck, and ends the rejection. The parameter records is
// the lane's queue.
func (l *lane) markRejectedAsStuck(records []state.Queued) {
	if l.stuck == nil || len(l.stuck) > 2*len(records) { // start afresh if most entries are for records that have left the queue
		l.stuck = map[state.Queued]bool{}
	}
	for _, rec := range records[:min(l.rejectedCount, len(records))] {
		if rec.Kind() != state.Routed {
			l.stuck[rec] = true
		}
	}
	l.rejectedCount = 0
	// The lane has failed because of the first record, so the target may still take others. l.wouldAccept uses these two fields to
	// guess.
	l.failedOnStuckRecord = true
	l.stuckSize = records[0].Size
}

// rotate moves the first count records of a queue to its end.
func (d *dispatcher) rotate(q *state.Queue, count int, nowMS int64) error {
	for range count {
		d.state.Queues.Append(q, q.Records[0])
		d.state.Queues.Pop(q, 1)
		if err := d.journal.saveIfFull(nowMS); err != nil {
			return err
		}
	}
	return nil
}
