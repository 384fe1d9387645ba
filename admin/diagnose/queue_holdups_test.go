package diagnose

import (
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

func TestHoldups(t *testing.T) {
	type report = sharestatus.Partition
	now := time.Now()
	held := func(d time.Duration) *sharestatus.Lock {
		return &sharestatus.Lock{Offset: 7, SinceMS: now.Add(-d).UnixMilli()}
	}
	for name, test := range map[string]struct {
		report report
		check  string // "" for a healthy queue
		text   string
	}{
		"busy":            {report: report{Ready: 1e6, Unacknowledged: 2000, Limit: sharestatus.LimitLocks, OldestLock: held(time.Second)}},
		"ordered backlog": {report: report{Unacknowledged: 32, Waiting: 50003, WaitingForKey: 50000, OldestLock: held(time.Second)}},
		"rare failures":   {report: report{Accepted: 1e6, Waiting: 20, LockTimeouts: 500, Expired: 3}},
		"blocked letters": {report: report{Waiting: 2000, Blocked: &sharestatus.Blocked{Letters: 2000}}},
		"locks":           {report{Limit: sharestatus.LimitLocks, OldestLock: held(2 * time.Minute)}, "queue-limit", "are in flight"},
		"window":          {report{Limit: sharestatus.LimitWindow, OldestLock: held(2 * time.Minute)}, "queue-limit", "offsets behind"},
		"memory":          {report{Limit: sharestatus.LimitMemory}, "queue-limit", "their memory"},
		"coordinator":     {report{Limit: sharestatus.LimitCoordinator}, "queue-limit", "share coordinator"},
		"batch":           {report{Limit: sharestatus.LimitBatch}, "queue-limit", "keys of a batch"},
		"later limit":     {report{Limit: "new\x1b"}, "queue-limit", `"new\x1b"`},
		"long job":        {report{OldestLock: held(90 * time.Minute)}, "queue-long-job", "offset 7 of jobs-1 for 90 minutes"},
		"outage":          {report{Waiting: 2000}, "queue-retries", "failed jobs"},
		"failing key":     {report{Waiting: 5001, WaitingForKey: 5000}, "queue-blocked-keys", "same keys"},
		"slow key":        {report{Unacknowledged: 1, Waiting: 5000, WaitingForKey: 5000, OldestLock: held(2 * time.Minute)}, "queue-blocked-keys", "same keys"},
		"timeouts":        {report{Accepted: 164, LockTimeouts: 156}, "queue-lock-timeouts", "156 locks have expired"},
		"expiry":          {report{Accepted: 10, Expired: 5}, "queue-expired-jobs", "5 jobs were older"},
	} {
		got := Holdups(&Queue{Name: "q", Partitions: []QueuePartition{{Topic: "jobs"}, {Topic: "jobs", Partition: 1, Report: &test.report}}}, now)
		if test.check == "" {
			wantProblems(t, name, got)
			continue
		}
		wantProblems(t, name, got, "warning "+test.check+" [jobs-1]")
		if len(got) == 1 && !strings.Contains(got[0].What, test.text) {
			t.Errorf("%s: %q lacks %q", name, got[0].What, test.text)
		}
	}
}

func TestPausedQueue(t *testing.T) {
	q := Queue{Name: "q", Workers: 1, Settings: map[string]string{"gracchus.paused": "true"}}
	wantProblems(t, "paused", Queues([]Queue{q}), "warning queue-paused [] Queue q is paused")
}
