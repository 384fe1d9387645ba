package admin

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// leadersTimeout limits the wait for the leaders' reports on their logs. Without the reports, the counts of unread and lost records are
// only less exact.
const leadersTimeout = 3 * time.Second

// TopicGaps has the gaps of logs (record.Gap), by topic and partition.
type TopicGaps map[string]map[int32]record.Gaps

func listGaps(ctx context.Context, client *kgo.Client, topics map[string]bool) TopicGaps {
	return partitionReports[record.Gaps](ctx, client, replicastatus.GapsName, topics)
}

// partitionReports asks the leaders of topics for a report that has a T for each partition. The result is by topic and partition. It ignores
// errors, because Kafka has no such reports.
func partitionReports[T any](ctx context.Context, client *kgo.Client, name string, topics map[string]bool) map[string]map[int32]T {
	if len(topics) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, leadersTimeout)
	defer cancel()
	topicsByLeader := leadersOfTopics(ctx, client, slices.Collect(maps.Keys(topics)))
	senderTo := func(broker int32) report.Send { return client.Broker(int(broker)).Request }
	reports := report.AskBrokers[map[int32]T](ctx, senderTo, kmsg.ConfigResourceTypeTopic, name, topicsByLeader)
	values := map[string]map[int32]T{}
	for _, ofLeader := range reports {
		for topic, result := range ofLeader {
			if values[topic] == nil {
				values[topic] = map[int32]T{}
			}
			maps.Copy(values[topic], result.Report)
		}
	}
	return values
}

// Gaps returns the gaps of the logs, as far as their leaders report them in time. It sends no request for logs with fewer than
// AskForGapsAt offsets, so small gaps can be missed.
func (l Logs) Gaps(ctx context.Context, client *kgo.Client) TopicGaps {
	long := map[string]bool{}
	l.Ends.Each(func(end kadm.ListedOffset) {
		if end.Offset-l.Start(end.Topic, end.Partition) >= replicastatus.AskForGapsAt {
			long[end.Topic] = true
		}
	})
	return listGaps(ctx, client, long)
}

// AllGaps is Gaps for logs of any length.
func (l Logs) AllGaps(ctx context.Context, client *kgo.Client) TopicGaps {
	topics := map[string]bool{}
	for topic := range l.Ends {
		topics[topic] = true
	}
	return listGaps(ctx, client, topics)
}

// leaveOutGaps takes the gaps of the logs out of the lags. To save requests, it asks only about topics with a large lag.
func leaveOutGaps(ctx context.Context, client *kgo.Client, lags []GroupLag) {
	lagging := map[string]bool{}
	for _, g := range lags {
		for _, p := range g.Partitions {
			if p.Lag() >= replicastatus.AskForGapsAt {
				lagging[p.Topic] = true
			}
		}
	}
	gaps := listGaps(ctx, client, lagging)
	for _, g := range lags {
		for i, p := range g.Partitions {
			g.Partitions[i].inGaps = gaps[p.Topic][p.Partition].Count(p.Committed, p.End)
		}
	}
}

// leadersOfTopics lists for each broker those topics of which it leads a partition. It is empty after an error.
func leadersOfTopics(ctx context.Context, client *kgo.Client, topics []string) map[int32][]string {
	req := kmsg.NewPtrMetadataRequest()
	for _, topic := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil
	}
	byLeader := map[int32][]string{}
	for _, t := range resp.Topics {
		isListed := map[int32]bool{}
		for _, p := range t.Partitions {
			if p.Leader >= 0 && !isListed[p.Leader] {
				isListed[p.Leader] = true
				byLeader[p.Leader] = append(byLeader[p.Leader], text.OrEmpty(t.Topic))
			}
		}
	}
	return byLeader
}
