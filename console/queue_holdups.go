package console

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
)

// holdups sums up, over all partitions, what slows a queue down. It returns pairs of a label and a value for the queue's page, and
// leaves out what is zero. A worker has a lock on each job that it works on.
func holdups(q *diagnose.Queue, now time.Time) (facts []queueRule) {
	var (
		waitingForKey int64 // jobs that wait for an earlier job with the same key
		expiredLocks  int64
		expiredJobs   int64 // jobs that were older than the queue's time to live
		anyLocked     bool
		longestLock   time.Duration
	)
	limits := map[string]bool{} // the limits because of which partitions deliver no new jobs
	for _, p := range q.Partitions {
		r := p.Report
		if r == nil {
			continue
		}
		waitingForKey += r.WaitingForKey
		expiredLocks += r.LockTimeouts
		expiredJobs += r.Expired
		if r.OldestLock != nil {
			anyLocked = true
			longestLock = max(longestLock, now.Sub(time.UnixMilli(r.OldestLock.SinceMS)))
		}
		if r.Limit != "" {
			limits[string(r.Limit)] = true
		}
	}
	add := func(shown bool, name, value string) {
		if shown {
			facts = append(facts, queueRule{name, value})
		}
	}
	add(waitingForKey > 0, "Waiting for their keys", formatCount(waitingForKey))
	add(anyLocked, "Longest job in flight", formatDuration(longestLock.Round(time.Second)))
	add(expiredLocks > 0, "Expired locks", formatCount(expiredLocks))
	add(expiredJobs > 0, "Expired jobs", formatCount(expiredJobs))
	add(len(limits) > 0, "At the limit of", strings.Join(slices.Sorted(maps.Keys(limits)), ", "))
	return facts
}
