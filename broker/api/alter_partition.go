package api

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster/controller"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// alterPartitionElements returns how many array elements (topics, partitions and replicas) the decoder accepts in an
// AlterPartition request. body is the request's size in bytes. The elements need a limit, because each takes much memory when it is
// decoded, and a broker's request can have 100 MiB. The usual limit, baseElementLimit, is too low here: when a broker fails, a leader
// may change all its partitions in one request. So the limit is raised by enough to name every replica in the cluster once.
func (h *controllerHandlers) alterPartitionElements(body int) int {
	if body <= baseElementLimit { // each element takes at least a byte, so this request cannot exceed the usual limit
		return baseElementLimit
	}
	s := h.view.Snapshot()
	n := baseElementLimit + s.TopicCount() + s.PartitionCount()
	for _, replicas := range s.ReplicaCounts() {
		n += replicas
	}
	return n
}

// alterPartition changes in-sync replicas. Leaders ask the controller for it (KIP-497).
func (h *controllerHandlers) alterPartition(
	ctx context.Context, r *server.Request, req *kmsg.AlterPartitionRequest, resp *kmsg.AlterPartitionResponse,
) error {
	err := clusterError(r, acl.ClusterAction)
	var results []controller.ISRResult
	if err == nil {
		results, err = h.controller.AlterPartition(ctx, req.BrokerID, req.BrokerEpoch, isrChanges(req))
	}
	if err != nil {
		resp.ErrorCode = h.codes.of(err)
		return nil
	}
	for i := range req.Topics {
		in := &req.Topics[i]
		out := kmsg.AlterPartitionResponseTopic{Topic: in.Topic, TopidID: in.TopicID}
		// results has an element for each partition, in the order of the request. Each pass takes the first one.
		for j := range in.Partitions {
			out.Partitions = append(out.Partitions, h.isrResult(r.Header.Version, in.Partitions[j].Partition, &results[0]))
			results = results[1:]
		}
		resp.Topics = append(resp.Topics, out)
	}
	return nil
}

// isrChanges returns the changes of a request by partition. Requests have topic names before version 2, and topic ids from
// then on. Since version 3, they also have the epochs of the brokers.
func isrChanges(req *kmsg.AlterPartitionRequest) []controller.ISRChange {
	var changes []controller.ISRChange
	for i := range req.Topics {
		t := &req.Topics[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			c := controller.ISRChange{
				Topic:          t.Topic,
				TopicID:        protocol.TopicID(t.TopicID),
				Partition:      p.Partition,
				LeaderEpoch:    p.LeaderEpoch,
				PartitionEpoch: p.PartitionEpoch,
				ISR:            p.NewISR,
				Recovering:     p.LeaderRecoveryState != 0,
			}
			for _, member := range p.NewEpochISR { // replaces NewISR from version 3 on
				c.ISR = append(c.ISR, member.BrokerID)
				c.BrokerEpochs = append(c.BrokerEpochs, member.BrokerEpoch)
			}
			changes = append(changes, c)
		}
	}
	return changes
}

// isrResult returns the response for one partition: its error, or else its new state.
func (h *controllerHandlers) isrResult(
	version int16, partition int32, result *controller.ISRResult,
) kmsg.AlterPartitionResponseTopicPartition {
	out := kmsg.AlterPartitionResponseTopicPartition{Partition: partition}
	switch {
	case version < 2 && errors.Is(result.Err, kerr.IneligibleReplica): // older versions do not know this error
		out.ErrorCode = kerr.OperationNotAttempted.Code
	case result.Err != nil:
		out.ErrorCode = h.codes.of(result.Err)
	default:
		s := &result.State
		out.LeaderID = s.Leader
		out.LeaderEpoch = s.LeaderEpoch
		out.ISR = s.ISR
		out.PartitionEpoch = result.PartitionEpoch
		if s.Recovering {
			out.LeaderRecoveryState = 1
		}
	}
	return out
}
