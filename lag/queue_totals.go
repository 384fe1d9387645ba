package lag

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

// Only a partition's leader knows a share group's status there, such as how many records are in flight. This file asks the leaders.

// Totals returns the sums of the leaders' reports for each share group. A group's sum is nil if one of its leaders
// has not reported before ctx ends. With ACLs, other leaders report only if the brokers' user has
// DESCRIBE_CONFIGS on the group.
func (r *QueueReporter) Totals(ctx context.Context) map[string]*sharestatus.Partition {
	queues := r.Queues(ctx)
	if len(queues) == 0 {
		return nil
	}
	snapshot := r.View.Snapshot()
	reports := r.reports(ctx, queuesByLeader(snapshot, queues))
	totals := make(map[string]*sharestatus.Partition, len(queues))
	for _, q := range queues {
		totals[q.Group] = reports.total(snapshot, q)
	}
	return totals
}

// queuesByLeader lists, for each leader, the groups that read one of its partitions.
func queuesByLeader(snapshot *cluster.Snapshot, queues []Queue) map[int32][]string {
	byLeader := map[int32][]string{}
	for _, q := range queues {
		for _, l := range q.Lags {
			leader := leaderOf(snapshot, l.TopicPartition)
			groups := byLeader[leader]
			alreadyAdded := len(groups) > 0 && groups[len(groups)-1] == q.Group
			if leader >= 0 && !alreadyAdded {
				byLeader[leader] = append(groups, q.Group)
			}
		}
	}
	return byLeader
}

// leaderOf returns the leader of a partition, or −1.
func leaderOf(snapshot *cluster.Snapshot, tp protocol.TopicPartition) int32 {
	if p, known := snapshot.Partition(tp); known {
		return p.Leader
	}
	return -1
}

// leaderReports has the status of share groups, as each leader reports it for its partitions.
type leaderReports map[leaderGroup]map[protocol.TopicPartition]sharestatus.Partition

// leaderGroup identifies the report of one leader on one group.
type leaderGroup struct {
	leader int32
	group  string
}

// reports asks each leader in groupsByLeader about the groups listed for it, and returns the reports that arrive. This broker's own
// reports need no request, so the method deletes this broker from the map.
func (r *QueueReporter) reports(ctx context.Context, groupsByLeader map[int32][]string) leaderReports {
	found := leaderReports{}
	for _, group := range groupsByLeader[r.BrokerID] {
		found.add(leaderGroup{r.BrokerID, group}, r.Status(group))
	}
	delete(groupsByLeader, r.BrokerID)
	byLeader := report.AskBrokers[[]sharestatus.Partition](
		ctx, r.senderTo, kmsg.ConfigResourceTypeGroupConfig, sharestatus.ConfigName, groupsByLeader)
	for leader, results := range byLeader {
		for group, got := range results {
			if got.Err == nil {
				found.add(leaderGroup{leader, group}, got.Report)
			}
		}
	}
	return found
}

func (reports leaderReports) add(key leaderGroup, partitions []sharestatus.Partition) {
	reports[key] = make(map[protocol.TopicPartition]sharestatus.Partition, len(partitions))
	for _, p := range partitions {
		reports[key][protocol.TopicPartition{Topic: p.Topic, Partition: p.Partition}] = p
	}
}

// total adds up the partitions of a group. It returns nil if the report of one of their leaders is missing.
func (reports leaderReports) total(snapshot *cluster.Snapshot, q Queue) *sharestatus.Partition {
	total := &sharestatus.Partition{}
	for _, l := range q.Lags {
		report, reported := reports[leaderGroup{leaderOf(snapshot, l.TopicPartition), q.Group}]
		if !reported {
			return nil
		}
		p, loaded := report[l.TopicPartition]
		if !loaded { // the leader has not loaded the share-partition, so nothing is in flight, and the whole lag is ready
			p.Ready = max(l.Lag, 0)
		}
		total.Ready += p.Ready
		total.Unacknowledged += p.Unacknowledged
		total.Waiting += p.Waiting
		total.Accepted += p.Accepted
		total.Redelivered += p.Redelivered
		total.DeadLetters += p.DeadLetters
		total.Discarded += p.Discarded
	}
	return total
}
