package diagnose

import (
	"fmt"
	"time"
)

// Retention and DeleteRecords do not wait for a queue, so they can delete records that it has not finished. This file counts such
// losses, and warns before they happen.
//
// In a QueuePartition p, the queue is done with all offsets below StartOffset, and Lag is the number of its unfinished records. The
// log has the offsets from LogStartOffset to below EndOffset. p.Report comes from the leader, and divides the unfinished records
// into Ready (for delivery), Unacknowledged (held by a worker) and Waiting (for example for a retry).

// lossesCountFor is how long after a queue's last loss of records its losses are still reported.
const lossesCountFor = 24 * time.Hour

// Deleted returns how many of the unfinished records the log has certainly deleted.
func (p *QueuePartition) Deleted() int64 {
	if p.Lag <= 0 || p.LogStartOffset <= p.StartOffset { // the queue is done, or the log still has its start offset
		return 0
	}
	if p.EndOffset < p.LogStartOffset { // the offsets are inconsistent, so the size of the log is unknown
		return 0
	}
	// The lag does not say which offsets are unfinished. But if it exceeds the size of the log, the excess must have been deleted.
	inLog := p.EndOffset - p.LogStartOffset
	deletedSinceStart := p.LogStartOffset - p.StartOffset
	return min(max(p.Lag-inLog, 0), deletedSinceStart)
}

// Remaining returns the part of the lag that can still be in the log.
func (p *QueuePartition) Remaining() int64 { return max(p.Lag-p.Deleted(), 0) }

// CountDeletedAsLost moves the ready records that the log has deleted from the lag to the losses. The leader itself does that
// only when a worker fetches, so its report may still count them as ready. Call it after reading the partition, before the checks.
// Deleted then no longer includes the moved records.
func (p *QueuePartition) CountDeletedAsLost(now time.Time) {
	r := p.Report
	if r == nil {
		return
	}
	// Move only records that were certainly ready. Suppose that 10 records are deleted, and the queue has 2 unacknowledged and 3
	// waiting records. These 5 may be among the 10, so only the other 5 were certainly ready.
	deletedReady := p.Deleted() - r.Unacknowledged - r.Waiting
	if n := min(deletedReady, r.Ready); n > 0 {
		p.Lag -= n
		r.Ready -= n
		r.Lost += n
		r.LastLossMS = now.UnixMilli()
	}
}

// recentLosses returns how many records the queue has lost recently: those in Report.Lost, and the deleted ones that
// CountDeletedAsLost has left in the lag. Of the latter, the waiting records are lost too. The unacknowledged ones are not,
// because their workers can still finish them.
func (p *QueuePartition) recentLosses(now time.Time) int64 {
	r := p.Report
	if r == nil {
		return p.Deleted()
	}
	n := max(p.Deleted()-r.Unacknowledged, 0)
	if now.Sub(time.UnixMilli(r.LastLossMS)) < lossesCountFor {
		n += r.Lost // these are no longer in the lag, so none counts twice
	}
	return n
}

// lossProblems finds the records that a queue has lost or may lose soon, for each of its topics.
func lossProblems(q *Queue, now time.Time) []Problem {
	var found causes[lossCause]
	records := map[lossCause]int64{}
	limits := map[string]*RetentionRisk{} // by topic
	for i := range q.Partitions {
		p := &q.Partitions[i]
		add := func(k lossKind, n int64) {
			if n > 0 {
				c := lossCause{k, p.Topic}
				found.add(c, func() string { return fmt.Sprintf("%s-%d", p.Topic, p.Partition) })
				records[c] += n
			}
		}
		add(recordsLost, p.recentLosses(now))
		retention := p.Retention
		if retention == nil {
			continue
		}
		limits[p.Topic] = retention
		remaining := p.Remaining()
		add(nearTimeLimit, min(retention.Old, remaining))
		if retention.isNearSize(p.StartOffset, p.LogStartOffset, p.EndOffset) {
			add(nearSizeLimit, remaining)
		}
		if retention.Compacted {
			add(mayBeCompacted, remaining)
		}
	}
	return found.problems(func(c lossCause, _ int) Problem {
		return c.queueProblem(q.Name, records[c], limits[c.topic])
	})
}

// queueProblem describes the loss of some records of a queue. limits may be nil for recordsLost.
func (c lossCause) queueProblem(queue string, records int64, limits *RetentionRisk) Problem {
	n := number(int(records), "unfinished record", "unfinished records")
	p := Problem{Level: Warning, Check: CheckQueueNearRetention}
	switch c.kind {
	case recordsLost:
		p.Check = CheckQueueLostRecords
		p.What = fmt.Sprintf("Queue %s has lost up to %s of topic %s to retention or DeleteRecords. "+
			"The count includes transaction markers and aborted records.", queue, n, c.topic)
		p.Do = "If jobs are missing, send them again, and start more workers or raise retention.ms and retention.bytes of the topic."
	case nearTimeLimit, nearSizeLimit:
		what, raise := c.nearLimit(limits)
		p.What = fmt.Sprintf("Queue %s has %s %s", queue, n, what)
		p.Do = "Start more workers, or " + raise
	default:
		p.Check = CheckQueueCompactedTopic
		p.What = fmt.Sprintf("Queue %s has %s in the compacted topic %s, where a later record with the same key removes an "+
			"earlier one.", queue, n, c.topic)
		p.Do = fmt.Sprintf("If workers must get every record, turn compaction off with gracchus config alter topic %s "+
			"--add-config cleanup.policy=delete.", c.topic)
	}
	return p
}
