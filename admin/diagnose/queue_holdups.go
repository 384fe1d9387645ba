package diagnose

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

// This file finds what stops or slows the deliveries of a queue. Each partition has a Report from its leader, which is nil if
// the leader has not responded.

// The thresholds from which the checks of this file report a problem.
const (
	maxHold                = time.Hour        // how long a worker holds one job
	maxHoldWhileBlocking   = time.Minute      // how long a worker holds a job that keeps other jobs from being delivered
	maxHoldWhileOthersIdle = 10 * time.Second // how long a worker holds a job while other workers have none
	manyWaiting            = 1000             // jobs that wait for a retry, or for an earlier job with the same key
	manyTimeouts           = 10               // expired locks
	acceptedPerExpiry      = 20               // expired jobs and expired locks matter if there is one for every 20 accepted jobs
	manyHeld               = 10               // jobs that one worker holds while others idle
)

// Paused reports whether an operator has stopped the deliveries.
func (q *Queue) Paused() bool {
	return strings.EqualFold(strings.TrimSpace(q.Settings[groupconfig.Paused]), "true")
}

// Holdups finds what stops or slows the deliveries of a queue.
func Holdups(q *Queue, now time.Time) []Problem {
	if q.Paused() {
		return []Problem{{
			Level: Warning,
			Check: CheckQueuePaused,
			What:  fmt.Sprintf("Queue %s is paused, so its workers get no jobs.", q.Name),
			Do:    "Restart the deliveries with gracchus group resume.",
		}}
	}
	return slices.Concat(subscriptionProblems(q), PriorityProblems(q), limitProblems(q, now), longLockProblems(q, now), sharingProblems(q),
		waitProblems(q, now), lockTimeoutProblems(q), expiryProblems(q))
}

