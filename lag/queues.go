package lag

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/configreport"
	"github.com/gracchus-mq/gracchus/protocol/sharestatus"
	"github.com/gracchus-mq/gracchus/share/state"
)

// QueueReporter reports on the share groups that this broker coordinates.
type QueueReporter struct {
	*Reporter
	States   *state.Client
	BrokerID int32
	// Status returns the reports of the partitions that this broker leads.
	Status func(group string) []sharestatus.Partition
}

// Queue is a share group with its lag.
type Queue struct {
	Group   string
	Workers int
	// Lags is sorted by partition. Committed is the start offset. Lag does not count the later records that
	// are done, and is Unknown before the group's first fetch.
	Lags []Lag
}

// Queues returns the share groups, sorted by name. If a broker does not respond before ctx ends, the lag of
// its partitions is Unknown.
func (r *QueueReporter) Queues(ctx context.Context) []Queue {
	groups := r.Groups.ShareGroups()
	if len(groups) == 0 {
		return nil
	}
	type result struct {
		queue, partition int
		state.Summary
		err error
	}
	total := 0
	for _, g := range groups {
		total += len(g.Partitions)
	}
	results := make(chan result, total) // late results must not block
	queues := make([]Queue, len(groups))
	ends := map[protocol.TopicPartition]int64{}
	asked := 0
	snapshot := r.View.Snapshot()
	for i, g := range groups {
		q := &queues[i]
		q.Group, q.Workers = g.ID, g.Members
		for _, key := range g.Partitions {
			topic, exists := snapshot.TopicByID(key.TopicID)
			if !exists {
				continue
			}
			tp, j := protocol.TopicPartition{Topic: topic.Name, Partition: key.Partition}, len(q.Lags)
			q.Lags = append(q.Lags, Lag{Group: g.ID, TopicPartition: tp, Committed: Unknown, End: Unknown, Lag: Unknown})
			ends[tp], asked = Unknown, asked+1
			r.States.ReadSummary(key, func(s state.Summary, err error) { results <- result{i, j, s, err} })
		}
	}
	r.FetchEnds(ctx, ends)
	for ; asked > 0 && (len(results) > 0 || ctx.Err() == nil); asked-- {
		select {
		case got := <-results:
			l := &queues[got.queue].Lags[got.partition]
			l.End = ends[l.TopicPartition]
			if got.err == nil && got.StartOffset >= 0 && l.End != Unknown {
				l.Committed, l.Lag = got.StartOffset, max(l.End-got.StartOffset-int64(max(got.Complete, 0)), 0)
			}
		case <-ctx.Done():
			asked++ // those that are there still count
		}
	}
	for _, q := range queues {
		slices.SortFunc(q.Lags, func(a, b Lag) int { return a.TopicPartition.Compare(b.TopicPartition) })
	}
	return queues
}

// Totals returns the sums of the leaders' reports for each share group. A group is nil if one of its leaders
// has not reported before ctx ends. With ACLs, other leaders report only if the brokers' user has
// DESCRIBE_CONFIGS on the group.
func (r *QueueReporter) Totals(ctx context.Context) map[string]*sharestatus.Partition {
	queues := r.Queues(ctx)
	if len(queues) == 0 {
		return nil
	}
	snapshot := r.View.Snapshot()
	leaderOf := func(l Lag) int32 {
		if p, known := snapshot.Partition(l.TopicPartition); known {
			return p.Leader
		}
		return -1
	}
	led := map[int32][]string{}
	for _, q := range queues {
		for _, l := range q.Lags {
			if leader := leaderOf(l); leader >= 0 {
				led[leader] = slices.Compact(append(led[leader], q.Group))
			}
		}
	}
	reports := r.reports(ctx, led)
	totals := make(map[string]*sharestatus.Partition, len(queues))
	for _, q := range queues {
		total := &sharestatus.Partition{}
		for _, l := range q.Lags {
			own, reported := reports[leaderGroup{leaderOf(l), q.Group}]
			if !reported {
				total = nil
				break
			}
			p, loaded := own[l.TopicPartition]
			if !loaded {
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
		totals[q.Group] = total
	}
	return totals
}

// leaderGroup identifies the report of one leader on one group.
type leaderGroup struct {
	leader int32
	group  string
}

// reports asks the leaders about their groups. It leaves out the reports that it does not get, and changes led.
func (r *QueueReporter) reports(ctx context.Context, led map[int32][]string) map[leaderGroup]map[protocol.TopicPartition]sharestatus.Partition {
	found := map[leaderGroup]map[protocol.TopicPartition]sharestatus.Partition{}
	add := func(key leaderGroup, partitions []sharestatus.Partition) {
		found[key] = make(map[protocol.TopicPartition]sharestatus.Partition, len(partitions))
		for _, p := range partitions {
			found[key][protocol.TopicPartition{Topic: p.Topic, Partition: p.Partition}] = p
		}
	}
	for _, group := range led[r.BrokerID] {
		add(leaderGroup{r.BrokerID, group}, r.Status(group))
	}
	delete(led, r.BrokerID)
	to := func(leader int32) configreport.Send {
		return func(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
			return r.Peers.Send(ctx, peer.Target{Broker: leader, Purpose: peer.ForReports}, req)
		}
	}
	for leader, results := range configreport.AskBrokers[[]sharestatus.Partition](ctx, to, kmsg.ConfigResourceTypeGroupConfig, sharestatus.ConfigName, led) {
		for group, got := range results {
			if got.Err == nil {
				add(leaderGroup{leader, group}, got.Report)
			}
		}
	}
	return found
}
