package admin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

// loadPatience is how long AskJobs waits for a leader that is still loading the queue's state.
const loadPatience = 5 * time.Second

// AskJobs asks the leader of a partition for the jobs of a queue. If the leader reports that the list is unavailable,
// AskJobs asks again for up to loadPatience.
func AskJobs(
	ctx context.Context, client *kgo.Client, leader int32, group string, q *sharestatus.JobsQuery,
) (none sharestatus.Jobs, err error) {
	if leader < 0 {
		return none, kerr.LeaderNotAvailable
	}
	began := time.Now()
	retry := backoff.Policy{First: time.Millisecond, Max: 200 * time.Millisecond}
	for pause := retry.First; ; pause = retry.Next(pause) {
		send := client.Broker(int(leader)).Request
		got := report.Ask[sharestatus.Jobs](ctx, send, kmsg.ConfigResourceTypeGroupConfig, q.Name(), group)[group]
		switch {
		case errors.Is(got.Err, report.ErrMissing), errors.Is(got.Err, kerr.InvalidRequest): // the broker lacks this report
			return none, fmt.Errorf("broker %d cannot list jobs: only brokers of Gracchus can", leader)
		case got.Err != nil:
			return got.Report, got.Err
		case got.Report.Unavailable == "":
			return got.Report, nil
		}
		unavailable := fmt.Errorf("broker %d: %s", leader, got.Report.Unavailable)
		if time.Since(began) > loadPatience {
			return none, unavailable
		}
		if err := async.Sleep(ctx, pause); err != nil {
			return none, unavailable
		}
	}
}

// Member returns the member with an id. If the group does not have it, the result has only the id.
func (g Group) Member(id string) GroupMember {
	for _, m := range g.Members {
		if m.ID == id {
			return m
		}
	}
	return GroupMember{ID: id}
}

// String describes a member as "client@host/abc123", with the beginning of its id. If the host is unknown, it returns the whole id.
func (m GroupMember) String() string {
	if m.Host == "" {
		return m.ID
	}
	return fmt.Sprintf("%s@%s/%.6s", m.Client, strings.TrimPrefix(m.Host, "/"), m.ID)
}

// addHolders finds out which members hold the unacknowledged jobs of a queue. It does nothing unless a job has been held for a
// while. It sets the OldestHolder of each partition. If it has seen all unacknowledged jobs, it also sets q.Holders to the number
// of members that hold them. After an error it leaves the holders unknown, because they are only a detail of the result.
func addHolders(ctx context.Context, client *kgo.Client, g Group, q *diagnose.Queue) {
	if !q.HasSlowJob(time.Now()) {
		return
	}
	holders := map[string]bool{} // by member id; "" stands for a holder that the leader has not named
	complete := true             // all unacknowledged jobs were seen
	for i := range q.Partitions {
		p := &q.Partitions[i]
		if p.Report == nil { // its leader has not responded
			complete = false
			continue
		}
		if p.Report.OldestLock == nil {
			continue
		}
		query := sharestatus.JobsQuery{
			Topic:     p.Topic,
			Partition: p.Partition,
			Limit:     sharestatus.MaxJobs,
			States:    []sharestatus.JobState{sharestatus.JobUnacknowledged},
		}
		for range maxHolderPages {
			found, err := AskJobs(ctx, client, p.Leader, g.Name, &query)
			if err != nil {
				return
			}
			for _, job := range found.Jobs {
				holders[job.Member] = true
				query.From = job.Offset + 1
				if job.Offset == p.Report.OldestLock.Offset {
					p.OldestHolder = g.Member(job.Member).String()
				}
			}
			if len(found.Jobs) < query.Limit {
				break
			}
		}
		if p.Report.Unacknowledged > maxHolderPages*sharestatus.MaxJobs { // the pages could not hold all jobs
			complete = false
		}
	}
	if complete && !holders[""] {
		q.Holders = len(holders)
	}
}

// maxHolderPages limits the pages of jobs that addHolders reads for one partition. That is enough for all jobs in flight with
// the default of share.partition.max.record.locks.
const maxHolderPages = 4
