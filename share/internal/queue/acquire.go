package queue

import "time"

// Range is a range of offsets.
type Range struct{ First, Last int64 }

// Len returns the number of offsets.
func (r Range) Len() int64 { return r.Last - r.First + 1 }

// Demand is what a fetch asks of a queue.
type Demand struct {
	Records int64
	UpTo    int64 // the end of what the group may read
	// NoLastAttempt leaves out the records that have one delivery left.
	NoLastAttempt bool
}

// Offer says which offsets a fetch may acquire. The log decides which of them have records.
type Offer struct {
	Ranges []Range // in order; the last one may be long
	// Records limits the records of all ranges. A fetch may exceed it up to the end of a batch, unless
	// Exact is set.
	Records int64
	Exact   bool
	// LastAttempt means that the offer is one record in its last delivery. The fetch gets no other.
	LastAttempt bool
	// Withheld means that Demand.NoLastAttempt has left out a record.
	Withheld bool
}

// suspectFrom returns the delivery count from which on a record is handed out in smaller groups.
func suspectFrom(rules *Rules) int16 { return max(2, (rules.DeliveryLimit+1)/2) }

// isLastAttempt reports whether the delivery after count earlier ones must have only this record.
func isLastAttempt(count int16, rules *Rules) bool {
	return count >= suspectFrom(rules) && count+1 >= rules.DeliveryLimit
}

// room returns how many new records may be acquired.
//
// Usually all offsets between start and end count, as in Kafka. Then one record that waits for long
// would stop the partition. So only unfinished records count if records can wait.
func (q *Queue) room(rules *Rules) int64 {
	used := q.end - q.start
	if len(rules.Backoff) > 0 || q.records[waiting]+q.records[archiving] > 0 {
		used = q.records[available] + q.records[waiting] + q.records[acquired] + q.records[archiving]
	}
	return int64(rules.MaxRecordLocks) - used
}

// Next returns the first offset below upTo that a fetch may acquire.
func (q *Queue) Next(upTo int64, rules *Rules) (offset int64, ok bool) {
	if q.records[available] > 0 {
		for i := range q.spans {
			if s := &q.spans[i]; s.phase == available {
				return s.first, s.first < upTo
			}
		}
	}
	return q.end, q.end < upTo && q.room(rules) > 0
}

// Offer returns what a fetch may acquire: available records first, then new ones. It appends the ranges
// to scratch. Call Acquire next; no other fetch may acquire in between.
func (q *Queue) Offer(d Demand, rules *Rules, scratch []Range) Offer {
	o := Offer{Ranges: scratch, Records: d.Records}
	offered := int64(0)
	var suspect *span // the first span of the offer, if it has failed often
	for i := 0; i < len(q.spans) && q.records[available] > 0; i++ {
		s := &q.spans[i]
		switch {
		case s.phase != available:
			continue
		case s.first >= d.UpTo || offered >= o.Records:
			return o
		case isLastAttempt(s.count, rules) && d.NoLastAttempt:
			o.Withheld = true
			continue
		case suspect != nil && s.count != suspect.count:
			return o
		case suspect == nil && s.count >= suspectFrom(rules):
			if offered > 0 {
				return o
			}
			suspect, o.Exact = s, true
			o.Records = min(o.Records, max(1, int64(s.along)/2))
			if isLastAttempt(s.count, rules) {
				o.Records, o.LastAttempt = 1, true
			}
		}
		r := Range{s.first, min(s.last, d.UpTo-1)}
		o.Ranges = append(o.Ranges, r)
		offered += r.Len()
	}
	if room := q.room(rules); suspect == nil && offered < o.Records && room > 0 && q.end < d.UpTo {
		o.Ranges = append(o.Ranges, Range{q.end, d.UpTo - 1})
		o.Records = min(o.Records, offered+room)
	}
	return o
}

// Pick is a part of an offer, as the log has it.
type Pick struct {
	Range
	// Skip means that the range has nothing to deliver: a gap, a control batch or an aborted transaction.
	Skip bool
}

// Delivery is a range of records that a member has acquired.
type Delivery struct {
	Range
	Count int16
}

// Acquire locks records for a holder, and archives the offsets to skip. The picks are in order, and
// leave no gap after End. It returns the deliveries: at least one for each pick that is still available.
func (q *Queue) Acquire(h Holder, picks []Pick, rules *Rules, now time.Duration) (deliveries []Delivery) {
	along := int64(0)
	for _, p := range picks {
		if !p.Skip {
			along += p.Len()
		}
	}
	for _, p := range picks {
		if p.Last >= q.end {
			q.spans = append(q.spans, span{first: q.end, last: p.Last})
			q.end = p.Last + 1
		}
		spans := q.within(p.First, p.Last)
		for i := range spans {
			s := &spans[i]
			switch {
			case s.phase != available:
			case p.Skip:
				s.finish(archived)
			default:
				s.phase, s.holder, s.due = acquired, h, now+rules.LockDuration
				s.count, s.along = s.count+1, int32(min(along, 1<<30))
				deliveries = append(deliveries, Delivery{Range{s.first, s.last}, s.count})
				q.Counters.Delivered += s.len()
				if s.count > 1 {
					q.Counters.Redelivered += s.len()
				}
			}
		}
	}
	q.settle()
	return deliveries
}

// Holds reports whether a holder has records, and whether one of them is in its last delivery.
func (q *Queue) Holds(h Holder, rules *Rules) (some, lastAttempt bool) {
	for i := range q.spans {
		if s := &q.spans[i]; s.phase == acquired && s.holder == h {
			some = true
			lastAttempt = lastAttempt || s.ack == none && isLastAttempt(s.count-1, rules)
		}
	}
	return some, lastAttempt
}

// FollowLogStart gives up the records that the log has deleted. A member may still acknowledge those
// that it holds, and dead letters are still written. It returns the number of offsets that it has given up.
func (q *Queue) FollowLogStart(logStart int64) (lost int64) {
	if logStart <= q.start {
		return 0
	}
	lost = max(logStart-q.end, 0)
	spans := q.within(q.start, logStart-1)
	for i := range spans {
		if s := &spans[i]; s.phase == available || s.phase == waiting {
			s.finish(archived)
			lost += s.len()
		}
	}
	q.end = max(q.end, logStart)
	q.Counters.Lost += lost
	q.settle()
	return lost
}
