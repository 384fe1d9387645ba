package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
)

func (h *fromController) stopReplica(
	ctx context.Context, r *server.Request, req *kmsg.StopReplicaRequest, resp *kmsg.StopReplicaResponse,
) error {
	changes := stopChanges(r.Header.Version, req)
	partitionErrs, requestErr := h.applyStops(ctx, r, req, changes)
	resp.ErrorCode = h.codes.of(requestErr)
	h.stopRefusals.logErrors("StopReplica", func(i int) protocol.TopicPartition { return changes[i].Partition }, partitionErrs)
	// Every partition gets an entry. Without one, the controller assumes that the deletion is still
	// in progress.
	for i := range changes {
		p := kmsg.StopReplicaResponsePartition{
			Topic:     changes[i].Partition.Topic,
			Partition: changes[i].Partition.Partition,
		}
		if requestErr != nil {
			p.ErrorCode = resp.ErrorCode
		} else {
			p.ErrorCode = h.codes.of(partitionErrs[i])
		}
		resp.Partitions = append(resp.Partitions, p)
	}
	return nil
}

// applyStops returns one error or nil for each change, or a single error if the whole request is refused.
func (h *fromController) applyStops(
	ctx context.Context, r *server.Request, req *kmsg.StopReplicaRequest, changes []replica.StopChange,
) ([]error, error) {
	h.busy.Take()
	defer h.busy.Release()
	// admit refuses an outdated request, and a sender without the right ClusterAction.
	if err := h.admit(r, req.ControllerEpoch, req.BrokerEpoch); err != nil {
		return nil, err
	}
	return h.replicas.Roles.StopReplicas(ctx, req.ControllerEpoch, changes)
}

// stopChanges converts the partitions of a request, in any version's layout.
func stopChanges(version int16, req *kmsg.StopReplicaRequest) (changes []replica.StopChange) {
	add := func(topic string, partition, epoch int32, del bool) {
		tp := protocol.TopicPartition{Topic: topic, Partition: partition}
		changes = append(changes, replica.StopChange{Partition: tp, LeaderEpoch: epoch, Delete: del})
	}
	const noEpoch = -1
	for _, t := range req.Topics {
		switch {
		case version == 0:
			add(t.Topic, t.Partition, noEpoch, req.DeletePartitions)
		case version < 3:
			for _, p := range t.Partitions {
				add(t.Topic, p, noEpoch, req.DeletePartitions)
			}
		default:
			for _, p := range t.PartitionStates {
				add(t.Topic, p.Partition, p.LeaderEpoch, p.Delete)
			}
		}
	}
	return changes
}
