package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// deleteShareGroupOffsets deletes a share group's start offsets and delivery states in some topics. The group must have no members.
func (h *shareGroupHandlers) deleteShareGroupOffsets(
	ctx context.Context, r *server.Request, req *kmsg.DeleteShareGroupOffsetsRequest, resp *kmsg.DeleteShareGroupOffsetsResponse,
) error {
	if !authorizeOne(r, acl.Delete, acl.Group, req.GroupID) {
		resp.ErrorCode, resp.ErrorMessage = h.codes.withDescription(kerr.GroupAuthorizationFailed)
		return nil
	}
	allowed := authorizeAll(r, acl.Read, acl.Topic, req.Topics, func(t *kmsg.DeleteShareGroupOffsetsRequestTopic) string { return t.Topic })
	view := h.view.Snapshot()
	var ids []protocol.TopicID // the topics that exist and that the client may read
	for i, t := range req.Topics {
		out := kmsg.DeleteShareGroupOffsetsResponseTopic{Topic: t.Topic}
		topic, err := shareTopic(view, t.Topic, allowed.Allows(i))
		out.ErrorCode, out.ErrorMessage = h.codes.withDescription(err)
		if err == nil {
			out.TopicID = topic.ID
			ids = append(ids, topic.ID)
		}
		resp.Topics = append(resp.Topics, out)
	}
	ctx, cancel := untilDraining(ctx, r)
	defer cancel()
	failed, err := h.groups.DeleteOffsets(ctx, req.GroupID, ids)
	resp.ErrorCode, resp.ErrorMessage = h.codes.withDescription(err)
	if err != nil {
		resp.Topics = nil // an error of the whole request comes without results for topics
	}
	for i := range resp.Topics {
		t := &resp.Topics[i]
		if err := failed[t.TopicID]; err != nil {
			t.ErrorCode, t.ErrorMessage = h.codes.withDescription(err)
			t.TopicID = protocol.TopicID{} // Kafka sends no id for a topic that has failed
		}
	}
	return nil
}
