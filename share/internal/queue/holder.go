package queue

import "time"

// Holds reports whether a holder has records, and whether one of them is in its last delivery.
func (q *Queue) Holds(h Holder, rules *Rules) (some, lastAttempt bool) {
	for i := range q.spans {
		if s := &q.spans[i]; s.phase == acquired && s.holder == h {
			some = true
			lastAttempt = lastAttempt || s.ack == noAck && isLastAttempt(s.count-1, rules)
		}
	}
	return some, lastAttempt
}

// Held returns the number of records that a holder has, and has not acknowledged.
func (q *Queue) Held(h Holder) (records int64) {
	for i := range q.spans {
		if s := &q.spans[i]; s.isLockedBy(h) {
			records += s.len()
		}
	}
	return records
}

// ExtendLocks renews the locks of the records that a holder has got at deliveredSince or later.
func (q *Queue) ExtendLocks(h Holder, deliveredSince time.Duration, rules *Rules, now time.Duration) {
	for i := range q.spans {
		if s := &q.spans[i]; s.isLockedBy(h) && !s.timed && s.since >= deliveredSince {
			s.due = max(s.due, now+rules.LockDuration)
		}
	}
	q.normalize(rules)
}

// StretchLocks lets the locks of a holder last for a multiple of their duration, from their deliveries on.
func (q *Queue) StretchLocks(h Holder, times int, rules *Rules) {
	for i := range q.spans {
		if s := &q.spans[i]; s.isLockedBy(h) {
			s.due = max(s.due, s.since+time.Duration(times)*rules.LockDuration)
		}
	}
	q.normalize(rules)
}

func (s *span) isLockedBy(h Holder) bool {
	return s.phase == acquired && s.holder == h && s.ack == noAck
}

// OldestLock returns the record that was delivered first of those that are held, and the time of its delivery.
func (q *Queue) OldestLock() (offset int64, since time.Duration, ok bool) {
	for i := range q.spans {
		if s := &q.spans[i]; s.phase == acquired && (!ok || s.since < since) {
			offset, since = s.first, s.since
			ok = true
		}
	}
	return offset, since, ok
}
