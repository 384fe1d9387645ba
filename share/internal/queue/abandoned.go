package queue

// A member that stops cleanly gives its unprocessed records back, and their deliveries do not count (give_back.go). But workers may
// fetch once, fail at their first record and exit, again and again. That record must still reach the delivery limit:
//
//  1. A member "abandons" the first record that it gets from a queue (one share-partition) if it stops without finishing it. The
//     caller finds that out with Holds and Unfinished, and marks the queue with SetFirstAbandoned.
//  2. The caller gives the next new member one record of a marked queue and no other record, and removes the mark.
//  3. If that member abandons its only record too, the record is to blame. The caller names it to GiveBack, so its delivery counts.

// Holds reports whether the holder still has the first record of a delivery, and has not acknowledged it.
func (l Locks) Holds(d Delivery) (holds bool) {
	// With another delivery count, the member has lost that record and acquired it again.
	l.eachIn(Range{d.First, d.First}, func(s span) { holds = s.deliveryCount == d.Count })
	return holds
}

// Unfinished reports whether acks leave the record at an offset unfinished: they release it, renew it, or do not
// mention it.
func Unfinished(acks []Ack, offset int64) bool {
	for _, a := range acks {
		if offset < a.First || offset > a.Last {
			continue
		}
		ackType, _ := a.typeRun(offset)
		if ackType != Release && ackType != Renew {
			return false
		}
	}
	return true
}

// SetFirstAbandoned sets or removes the queue's mark.
func (l Locks) SetFirstAbandoned(abandoned bool) { l.q.hasAbandonedFirst = abandoned }

// HasAbandonedFirst reports whether the queue is marked, and has a record available for the next new member.
func (q *Queue) HasAbandonedFirst() bool { return q.hasAbandonedFirst && q.countByPhase[available] > 0 }
