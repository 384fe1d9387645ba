package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/share/state"
)

// alterShareGroupOffsets sets the start offsets of a share group without members. The delivery states
// of those partitions are forgotten.
func (h *shareGroupHandlers) alterShareGroupOffsets(
	ctx context.Context, r *server.Request, req *kmsg.AlterShareGroupOffsetsRequest, resp *kmsg.AlterShareGroupOffsetsResponse,
) error {
	if !authorizeOne(r, acl.Read, acl.Group, req.GroupID) {
		resp.ErrorCode, resp.ErrorMessage = h.codes.withDescription(kerr.GroupAuthorizationFailed)
		return nil
	}
	view := h.view.Snapshot()
	named := 0
	for _, t := range req.Topics {
		named += len(t.Partitions)
	}
	if err := checkNamedPartitions(view, named); err != nil { // the request names far more partitions than the cluster has
		resp.ErrorCode, resp.ErrorMessage = h.codes.withDescription(err)
		return nil
	}
	allowed := authorizeAll(r, acl.Read, acl.Topic, req.Topics, func(t *kmsg.AlterShareGroupOffsetsRequestTopic) string { return t.Topic })
	// First build the whole response, with an error for each partition that fails a check. The other partitions are collected in
	// offsets. AlterOffsets then changes them all, and sets the Err of each. At the end, these errors are copied into the response.
	var offsets []group.ShareOffset
	var results []*kmsg.AlterShareGroupOffsetsResponseTopicPartition // results[i] is the place in the response for offsets[i]
	for i, t := range req.Topics {
		out := kmsg.AlterShareGroupOffsetsResponseTopic{Topic: t.Topic}
		out.Partitions = make([]kmsg.AlterShareGroupOffsetsResponseTopicPartition, len(t.Partitions))
		topic, topicErr := shareTopic(view, t.Topic, allowed.Allows(i))
		if topicErr == nil {
			out.TopicID = topic.ID
		}
		for j, p := range t.Partitions {
			result := &out.Partitions[j]
			err := topicErr
			if err == nil {
				err = checkStartOffset(topic, p)
			}
			result.Partition = p.Partition
			result.ErrorCode, result.ErrorMessage = h.codes.withDescription(err)
			if err == nil {
				offsets = append(offsets, group.ShareOffset{
					Topic:     t.Topic,
					TopicID:   topic.ID,
					Partition: p.Partition,
					Offset:    p.StartOffset,
				})
				results = append(results, result)
			}
		}
		resp.Topics = append(resp.Topics, out)
	}
	ctx, cancel := untilDraining(ctx, r)
	defer cancel()
	if err := h.groups.AlterOffsets(ctx, req.GroupID, offsets); err != nil {
		resp.ErrorCode, resp.ErrorMessage = h.codes.withDescription(err)
		resp.Topics = nil
		return nil
	}
	for i, result := range results {
		result.ErrorCode, result.ErrorMessage = h.codes.withDescription(offsets[i].Err)
	}
	return nil
}

// shareTopic finds a topic whose offsets an operator wants to change.
func shareTopic(view *cluster.Snapshot, name string, allowed bool) (*cluster.Topic, error) {
	if !allowed {
		return nil, kerr.TopicAuthorizationFailed
	}
	topic, exists := view.Topic(name)
	if !exists || topic.ID.IsZero() { // the offsets of share groups are stored by topic id
		return nil, kerr.UnknownTopicOrPartition
	}
	return topic, nil
}

func checkStartOffset(topic *cluster.Topic, p kmsg.AlterShareGroupOffsetsRequestTopicPartition) error {
	if _, exists := topic.Partition(p.Partition); !exists {
		return kerr.UnknownTopicOrPartition
	}
	if p.StartOffset < state.NoOffset { // NoOffset is −1
		return invalidRequest("The start offset is %d. It must not be negative, "+
			"except that -1 applies share.auto.offset.reset.", p.StartOffset)
	}
	return nil
}
