package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Version 0 of OffsetCommit and OffsetFetch stores offsets in ZooKeeper. As in Kafka, the group coordinator is not
// involved, and any broker responds. The metadata string of an offset is checked, but not stored.

// commitToZooKeeper writes the offsets of existing partitions, and sets the Err of each.
func (h *groupHandlers) commitToZooKeeper(ctx context.Context, c *group.Commit) {
	list := make([]zkmeta.ConsumerOffset, 0, len(c.Offsets))
	for i := range c.Offsets {
		o := &c.Offsets[i]
		o.Err = h.groups.CheckMetadata(o.Metadata)
		if o.Err == nil {
			list = append(list, zkmeta.ConsumerOffset{TopicPartition: o.TopicPartition(), Offset: o.Offset})
		}
	}
	h.zookeeper.SetConsumerOffsets(ctx, c.Group, list)
	// Copy the results back. list has one element for each offset that passed the check, in the same order.
	for i := range c.Offsets {
		if o := &c.Offsets[i]; o.Err == nil {
			o.Err = zookeeperError(list[0].Err)
			list = list[1:]
		}
	}
}

// fetchFromZooKeeper returns the response for one group. A partition without a committed offset gets
// UNKNOWN_TOPIC_OR_PARTITION.
func (h *groupHandlers) fetchFromZooKeeper(ctx context.Context, q *kmsg.OffsetFetchRequestGroup) kmsg.OffsetFetchResponseGroup {
	s := h.view.Snapshot()
	var list []zkmeta.ConsumerOffset // of existing topics
	for _, tp := range partitionsOf(q) {
		if _, known := s.Topic(tp.Topic); known {
			list = append(list, zkmeta.ConsumerOffset{TopicPartition: tp})
		}
	}
	h.zookeeper.ConsumerOffsets(ctx, q.Group, list)
	// Build a response with a blank entry for each requested partition, in the order of the request. Then fill in the entries of
	// existing topics. list has their results in the same order, so each entry takes the first element off list.
	const requireStable = false
	blank := make([]group.CommittedOffset, len(partitionsOf(q)))
	out := kmsg.OffsetFetchResponseGroup{Topics: namedOffsets(q, blank, requireStable)}
	for i := range out.Topics {
		_, known := s.Topic(out.Topics[i].Topic)
		for j := range out.Topics[i].Partitions {
			p := &out.Topics[i].Partitions[j]
			p.Offset = -1
			p.ErrorCode = kerr.UnknownTopicOrPartition.Code
			if !known {
				continue
			}
			if o := &list[0]; o.Err != nil {
				p.ErrorCode = h.codes.of(zookeeperError(o.Err))
			} else if o.Exists {
				p.Offset = o.Offset
				p.ErrorCode = 0
			}
			list = list[1:]
		}
	}
	return out
}

// zookeeperError converts any error of ZooKeeper to the one that Kafka sends. The most common
// reason is a group id that cannot be part of a path.
func zookeeperError(err error) error {
	if err != nil {
		err = fmt.Errorf("%w: %w", err, kerr.UnknownServerError)
	}
	return err
}
