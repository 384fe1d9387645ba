package queue

import "time"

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
	if s := l.q.spans.at(offset); s != nil && s.isLockedBy(l.holder) {
		return s.acquiredAt
	}
	return Never
}

// Renew renews the locks of the records that the holder has acquired at deliveredSince or later. It leaves out the timed locks
// (session_lock.go), which are meant to expire.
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

// MakeTimed turns the holder's session locks into timed locks (session_lock.go). It leaves ordinary locks as they are.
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
	l.q.normalize(rules)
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
