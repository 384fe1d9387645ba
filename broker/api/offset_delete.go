package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
)

func (h *groupHandlers) offsetDelete(
	_ context.Context, r *server.Request, req *kmsg.OffsetDeleteRequest, resp *kmsg.OffsetDeleteResponse,
) error {
	if !authorizeOne(r, acl.Delete, acl.Group, req.Group) {
		resp.ErrorCode = kerr.GroupAuthorizationFailed.Code
		return nil
	}
	allowed := authorizeAll(r, acl.Read, acl.Topic, req.Topics, func(t *kmsg.OffsetDeleteRequestTopic) string { return t.Topic })
	metadata := h.view.Snapshot()
	// Only the partitions that exist and that the client may read go to the coordinator. It sets the Err of each one.
	var list []group.OffsetDeletion
	for i, t := range req.Topics {
		if !allowed.Allows(i) {
			continue
		}
		for _, p := range t.Partitions {
			tp := protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}
			if _, exists := metadata.Partition(tp); exists {
				list = append(list, group.OffsetDeletion{TopicPartition: tp})
			}
		}
	}
	if err := h.groups.DeleteOffsets(req.Group, list); err != nil {
		resp.ErrorCode = h.codes.of(err)
		return nil
	}
	// Go through the request again. list has the same order, so each partition is either the next entry of list, or was left out.
	for i, t := range req.Topics {
		out := kmsg.OffsetDeleteResponseTopic{Topic: t.Topic}
		for _, q := range t.Partitions {
			p := kmsg.OffsetDeleteResponseTopicPartition{Partition: q.Partition, ErrorCode: kerr.UnknownTopicOrPartition.Code}
			if !allowed.Allows(i) {
				p.ErrorCode = kerr.TopicAuthorizationFailed.Code
			}
			tp := protocol.TopicPartition{Topic: t.Topic, Partition: q.Partition}
			if len(list) > 0 && list[0].TopicPartition == tp {
				p.ErrorCode = h.codes.of(list[0].Err)
				list = list[1:]
			}
			out.Partitions = append(out.Partitions, p)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return nil
}
