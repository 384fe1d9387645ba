package admin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
)

// EligibleLeaders asks for the eligible leader replicas of topics. If a request fails, as it does with older brokers, it returns
// what it has so far.
func EligibleLeaders(ctx context.Context, from kmsg.Requestor, topics []string) map[protocol.TopicPartition][]int32 {
	ctx, cancel := WarningContext(ctx)
	defer cancel()
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	for _, name := range topics {
		req.Topics = append(req.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: name})
	}
	eligible := map[protocol.TopicPartition][]int32{}
	for {
		resp, err := req.RequestWith(ctx, from)
		if err != nil {
			return eligible
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				eligible[protocol.TopicPartition{Topic: text.OrEmpty(t.Topic), Partition: p.Partition}] = p.EligibleLeaderReplicas
			}
		}
		if resp.NextCursor == nil {
			return eligible
		}
		req.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: resp.NextCursor.Topic, Partition: resp.NextCursor.Partition}
	}
}
