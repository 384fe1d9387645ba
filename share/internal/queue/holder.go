package queue

import "time"

// A holder is a share session that has acquired records, and so has a lock on each. The queue keeps its records as spans:
// ranges of offsets with the same state. An acknowledged span stays in the phase acquired until the acknowledgement is stored.
//
// An ordinary lock expires at the time span.due. In a group with session locks, a lock lasts as long as the session instead.
// But if an acknowledgement fails, the client forgets the record, and the broker would keep the record locked for the rest of the
// session. After a failed acknowledgement, the lock therefore becomes "timed": it expires like an ordinary one.
//
// Points in time are durations since some fixed moment. A record is acquired at the moment of its delivery.

// Locks gives access to the acquisition locks of one holder. Do not keep it: the share-partition may replace its queue.
type Locks struct {
	q      *Queue
	holder Holder
}

// LocksOf returns the locks of a holder.
func (q *Queue) LocksOf(h Holder) Locks { return Locks{q, h} }

// Any reports whether the holder has any acquired record. holdsLastDelivery means that one of these records is unacknowledged, and in
// its last allowed delivery.
func (l Locks) Any(rules *Rules) (holdsRecords, holdsLastDelivery bool) {
	for i := range l.q.spans {
		if s := &l.q.spans[i]; s.phase == acquired && s.holder == l.holder {
			holdsRecords = true
			if s.ackStage == noAck && s.isInLastDelivery(rules) {
				holdsLastDelivery = true
			}
		}
	}
	return holdsRecords, holdsLastDelivery
}

// isInLastDelivery reports whether the running delivery of an acquired span is its last allowed one.
func (s *span) isInLastDelivery(rules *Rules) bool {
	countBeforeDelivery := s.deliveryCount - 1
	return nextDeliveryIsLast(countBeforeDelivery, rules)
}

// Count returns the number of records that the holder has not acknowledged.
func (l Locks) Count() (records int64) {
	for i := range l.q.spans {
		if s := &l.q.spans[i]; s.isLockedBy(l.holder) {
			records += s.len()
		}
	}
	return records
}

// DeliveredAt returns when the holder has acquired the record at an offset, or Never if it does not hold that record.
func (l Locks) DeliveredAt(offset int64) time.Duration {
	if s := l.q.spanAt(offset); s != nil && s.isLockedBy(l.holder) {
		return s.acquiredAt
	}
	return Never
}

// Renew renews the locks of the records that the holder has acquired at deliveredSince or later. It leaves out the timed locks,
// which are meant to expire.
func (l Locks) Renew(deliveredSince time.Duration, rules *Rules, now time.Duration) {
	l.change(rules, func(s *span) {
		if !s.isTimedSessionLock && s.acquiredAt >= deliveredSince {
			s.due = max(s.due, now+rules.LockDuration)
		}
	})
}

// Stretch multiplies the duration of the holder's locks by factor. It shortens no lock. The caller passes the number of leaders from
// which the client gets records at once, because the client may process the records of this broker last.
func (l Locks) Stretch(factor int, rules *Rules) {
	duration := time.Duration(factor) * rules.LockDuration
	l.change(rules, func(s *span) { s.due = max(s.due, s.acquiredAt+duration) })
}

// MakeTimed turns the holder's session locks into timed locks. It leaves ordinary locks as they are.
func (l Locks) MakeTimed(rules *Rules, now time.Duration) {
	l.change(rules, func(s *span) { s.makeTimed(rules, now) })
}

// change calls f for each span that the holder has not acknowledged.
func (l Locks) change(rules *Rules, f func(*span)) {
	for i := range l.q.spans {
		if s := &l.q.spans[i]; s.isLockedBy(l.holder) {
			f(s)
		}
	}
	l.q.normalize(rules) // merges equal neighbours, and updates what the queue derives from its spans
}

// isLockedBy reports whether h has acquired the span, and has not acknowledged it.
func (s *span) isLockedBy(h Holder) bool {
	return s.phase == acquired && s.holder == h && s.ackStage == noAck
}

// OldestLock returns the acquired record that has been held longest, and the time of its delivery.
func (q *Queue) OldestLock() (offset int64, acquiredAt time.Duration, ok bool) {
	for i := range q.spans {
		s := &q.spans[i]
		if s.phase != acquired {
			continue
		}
		if !ok || s.acquiredAt < acquiredAt {
			offset = s.first
			acquiredAt = s.acquiredAt
			ok = true
		}
	}
	return offset, acquiredAt, ok
}
