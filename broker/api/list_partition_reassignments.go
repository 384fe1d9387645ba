package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// listPartitionReassignments lists the partitions that are moving. Only the controller knows them.
func (h *controllerHandlers) listPartitionReassignments(
	ctx context.Context, r *server.Request, req *kmsg.ListPartitionReassignmentsRequest, resp *kmsg.ListPartitionReassignmentsResponse,
) error {
	resp.ErrorMessage = stringPtr("") // Kafka sends an empty string here if there is no error
	if err := clusterError(r, acl.Describe); err != nil {
		resp.ErrorCode, resp.ErrorMessage = h.codes.withDescription(err)
		// The refusal repeats the requested partitions, without their replicas.
		for _, t := range req.Topics {
			out := kmsg.ListPartitionReassignmentsResponseTopic{Topic: t.Topic}
			for _, number := range t.Partitions {
				out.Partitions = append(out.Partitions, kmsg.ListPartitionReassignmentsResponseTopicPartition{Partition: number})
			}
			resp.Topics = append(resp.Topics, out)
		}
		return nil
	}
	var only []protocol.TopicPartition // nil means all partitions
	if req.Topics != nil {
		only = []protocol.TopicPartition{}
		for _, t := range req.Topics {
			for _, number := range t.Partitions {
				only = append(only, protocol.TopicPartition{Topic: t.Topic, Partition: number})
			}
		}
	}
	running, err := h.controller.Reassignments(ctx, only)
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = h.codes.withDescription(err)
		return nil
	}
	topicIndex := map[string]int{}
	for _, m := range running {
		t := protocol.TopicEntry(&resp.Topics, topicIndex, m.Topic, func() kmsg.ListPartitionReassignmentsResponseTopic {
			return kmsg.ListPartitionReassignmentsResponseTopic{Topic: m.Topic}
		})
		t.Partitions = append(t.Partitions, kmsg.ListPartitionReassignmentsResponseTopicPartition{
			Partition: m.Partition, Replicas: m.Replicas, AddingReplicas: m.Adding, RemovingReplicas: m.Removing,
		})
	}
	return nil
}
