package machine

import (
	"slices"

	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// The relay keeps a queue of "copies" for each target partition: the records on their way to it. A "lane" has the state of the
// attempts to send one queue. This file handles copies that cannot be sent from where they are.
//
// When a target does not take a batch, the copies at fault are marked as "rejected". They are the first lane.rejectedCount copies
// of the queue. What happens to them depends on their kind:
//
//   - An ordinary, "routed" copy goes to the failed topic, which collects what cannot be passed on. It is then a "failed copy".
//   - A failed copy has no other place to go. Nor has a "check", a copy that asks an application to commit or roll back a record.
//     If the target refuses such a copy, it stays in its queue as "stuck", and the other copies overtake it.
//
// While a topic's partitions are unknown, its copies wait in a placeholder queue, whose partition is state.Unassigned. They move on
// to real partitions once those are known.

// redirect moves copies from the front of a queue to other queues, for as long as they belong
// elsewhere. A copy that its target has rejected goes to the failed topic. Other copies go to a new
// topic or partition, for example after a change of the settings. done is false if redirect has stopped early, because one call
// may read only limits.WorkBytes bytes.
func (d *dispatcher) redirect(l *lane, q *state.Queue, nowMS int64) (done bool, err error) {
	var m message
	budget := d.limits.WorkBytes
	for len(q.Copies) > 0 {
		c := q.Copies[0]
		topic := d.router.topicFor(c, l.target.Topic) // where c belongs under the present settings
		failureKind, goesToFailedTopic := l.failureOf(c)
		changesTopic := topic != l.target.Topic
		if !goesToFailedTopic && !changesTopic && !d.needsOtherPartition(l) {
			break
		}
		if budget <= 0 {
			return false, nil
		}
		budget -= d.router.cost(c.Size) // its size, plus an allowance for the work of routing
		if err := d.payloads.readCopy(c, &m); err != nil {
			return false, err
		}
		d.state.Queues.Pop(q, 1)
		switch {
		case goesToFailedTopic:
			d.router.fail(&m, failureKind, topic) // queues a failed copy, which names topic as the target at fault
		case changesTopic:
			d.router.push(topic, &m, c) // queues c for a partition of topic
		default:
			// c only changes its partition. Bypass router.push, which would put c back into the placeholder queue while that exists.
			target := d.router.choose(topic, d.router.partitions(topic), &m)
			d.state.Queues.Push(target, c)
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

// needsOtherPartition reports whether the first copy of a lane must get a new partition in its
// topic. Either the topic's partitions have just become known, or the lane's partition no longer
// exists.
func (d *dispatcher) needsOtherPartition(l *lane) bool {
	if l.target.Partition == state.Unassigned {
		return d.router.partitions(l.target.Topic) > 0
	}
	return l.rejectedCount > 0 && l.rejectReason == NoPartition
}

// failureKinds has the outcomes that send a copy to the failed topic, and the kind that the copy
// gets there. After these outcomes, another partition of the same topic would not help.
var failureKinds = map[Outcome]state.Kind{TooLarge: state.TooLarge, Refused: state.Refused, NoTopic: state.NoTarget}

// failureOf reports whether the lane's first copy goes to the failed topic, and which kind it gets there.
func (l *lane) failureOf(first state.Copy) (kind state.Kind, goesToFailedTopic bool) {
	if l.rejectedCount > 0 && first.Kind() == state.Routed {
		kind, goesToFailedTopic = failureKinds[l.rejectReason]
	}
	return kind, goesToFailedTopic
}

// requeueRefused handles checks and failed copies that their target has refused. They cannot be dropped, so it marks them as stuck
// and rotates them to the end of the queue. The lane goes on at once, unless a stuck copy has failed again or only stuck copies
// are left. In those cases it pauses, so that it does not retry in a busy loop.
func (d *dispatcher) requeueRefused(l *lane, q *state.Queue, nowMS int64, e *Effects) error {
	wasStuck := l.stuck[q.Copies[0]]
	l.markRejectedAsStuck(q.Copies)
	firstNotStuck := slices.IndexFunc(q.Copies, func(c state.Copy) bool { return !l.stuck[c] })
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
	case len(q.Copies) > 1:
		return d.rotate(q, 1, nowMS) // the next attempt begins with another copy
	}
	return nil
}

// markRejectedAsStuck marks the rejected checks and failed copies as stuck, and ends the rejection. copies is the lane's queue.
func (l *lane) markRejectedAsStuck(copies []state.Copy) {
	if l.stuck == nil || len(l.stuck) > 2*len(copies) { // start afresh if most entries are for copies that have left the queue
		l.stuck = map[state.Copy]bool{}
	}
	for _, c := range copies[:min(l.rejectedCount, len(copies))] {
		if c.Kind() != state.Routed {
			l.stuck[c] = true
		}
	}
	l.rejectedCount = 0
	// The lane has failed because of the first copy, so the target may still take others. l.wouldAccept uses these two fields to guess.
	l.failedOnStuckCopy = true
	l.stuckSize = copies[0].Size
}

// rotate moves the first count copies of a queue to its end.
func (d *dispatcher) rotate(q *state.Queue, count int, nowMS int64) error {
	for range count {
		d.state.Queues.Append(q, q.Copies[0])
		d.state.Queues.Pop(q, 1)
		if err := d.journal.saveIfFull(nowMS); err != nil {
			return err
		}
	}
	return nil
}
