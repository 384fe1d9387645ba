package diagnose

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

// This file finds the jobs that a queue holds back from its workers. Each partition has a Report from its leader, which is nil if
// the leader has not responded.

// limitProblems returns a problem for each limit that the queue has reached. A busy queue often reaches a limit of locks for a
// moment. Such a limit is therefore a problem only if a job is held for long, or if many jobs wait for a retry.
func limitProblems(q *Queue, now time.Time) (problems []Problem) {
	limited := map[sharestatus.Limit][]string{}
	for _, p := range q.Partitions {
		r := p.Report
		if r == nil || r.Limit == "" {
			continue
		}
		ofLocks := r.Limit == sharestatus.LimitLocks || r.Limit == sharestatus.LimitWindow // both limit the jobs in flight
		if ofLocks && heldFor(r, now) < maxHoldWhileBlocking && inBackoff(r) < manyWaiting {
			continue
		}
		limited[r.Limit] = append(limited[r.Limit], fmt.Sprintf("%s-%d", p.Topic, p.Partition))
	}
	for _, limit := range slices.Sorted(maps.Keys(limited)) {
		advice, known := limitAdvice[limit]
		if !known { // the brokers run another release than this program
			advice.cause = fmt.Sprintf("the leader has reached the limit %q", limit)
			advice.do = "Run doctor of the brokers' release, which knows this limit."
		}
		problems = append(problems, Problem{
			Level: Warning,
			Check: CheckQueueLimit,
			Do:    advice.do,
			What: fmt.Sprintf("Queue %s holds back new jobs in %s, because %s.",
				q.Name, number(len(limited[limit]), "partition", "partitions"), advice.cause),
		}.affecting(limited[limit]))
	}
	return problems
}

// limitAdvice has the cause of each limit at which a leader stops delivering new jobs, and what to do.
var limitAdvice = map[sharestatus.Limit]struct{ cause, do string }{
	sharestatus.LimitLocks: {"share.partition.max.record.locks records are in flight",
		"Restart the workers that hang: gracchus group peek --state unacknowledged names them. " +
			"If the jobs are only slow, set gracchus.prefetch=auto, or raise that limit."},
	sharestatus.LimitWindow: {"the oldest unfinished job is share.partition.max.record.locks offsets behind",
		"Restart the worker that holds this job, or raise that limit. gracchus group peek names the worker."},
	sharestatus.LimitMemory: {"the queues of the leader have used up their memory",
		"Let the workers finish the waiting jobs, or raise gracchus.share.memory.bytes."},
	sharestatus.LimitCoordinator: {"the share coordinator has no room for a larger state",
		"Let the workers finish the waiting jobs, or raise gracchus.share.state.memory.bytes."},
	sharestatus.LimitBatch: {"the broker cannot read the keys of a batch, and delivers its records one at a time",
		"Wait until the workers have passed the batch, and let the producers send smaller batches."},
}

// waitProblems finds queues in which many jobs wait for a retry, or for an earlier job with the same key. An ordered queue
// with a backlog always has jobs of the second kind, so they count only while the earlier jobs do not advance.
func waitProblems(q *Queue, now time.Time) (problems []Problem) {
	if n, partitions := sumReports(q, inBackoff); n >= manyWaiting {
		problems = append(problems, Problem{
			Level: Warning,
			Check: CheckQueueRetries,
			What: fmt.Sprintf("Queue %s has %s for another delivery.",
				q.Name, number(int(n), "failed job that waits", "failed jobs that wait")),
			Do: "Look in the workers' logs for the cause, such as a service that is down. " +
				"Until it is back, gracchus group pause keeps the jobs from using up their deliveries.",
		}.affecting(partitions))
	}
	n, partitions := sumReports(q, func(r *sharestatus.Partition) int64 {
		return stuckBehindKeys(r, now)
	})
	if n >= manyWaiting {
		problems = append(problems, Problem{
			Level: Warning,
			Check: CheckQueueBlockedKeys,
			What: fmt.Sprintf("Queue %s has %s for earlier jobs with the same keys.",
				q.Name, number(int(n), "job that waits", "jobs that wait")),
			Do: "gracchus group peek --blocking-keys lists the first jobs of these keys. Find out why they fail or take so long.",
		}.affecting(partitions))
	}
	return problems
}

// inBackoff counts the failed jobs that wait for their next delivery. That is r.Waiting without two other kinds of jobs: those that
// wait for an earlier job with the same key, and those that cannot be written to the dead letter topic (r.Blocked).
func inBackoff(r *sharestatus.Partition) int64 {
	n := r.Waiting - r.WaitingForKey
	if r.Blocked != nil {
		n -= r.Blocked.Letters
	}
	return n
}

// stuckBehindKeys counts the jobs that wait for an earlier job with the same key. It returns 0 while those earlier jobs advance.
func stuckBehindKeys(r *sharestatus.Partition, now time.Time) int64 {
	// If no worker holds a job, only failed jobs can block the keys. A failed job waits for a retry, or for its dead letter.
	failedJobs := r.Waiting - r.WaitingForKey
	onlyFailedJobsAhead := r.Unacknowledged == 0 && failedJobs > 0
	if heldFor(r, now) >= maxHoldWhileBlocking || onlyFailedJobsAhead {
		return r.WaitingForKey
	}
	return 0
}
