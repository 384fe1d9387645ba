package queue

// This file has the extra delivery.
//
// If a delivery ends without an acknowledgement, any record that the member held may have crashed or blocked it. So such a
// last delivery kills its record only if the member held no other one. Otherwise the record gets an extra delivery, which the
// caller gives to a member that holds nothing else. A record waits for it if its count has reached the limit. So the stored
// state says that, too.

// isExtra reports whether the delivery after count earlier ones exceeds the limit.
func isExtra(count int16, rules *Rules) bool { return count >= rules.DeliveryLimit }

// survivesLoss reports whether an acquired span gets another delivery if this one ends without an acknowledgement.
func (s *span) survivesLoss(rules *Rules) bool {
	return s.count < rules.DeliveryLimit || s.count == rules.DeliveryLimit && !s.alone
}

// NextExtra returns the first available record below upTo that needs an extra delivery.
func (q *Queue) NextExtra(upTo int64, rules *Rules) (offset int64, ok bool) {
	if !isExtra(q.highestCount, rules) || q.order != nil && q.freeLocks(rules) <= 0 {
		return 0, false
	}
	for i := range q.spans {
		if s := &q.spans[i]; s.phase == available && isExtra(s.count, rules) {
			return s.first, s.first < upTo
		}
	}
	return 0, false
}

// SetAlone says whether the holder's member holds one record and no other, on all brokers.
func (l Locks) SetAlone(alone bool, rules *Rules) {
	l.change(rules, func(s *span) { s.alone = alone })
}
