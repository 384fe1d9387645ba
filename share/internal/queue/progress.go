package queue

import "time"

// OldestAcknowledged returns the earliest time of delivery of the records whose acknowledgement by a holder is
// not stored yet, or Never.
func (q *Queue) OldestAcknowledged(h Holder) time.Duration {
	oldest := Never
	for i := range q.spans {
		if s := &q.spans[i]; s.phase == acquired && s.holder == h && s.ack != noAck {
			oldest = min(oldest, s.since)
		}
	}
	return oldest
}
