package queue

import (
	"time"

	"github.com/gracchus-mq/gracchus/share/state"
)

// Records are acquired in two steps. Queue.Acquirable (candidates.go) returns offsets. The caller looks them up in the log, and passes
// the result to Acquire.

// Range is a range of offsets.
type Range struct{ First, Last int64 }

// Len returns the number of offsets.
func (r Range) Len() int64 { return r.Last - r.First + 1 }

// LogRange is a range of acquirable offsets that the caller has looked up in the log.
type LogRange struct {
	Range
	// Skip means that the range has nothing to deliver: a gap, a control batch or an aborted transaction.
	Skip bool
	// Expired means that the records are older than the group's TTL. They are not delivered.
	Expired bool
}

// Undeliverable reports whether the offsets have no records (Skip), or only expired ones.
func (r LogRange) Undeliverable() bool { return r.Skip || r.Expired }

// Delivery is a range of records that a member has acquired.
type Delivery struct {
	Range
	Count int16 // the delivery count, including this delivery
}

// Acquire locks the records of ranges for h, a member's session, as far as they are still available. Ranges with Skip or Expired
// are not locked: they end without a delivery. The ranges must be sorted. Beyond [Queue.End] they must have no gaps.
func (q *Queue) Acquire(h Holder, ranges []LogRange, rules *Rules, now time.Duration) (deliveries []Delivery) {
	deliverySize := int64(0) // the records of this delivery; each span remembers it, so that a retry can have half as many
	for _, r := range ranges {
		if !r.Undeliverable() {
			deliverySize += r.Len()
		}
	}
	for _, r := range ranges {
		if r.Last >= q.end { // new records first get an available span
			q.spans = append(q.spans, span{first: q.end, last: r.Last, spanState: spanState{phase: available}})
			q.end = r.Last + 1
		}
		spans := q.spans.isolate(r.First, r.Last)
		for i := range spans {
			s := &spans[i]
			switch {
			case s.phase != available: // its state has changed since Acquirable
			case r.Skip:
				s.finish(archived)
			case r.Expired:
				s.endDeliveries(state.TTLExpired, rules, &q.Counters) // the records get dead letters, or are discarded
				q.Counters.Expired += s.len()
			default:
				s.phase = acquired
				s.holder = h
				s.givenBack = false
				s.acquiredAt = now
				s.due = now + rules.LockDuration
				s.deliveryCount++
				s.deliverySize = int32(min(deliverySize, maxDeliverySize))
				deliveries = append(deliveries, Delivery{Range{s.first, s.last}, s.deliveryCount})
				q.Counters.Delivered += s.len()
				if s.deliveryCount > 1 {
					q.Counters.Redelivered += s.len()
				}
			}
		}
	}
	q.normalize(rules)
	return deliveries
}
