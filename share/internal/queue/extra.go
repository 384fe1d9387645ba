package queue

// This file decides on extra deliveries.
//
// If a member crashes or its lock expires, any record that it held may be the cause. Therefore a record that loses the lock of
// its last delivery is archived only if that delivery was exclusive. Otherwise the record gets an extra delivery, and the
// caller makes that one exclusive.
//
// No flag marks such a record. It is available, and its delivery count has reached the limit. Both facts are stored, so
// a new leader knows it too.

// isExtra reports whether the next delivery of a record with this delivery count exceeds the limit.
func isExtra(deliveryCount int16, rules *Rules) bool { return deliveryCount >= rules.DeliveryLimit }

// retriesAfterLostLock reports whether an acquired span gets another delivery if its lock ends without an acknowledgement.
func (s *span) retriesAfterLostLock(rules *Rules) bool {
	// The count of an acquired span includes the running delivery.
	if s.deliveryCount == rules.DeliveryLimit {
		return !s.exclusive
	}
	return s.deliveryCount < rules.DeliveryLimit
}

// NextExtra returns the first available record below upTo that needs an extra delivery.
// The offset has no meaning unless ok is true.
func (q *Queue) NextExtra(upTo int64, rules *Rules) (offset int64, ok bool) {
	if !isExtra(q.highestDeliveryCount, rules) { // no available record needs one
		return 0, false
	}
	// The number of locked records is limited. A queue normally keeps enough locks in reserve for its available records. An ordered
	// queue does not, so it must check for a free lock.
	if q.order != nil && q.freeLocks(rules) <= 0 {
		return 0, false
	}
	for i := range q.spans {
		if s := &q.spans[i]; s.phase == available && isExtra(s.deliveryCount, rules) {
			return s.first, s.first < upTo
		}
	}
	return 0, false
}

// SetExclusive marks the records that one member has locked in this queue as exclusive, or removes the marks. Only the caller can
// know whether a record is exclusive, because the member must hold no other record on any broker.
func (l Locks) SetExclusive(exclusive bool, rules *Rules) {
	l.change(rules, func(s *span) { s.exclusive = exclusive })
}
