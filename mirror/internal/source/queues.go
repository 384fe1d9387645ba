package source

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
)

// StartOffset returns the start offset of a queue as an Offset. It is −1 until a worker has fetched from the partition.
func StartOffset(offset int64) Offset { return Offset{Offset: offset, LeaderEpoch: -1} }

// startOffsets returns a result for each queue.
func (c *Client) startOffsets(ctx context.Context, queues []string) map[string]GroupOffsets {
	all := map[string]GroupOffsets{}
	for some := range slices.Chunk(queues, groupsPerRequest) {
		req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
		for _, name := range some {
			req.Groups = append(req.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: name})
		}
		response, err := c.send(ctx, req)
		for _, name := range some {
			all[name] = GroupOffsets{Err: cmp.Or(err, errNoResult)}
		}
		if resp, _ := response.(*kmsg.DescribeShareGroupOffsetsResponse); resp != nil {
			for i := range resp.Groups {
				all[resp.Groups[i].GroupID] = startOffsetsOf(&resp.Groups[i])
			}
		}
	}
	return all
}

func startOffsetsOf(g *kmsg.DescribeShareGroupOffsetsResponseGroup) GroupOffsets {
	result := GroupOffsets{Offsets: map[protocol.TopicPartition]Offset{}, Err: ErrorForCode(g.ErrorCode)}
	for _, t := range g.Topics {
		for _, p := range t.Partitions {
			if result.Err = cmp.Or(result.Err, ErrorForCode(p.ErrorCode)); p.ErrorCode == 0 {
				result.Offsets[protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = StartOffset(p.StartOffset)
			}
		}
	}
	return result
}
