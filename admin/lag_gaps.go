package admin

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/configreport"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/replicastatus"
)

// gapsTimeout limits the wait for the gaps of logs. Without them, a lag is only too high.
const gapsTimeout = 3 * time.Second

// leaveOutGaps takes the gaps of the logs (record.Gap) out of the large lags. It ignores errors, because Kafka reports no gaps.
func leaveOutGaps(ctx context.Context, client *kgo.Client, lags []GroupLag) {
	lagging := map[string][]*PartitionLag{} // by topic
	for _, g := range lags {
		for i := range g.Partitions {
			if p := &g.Partitions[i]; p.Lag() >= replicastatus.AskForGapsAt {
				lagging[p.Topic] = append(lagging[p.Topic], p)
			}
		}
	}
	if len(lagging) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, gapsTimeout)
	defer cancel()
	topicsByLeader := leadersOfTopics(ctx, client, slices.Collect(maps.Keys(lagging)))
	senderTo := func(broker int32) configreport.Send { return client.Broker(int(broker)).Request }
	reports := configreport.AskBrokers[map[int32]record.Gaps](
		ctx, senderTo, kmsg.ConfigResourceTypeTopic, replicastatus.GapsName, topicsByLeader)
	for _, ofLeader := range reports {
		for topic, result := range ofLeader {
			for _, p := range lagging[topic] {
				p.inGaps = max(p.inGaps, result.Report[p.Partition].Count(p.Committed, p.End))
			}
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
