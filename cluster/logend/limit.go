package logend

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// limitTag is the tagged field of a partition in an OffsetForLeaderEpoch request that raises the replica's Log.Limit.
const limitTag = 10_000

// RaiseLimits tells a broker that offsets up to these limits may have been committed. The result is true for the partitions for which the
// broker has stored that, or never will: Kafka ignores the limits.
func RaiseLimits(
	ctx context.Context, s peer.Sender, to peer.Target, limits map[protocol.TopicPartition]int64,
) (map[protocol.TopicPartition]bool, error) {
	done := map[protocol.TopicPartition]bool{}
	for some := range slices.Chunk(slices.Collect(maps.Keys(limits)), chunk) {
		req := epochRequest(some)
		for _, t := range req.Topics {
			for i := range t.Partitions {
				limit := limits[protocol.TopicPartition{Topic: t.Topic, Partition: t.Partitions[i].Partition}]
				t.Partitions[i].UnknownTags.Set(limitTag, wire.AppendInt64(nil, limit))
			}
		}
		resp, err := s.Send(ctx, to, req)
		if err != nil {
			return nil, fmt.Errorf("tell broker %d where the gaps of its logs must end: %w", to.Broker, err)
		}
		for _, t := range resp.(*kmsg.OffsetForLeaderEpochResponse).Topics {
			for _, p := range t.Partitions {
				done[protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = p.ErrorCode != kerr.KafkaStorageError.Code
			}
		}
	}
	return done, nil
}

// LimitsIn returns the limits in a request of RaiseLimits. It returns nil for any other request.
func LimitsIn(req *kmsg.OffsetForLeaderEpochRequest) (limits map[protocol.TopicPartition]int64) {
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			p.UnknownTags.Each(func(tag uint32, field []byte) {
				const limitSize = 8
				if tag != limitTag || len(field) < limitSize {
					return
				}
				if limits == nil {
					limits = map[protocol.TopicPartition]int64{}
				}
				limits[protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = wire.Int64(field)
			})
		}
	}
	return limits
}
