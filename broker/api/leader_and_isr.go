package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
)

// recoveringLeader is the leader recovery state after an unclean election (KIP-704).
const recoveringLeader = 1

func (h *fromController) leaderAndISR(
	ctx context.Context, r *server.Request, req *kmsg.LeaderAndISRRequest, resp *kmsg.LeaderAndISRResponse,
) error {
	changes := roleChanges(r.Header.Version, req)
	// Free the decoded states now. They are larger than their copy in changes, and would otherwise stay in memory during applyRoles.
	// For the first request after a start, that takes seconds.
	req.PartitionStates = nil
	req.TopicStates = nil
	partitionErrs, requestErr := h.applyRoles(ctx, r, req, changes)
	if requestErr == nil {
		// Each registration gives this broker a new broker epoch. When the stored one has reached it, the broker's roles are up to
		// date.
		h.received.Roles.Store(req.BrokerEpoch)
	}
	resp.ErrorCode = h.codes.of(requestErr)
	h.roleRefusals.logErrors("LeaderAndIsr", func(i int) protocol.TopicPartition { return changes[i].Partition }, partitionErrs)
	for i := range changes {
		code := resp.ErrorCode // if the whole request is refused, each partition repeats that error
		if requestErr == nil {
			code = h.codes.of(partitionErrs[i])
		}
		addRoleOutcome(resp, r.Header.Version, &changes[i], code)
	}
	return nil
}

// applyRoles returns one error or nil for each change, or a single error if the whole request is refused.
func (h *fromController) applyRoles(
	ctx context.Context, r *server.Request, req *kmsg.LeaderAndISRRequest, changes []replica.RoleChange,
) ([]error, error) {
	h.busy.Take()
	defer h.busy.Release()
	// admit refuses an outdated request, and a sender without the right ClusterAction.
	if err := h.admit(r, req.ControllerEpoch, req.BrokerEpoch); err != nil {
		return nil, err
	}
	return h.replicas.Roles.Apply(ctx, req.ControllerEpoch, changes)
}

// roleChanges converts the partitions of a request, in any version's layout.
func roleChanges(version int16, req *kmsg.LeaderAndISRRequest) []replica.RoleChange {
	n := len(req.PartitionStates)
	for i := range req.TopicStates {
		n += len(req.TopicStates[i].PartitionStates)
	}
	changes := make([]replica.RoleChange, 0, n)
	add := func(topic string, id protocol.TopicID, p *kmsg.LeaderAndISRRequestTopicPartition) {
		tagged := logend.ReadRoleTags(&p.UnknownTags) // a Gracchus controller adds facts about the elections in tagged fields
		changes = append(changes, replica.RoleChange{
			Partition:       protocol.TopicPartition{Topic: topic, Partition: p.Partition},
			TopicID:         id,
			Leader:          p.Leader,
			LeaderEpoch:     p.LeaderEpoch,
			PartitionEpoch:  p.ZKVersion,
			ControllerEpoch: p.ControllerEpoch,
			Replicas:        p.Replicas,
			ISR:             p.ISR,
			Reassigned:      len(p.AddingReplicas)+len(p.RemovingReplicas) > 0,
			Adding:          p.AddingReplicas,
			IsNew:           version >= 1 && p.IsNew,
			Recovering:      version >= 6 && p.LeaderRecoveryState == recoveringLeader,
			Recovery:        tagged.Recovery,
			EarlierUnclean:  tagged.EarlierUnclean,
			Departures:      tagged.Departures,
		})
	}
	for i := range req.PartitionStates { // before version 2
		add(req.PartitionStates[i].Topic, protocol.TopicID{}, &req.PartitionStates[i])
	}
	for i := range req.TopicStates { // since version 2
		t := &req.TopicStates[i]
		for j := range t.PartitionStates {
			add(t.Topic, t.TopicID, &t.PartitionStates[j])
		}
	}
	return changes
}

// addRoleOutcome adds a partition to the response, in the version's layout.
func addRoleOutcome(resp *kmsg.LeaderAndISRResponse, version int16, c *replica.RoleChange, code int16) {
	p := kmsg.LeaderAndISRResponseTopicPartition{Topic: c.Partition.Topic, Partition: c.Partition.Partition, ErrorCode: code}
	if version < 5 {
		resp.Partitions = append(resp.Partitions, p)
		return
	}
	// The partitions of a topic come one after the other, so only the last topic of the response can be the right one.
	if n := len(resp.Topics); n == 0 || resp.Topics[n-1].TopicID != c.TopicID {
		resp.Topics = append(resp.Topics, kmsg.LeaderAndISRResponseTopic{TopicID: c.TopicID})
	}
	t := &resp.Topics[len(resp.Topics)-1]
	t.Partitions = append(t.Partitions, p)
}
