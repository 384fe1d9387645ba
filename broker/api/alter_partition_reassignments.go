package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster/controller"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// Only the controller serves AlterPartitionReassignments.
func (h *controllerHandlers) alterPartitionReassignments(
	ctx context.Context, r *server.Request, req *kmsg.AlterPartitionAssignmentsRequest, resp *kmsg.AlterPartitionAssignmentsResponse,
) error {
	resp.ErrorMessage = stringPtr("")                  // Kafka sends an empty string here if there is no error
	if err := clusterError(r, acl.Alter); err != nil { // each partition repeats the error
		resp.ErrorCode, resp.ErrorMessage = h.codes.withDescription(err)
		for _, t := range req.Topics {
			out := kmsg.AlterPartitionAssignmentsResponseTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				out.Partitions = append(out.Partitions, kmsg.AlterPartitionAssignmentsResponseTopicPartition{
					Partition: p.Partition, ErrorCode: resp.ErrorCode, ErrorMessage: resp.ErrorMessage,
				})
			}
			resp.Topics = append(resp.Topics, out)
		}
		return nil
	}
	// Version 0 lacks this field, and always allows the change.
	resp.AllowReplicationFactorChange = r.Header.Version == 0 || req.AllowReplicationFactorChange
	keepFactor := !resp.AllowReplicationFactorChange
	requests := reassignments(req.Topics, keepFactor)
	errs, err := h.controller.Reassign(ctx, requests) // errs has an element for each partition
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = h.codes.withDescription(err)
		return nil
	}
	topics := map[string]int{}
	for i, request := range requests {
		t := protocol.TopicEntry(&resp.Topics, topics, request.Topic, func() kmsg.AlterPartitionAssignmentsResponseTopic {
			return kmsg.AlterPartitionAssignmentsResponseTopic{Topic: request.Topic}
		})
		p := kmsg.AlterPartitionAssignmentsResponseTopicPartition{Partition: request.Partition}
		p.ErrorCode, p.ErrorMessage = h.codes.withMessage(errs[i])
		t.Partitions = append(t.Partitions, p)
	}
	return nil
}

// reassignments returns one reassignment for each partition. keepFactor forbids changing the replication factor. If a
// partition occurs twice, the last request counts, as in Kafka.
func reassignments(topics []kmsg.AlterPartitionAssignmentsRequestTopic, keepFactor bool) []controller.Reassignment {
	var requests []controller.Reassignment
	at := map[protocol.TopicPartition]int{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			r := controller.Reassignment{
				TopicPartition: protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition},
				Replicas:       p.Replicas,
				KeepFactor:     keepFactor,
			}
			if i, twice := at[r.TopicPartition]; twice {
				requests[i] = r
				continue
			}
			at[r.TopicPartition] = len(requests)
			requests = append(requests, r)
		}
	}
	return requests
}
