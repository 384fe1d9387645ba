package queue

import (
	"time"

	"github.com/gracchus-mq/gracchus/share/state"
)

// longestWait is the longest back-off that a group can have. A later due time in the stored state comes from a wrong clock.
const longestWait = 24 * time.Hour

// Origin converts between two kinds of time. The queue counts time as a Duration on a monotonic clock, whereas the stored state
// has Unix times. Origin returns the wall-clock time at which the queue's time was 0. The result changes if somebody sets the
// host's clock.
type Origin func() time.Time

// New builds a queue from a stored state. The state must have a start offset.
func New(stored state.State, rules *Rules, now time.Duration, origin Origin) *Queue {
	q := &Queue{start: stored.StartOffset, end: stored.StartOffset, storedStart: stored.StartOffset, now: now, origin: origin}
	if rules.OrderByKey {
		q.order = &order{}
	}
	originTime := origin()
	for b := range stored.All() {
		if b.Last < q.end { // the batch lies below the start offset, or within what is loaded so far
			continue
		}
		if b.First > q.end { // the offsets between two stored batches are available, and were never delivered
			q.load(unfinishedRange{Range: Range{q.end, b.First - 1}}, rules)
		}
		u := unfinishedRange{Range: Range{max(b.First, q.end), b.Last}, deliveryCount: b.Count}
		q.end = b.Last + 1
		switch {
		case b.State.Final(): // finished records need no entry: an offset below q.end that the queue does not track is done
			continue
		case b.State == state.Archiving: // the records have failed, and their dead letters are not written yet
			u.cause = storedCause(b, rules)
		case b.DueMS != 0: // the records wait for their next delivery
			due := time.UnixMilli(b.DueMS).Sub(originTime)
			u.due = min(max(due, 0), now+longestWait)
		case rules.Wait(b.Count) > 0: // the state has no due time, so the back-off begins again
			u.due = now + rules.Wait(b.Count)
		}
		q.load(u, rules)
	}
	q.normalize(rules)
	return q
}

// load adds unfinished records of the stored state. Those that need dead letters go to the spans. The others go to the backlog,
// from which fetches take them when they are due. An ordered queue keeps all of them aside until it has read their keys from
// the log.
func (q *Queue) load(u unfinishedRange, rules *Rules) {
	if o := q.order; o != nil {
		o.awaitingKeys = append(o.awaitingKeys, u)
		o.awaitingKeysCap = cap(o.awaitingKeys) // for the memory limit; reslicing later lowers its cap, but frees nothing
		return
	}
	s := u.span(u.First, u.Last) // one span for all of u; its phase is archiving if u has a cause
	if s.phase == archiving {
		q.spans = append(q.spans, s)
	} else {
		q.moveToBacklog(&s, rules)
	}
}

// storedCause returns the cause of a dead letter. It guesses the cause if the stored state has none.
func storedCause(b state.Batch, rules *Rules) state.Cause {
	switch {
	case b.Cause != state.UnknownCause:
		return b.Cause
	case b.Count == 0: // never delivered, so it can only have been too old
		return state.TTLExpired
	case b.Count < rules.DeliveryLimit: // it had deliveries left
		return state.Rejected
	}
	return state.DeliveryLimit
}
