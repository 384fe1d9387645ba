package queue

import "time"

// With gracchus.lock=session, an acquisition lock does not expire while the member's session lasts. But a client
// forgets a record whose acknowledgement has failed, and then no member would ever get that record again. This file
// turns such a lock into a timed one, which expires after the usual lock duration.

// makeTimed turns the session lock of a span into a timed lock.
func (s *span) makeTimed(rules *Rules, now time.Duration) {
	if rules.SessionLock && !s.isTimedSessionLock {
		s.isTimedSessionLock = true
		s.due = now + rules.LockDuration
	}
}

// letRefusedLocksExpire is called after the acknowledgements of a request were refused. It applies makeTimed to the records
// in acks that the session h holds. It leaves out those that the request wanted to renew, because the client still works on them.
func (q *Queue) letRefusedLocksExpire(h Holder, acks []Ack, rules *Rules, now time.Duration) {
	if !rules.SessionLock {
		return
	}
	for _, a := range acks {
		for i := q.spans.search(a.First); i < len(q.spans) && q.spans[i].first <= a.Last; i++ {
			if !q.spans[i].isLockedBy(h) {
				continue
			}
			runIndex, ackType := q.spans.splitOffTypeRun(i, a)
			if ackType != Renew {
				q.spans[runIndex].makeTimed(rules, now)
			}
			i = runIndex // the next iteration goes on with the rest of the span that was split
		}
	}
	q.normalize(rules)
}

// splitOffTypeRun finds the first run of offsets in span i that have the same type in ack, and makes it a span of its own. It returns
// the index of that span, and the type. For example, the span 0-9 and an Ack that accepts 3-5 and renews 6-7 give the spans 0-2, 3-5
// and 6-9, and the result is that of 3-5.
func (l *spanList) splitOffTypeRun(i int, ack Ack) (index int, ackType byte) {
	first := max(ack.First, (*l)[i].first)
	ack.Last = min(ack.Last, (*l)[i].last) // the run ends with the span at the latest
	ackType, last := ack.typeRun(first)
	index = l.splitAt(first)
	l.splitAt(last + 1)
	return index, ackType
}
