package queue

// Records that have failed often are throttled: each further delivery has half as many records, and the last one within the delivery
// limit has only one. That isolates a record that crashes its worker.

// throttleFrom returns the delivery count at which throttling begins: half the delivery limit, but at least 2.
func throttleFrom(rules *Rules) int16 { return max(2, (rules.DeliveryLimit+1)/2) }

// isThrottled reports whether the next delivery of a span has fewer records. That holds for records that have failed often,
// and for records that a member has given back unfinished when it stopped (give_back.go).
func (s *span) isThrottled(rules *Rules) bool {
	return s.deliveryCount >= throttleFrom(rules) || s.givenBack
}

// nextDeliveryIsLast reports whether a record with this delivery count is throttled, and has only one delivery left. Such a
// record is the only one of its fetch.
func nextDeliveryIsLast(deliveryCount int16, rules *Rules) bool {
	return deliveryCount >= throttleFrom(rules) && deliveryCount+1 >= rules.DeliveryLimit
}

// throttle limits a fetch to half the size of the span's previous delivery, or to one record for its last delivery.
func (c *Candidates) throttle(s *span, rules *Rules) {
	c.Exact = true
	c.MaxRecords = min(c.MaxRecords, max(1, int64(s.deliverySize)/2))
	if nextDeliveryIsLast(s.deliveryCount, rules) {
		c.MaxRecords = 1
		c.LastDelivery = true
	}
}

// mayJoinFetch reports whether a fetch may include s. throttled is the first span of a throttled fetch, and nil for a normal fetch.
func (s *span) mayJoinFetch(throttled *span, rules *Rules) bool {
	if throttled == nil {
		return !s.isThrottled(rules)
	}
	return s.deliveryCount == throttled.deliveryCount
}
