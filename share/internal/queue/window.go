package queue

import "github.com/gracchus-mq/gracchus/protocol/report/sharestatus"

// This file applies share.partition.max.record.locks, the limit of locks. At that limit a queue delivers no new records.
//
// A queue counts its locks in one of three ways:
//
//   - An ordered queue counts only the locks in use.
//   - By Kafka's rule, each offset of the "window" from q.start to q.end counts as a lock, even that of a finished record.
//   - Any other queue counts the locks in use, and reserves one for each record that is available for another delivery.

// usedLocks returns the number of records that members hold (acquired), or whose dead letters are not written yet (archiving).
func (q *Queue) usedLocks() int64 { return q.countByPhase[acquired] + q.countByPhase[archiving] }

func (q *Queue) freeLocks(rules *Rules) int64 { return int64(rules.MaxRecordLocks) - q.usedLocks() }

// locksWholeWindow reports whether Kafka's rule applies. With that rule, one record that stays unfinished for long stops the partition.
// So it does not apply to a group with back-offs, or to a job queue, which uses extensions such as a prefetch. It is also suspended
// while a dead letter is unwritten, or while a back-off from earlier settings still runs.
func (q *Queue) locksWholeWindow(rules *Rules) bool {
	isPlainGroup := len(rules.Backoff) == 0 && !rules.IsJobQueue()
	backoffRuns := q.countByPhase[waiting] > 0 || q.backlog.lastDue > q.now
	return isPlainGroup && !backoffRuns && !q.HasDeadLetters()
}

// roomForNew returns how many new records may be acquired.
func (q *Queue) roomForNew(rules *Rules) int64 {
	if q.order != nil { // an ordered queue reserves no locks, because each of its fetches checks freeLocks
		return q.freeLocks(rules)
	}
	if q.locksWholeWindow(rules) {
		return int64(rules.MaxRecordLocks) - q.Gaps.Between(q.start, q.end)
	}
	reserved := q.countByPhase[available] // these records will be delivered again, and need locks then
	return q.freeLocks(rules) - reserved
}

// Limit returns the name of the limit that keeps the queue from delivering new records. It returns "" if the queue delivers them, or
// has other records to deliver first.
func (q *Queue) Limit(rules *Rules) sharestatus.Limit {
	hasDueRecords := q.countByPhase[available] > 0 || q.backlog.nextDue() <= q.now
	takesNewRecords := q.roomForNew(rules) > 0
	switch {
	case q.freeLocks(rules) <= 0:
		return sharestatus.LimitLocks
	case q.order != nil && q.order.stoppedByUnreadable():
		return sharestatus.LimitBatch // a batch cannot be decoded, so its keys are unknown, and it must be delivered on its own
	case hasDueRecords || takesNewRecords:
		return ""
	default:
		// Locks are free, and none is reserved for an available record. That leaves Kafka's rule: the start offset is too far behind.
		return sharestatus.LimitWindow
	}
}