// subscriptionProblems finds the topics that still have jobs, but to which no worker of the queue subscribes.
func subscriptionProblems(q *Queue) (problems []Problem) {
	if len(q.Subscribed) == 0 { // no subscription is known, for example because the queue has no workers
		return nil
	}
	jobs := map[string]int64{}
	for _, p := range q.Partitions {
		if !q.Subscribed[p.Topic] && p.Remaining() > 0 {
			jobs[p.Topic] += p.Remaining()
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(jobs)) {
		problems = append(problems, Problem{
			Level: Warning,
			Check: CheckQueueTopicWithoutWorkers,
			What: fmt.Sprintf("No worker of queue %s subscribes to topic %s, where %s.",
				q.Name, topic, number(int(jobs[topic]), "job waits", "jobs wait")),
			Do: "Add the topic to the workers' subscription. If the queue no longer needs it, " +
				"stop the workers and remove it with gracchus group delete-offsets.",
		})
	}
	return problems
}

// HasSlowJob reports whether a worker has held a job for at least maxHoldWhileOthersIdle. Only if this is true does the caller of
// Holdups fill in q.Holders, because counting the workers that hold jobs takes further requests.
func (q *Queue) HasSlowJob(now time.Time) bool {
	return slices.ContainsFunc(q.Partitions, func(p QueuePartition) bool { return heldFor(p.Report, now) >= maxHoldWhileOthersIdle })
}

// sharingProblems finds workers that have taken many slow jobs, while the other workers of their partitions have none.
func sharingProblems(q *Queue) []Problem {
	held, partitions := sumReports(q, func(r *sharestatus.Partition) int64 { return r.Unacknowledged })
	prefetch := strings.TrimSpace(q.Settings[groupconfig.Prefetch])
	// At most half of the workers hold jobs, and these hold many. Holders is 0 if it is unknown, or no job is slow.
	fewHoldAll := q.Holders > 0 && 2*q.Holders <= q.Workers && held >= int64(manyHeld*q.Holders)
	// With no more workers than partitions, an idle worker may simply have an empty partition.
	moreWorkersThanPartitions := q.Workers > len(q.Partitions)
	hasPrefetch := prefetch != "" && prefetch != "none" // the advice below has been followed already
	if !fewHoldAll || !moreWorkersThanPartitions || hasPrefetch {
		return nil
	}
	return []Problem{Problem{
		Level: Warning,
		Check: CheckQueueIdleWorkers,
		What: fmt.Sprintf("In queue %s, %s all %d jobs in flight, and %s none.", q.Name,
			number(q.Holders, "worker holds", "workers hold"), held, number(q.Workers-q.Holders, "worker has", "workers have")),
		Do: "Let the brokers share the jobs: set gracchus.prefetch=auto with gracchus group config.",
	}.affecting(partitions)}
}

// sumReports adds up a count of each report. It also returns the partitions whose count is above 0.
func sumReports(q *Queue, count func(*sharestatus.Partition) int64) (sum int64, partitions []string) {
	for _, p := range q.Partitions {
		if p.Report == nil {
			continue
		}
		if n := count(p.Report); n > 0 {
			sum += n
			partitions = append(partitions, fmt.Sprintf("%s-%d", p.Topic, p.Partition))
		}
	}
	return sum, partitions
}

// heldFor returns how long a worker has held the oldest job of a partition.
func heldFor(r *sharestatus.Partition, now time.Time) time.Duration {
	if r == nil || r.OldestLock == nil {
		return 0
	}
	return now.Sub(time.UnixMilli(r.OldestLock.SinceMS))
}

// longLockProblems names the job that a worker has held for the longest time, if that is very long.
func longLockProblems(q *Queue, now time.Time) []Problem {
	var oldest QueuePartition
	var partitions []string
	for _, p := range q.Partitions {
		if held := heldFor(p.Report, now); held >= maxHold {
			partitions = append(partitions, fmt.Sprintf("%s-%d", p.Topic, p.Partition))
			if held > heldFor(oldest.Report, now) {
				oldest = p
			}
		}
	}
	if len(partitions) == 0 {
		return nil
	}
	return []Problem{Problem{
		Level: Warning,
		Check: CheckQueueLongJob,
		What: fmt.Sprintf("In queue %s, %s has held the job at offset %d of %s-%d for %s.",
			q.Name, cmp.Or(oldest.OldestHolder, "a worker"), oldest.Report.OldestLock.Offset,
			oldest.Topic, oldest.Partition, number(int(heldFor(oldest.Report, now).Minutes()), "minute", "minutes")),
		Do: "If the job should not take so long, restart its worker. The job then comes again.",
	}.affecting(partitions)}
}

// lockTimeoutProblems warns if locks expire often. The counts begin when a broker becomes the leader.
func lockTimeoutProblems(q *Queue) []Problem {
	n, partitions := sumReports(q, func(r *sharestatus.Partition) int64 { return r.LockTimeouts })
	accepted, _ := sumReports(q, func(r *sharestatus.Partition) int64 { return r.Accepted })
	if n < manyTimeouts || n < accepted/acceptedPerExpiry {
		return nil
	}
	return []Problem{Problem{
		Level: Warning,
		Check: CheckQueueLockTimeouts,
		What: fmt.Sprintf("In queue %s, %s expired, so jobs can run twice or become dead letters.",
			q.Name, number(int(n), "lock has", "locks have")),
		Do: "Set gracchus.prefetch=auto, so that no job waits in a client. For slow jobs, " +
			"raise share.record.lock.duration.ms or set gracchus.lock=session.",
	}.affecting(partitions)}
}

// expiryProblems warns if jobs often get too old. The counts begin when a broker becomes the leader.
func expiryProblems(q *Queue) []Problem {
	n, partitions := sumReports(q, func(r *sharestatus.Partition) int64 { return r.Expired })
	accepted, _ := sumReports(q, func(r *sharestatus.Partition) int64 { return r.Accepted })
	if n == 0 || n < accepted/acceptedPerExpiry {
		return nil
	}
	return []Problem{Problem{
		Level: Warning,
		Check: CheckQueueExpiredJobs,
		What:  fmt.Sprintf("In queue %s, %s older than gracchus.message.ttl.ms, and expired.", q.Name, number(int(n), "job was", "jobs were")),
		Do:    "Start more workers, or raise that setting.",
	}.affecting(partitions)}
}
