package queue

import "time"

// DeliveredAt returns when a holder has got the record at an offset, or Never if it does not hold that record.
func (q *Queue) DeliveredAt(h Holder, offset int64) time.Duration {
	if i := q.search(offset); i < len(q.spans) && q.spans[i].first <= offset && q.spans[i].isLockedBy(h) {
		return q.spans[i].since
	}
	return Never
}
