package queue

import "github.com/gracchus-mq/gracchus/protocol/sharestatus"

// This file says when a queue takes no new records.

// locks returns the number of records that workers hold, or whose dead letters are not written yet.
func (q *Queue) locks() int64 { return q.records[acquired] + q.records[archiving] }

// countsOffsets reports whether all offsets between start and end count as locks, as in Kafka. Then one record that
// waits or runs for long would stop the partition. So only a group without such records does that.
func (q *Queue) countsOffsets(rules *Rules) bool {
	return len(rules.Backoff) == 0 && !rules.IsJobQueue() && q.records[waiting]+q.records[archiving] == 0 && q.backlog.lastDue <= q.now
}

// outOfFlight returns the number of records that wait without a lock.
func (q *Queue) outOfFlight() int64 {
	n := q.records[waiting] + q.backlog.records
	if q.order != nil {
		n += q.order.index.behind
	}
	return n
}

// stateIsFull reports whether the share coordinator could not store more waiting records.
func (q *Queue) stateIsFull(rules *Rules) bool {
	return q.SmallState && q.outOfFlight() >= int64(rules.MaxRecordLocks)
}

// freeLocks returns how many new records may be acquired. In an ordered queue it limits the available ones, too.
func (q *Queue) freeLocks(rules *Rules) int64 {
	used := q.locks()
	switch {
	case q.order != nil:
	case q.countsOffsets(rules):
		used = q.end - q.start
	case q.SmallState:
		used += q.records[available] + q.outOfFlight()
	default:
		used += q.records[available]
	}
	return int64(rules.MaxRecordLocks) - used
}

// Limit says why the queue takes no new records. It returns "" if it takes them, or has others to deliver first.
func (q *Queue) Limit(rules *Rules) sharestatus.Limit {
	switch {
	case q.locks() >= int64(rules.MaxRecordLocks):
		return sharestatus.LimitLocks
	case q.order != nil && q.order.isStalled():
		return sharestatus.LimitBatch
	case q.records[available] > 0 || q.backlog.nextDue() <= q.now || q.freeLocks(rules) > 0 && !q.stateIsFull(rules):
		return ""
	case q.order == nil && q.countsOffsets(rules):
		return sharestatus.LimitWindow
	}
	return sharestatus.LimitFeature
}
