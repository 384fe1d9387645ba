package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// consumerGroupHeartbeat is the only request of a member with the consumer protocol (KIP-848). With it the
// member joins, leaves, says what it owns, and learns its assignment.
func (h *groupHandlers) consumerGroupHeartbeat(
	ctx context.Context, r *server.Request, req *kmsg.ConsumerGroupHeartbeatRequest, resp *kmsg.ConsumerGroupHeartbeatResponse,
) error {
	switch {
	case !h.groups.ServesConsumerGroups():
		resp.ErrorCode = kerr.UnsupportedVersion.Code
	case !authorizeOne(r, acl.Read, acl.Group, req.Group):
		resp.ErrorCode = kerr.GroupAuthorizationFailed.Code
	case r.Authorize(acl.Describe, acl.Topic, req.SubscribedTopicNames...) != nil: // nil means that all topics are allowed
		resp.ErrorCode = kerr.TopicAuthorizationFailed.Code
	}
	if resp.ErrorCode != 0 {
		return nil
	}
	q := consumerHeartbeatRequest(r, req)
	resultIfStopping := group.ConsumerHeartbeatResult{Err: kerr.NotCoordinator}
	result, err := await(ctx, r, resultIfStopping, func(respond func(group.ConsumerHeartbeatResult)) {
		h.groups.ConsumerHeartbeat(q, respond)
	})
	if err != nil {
		return err
	}
	if result.Err != nil {
		resp.ErrorCode, resp.ErrorMessage = h.codes.withMessage(result.Err)
		return nil
	}
	resp.MemberID = stringPtr(result.MemberID)
	resp.MemberEpoch = result.Epoch
	resp.HeartbeatIntervalMillis = int32(result.Interval.Milliseconds())
	if result.Assignment != nil { // with nil, the member keeps the assignment that it has
		type assignedTopic = kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic
		assigned := make([]assignedTopic, 0, len(result.Assignment))
		for _, t := range result.Assignment {
			assigned = append(assigned, assignedTopic{TopicID: t.ID, Partitions: t.Partitions})
		}
		resp.Assignment = &kmsg.ConsumerGroupHeartbeatResponseAssignment{Topics: assigned}
	}
	return nil
}

func consumerHeartbeatRequest(r *server.Request, req *kmsg.ConsumerGroupHeartbeatRequest) *group.ConsumerHeartbeatRequest {
	q := &group.ConsumerHeartbeatRequest{
		Group:              req.Group,
		MemberID:           req.MemberID,
		Epoch:              req.MemberEpoch,
		InstanceID:         req.InstanceID,
		Rack:               req.RackID,
		RebalanceTimeoutMS: req.RebalanceTimeoutMillis,
		Topics:             req.SubscribedTopicNames,
		Pattern:            req.SubscribedTopicRegex,
		Assignor:           req.ServerAssignor,
		Version:            r.Header.Version,
		Connection:         r.Connection(),
		ClientID:           r.Header.ClientID,
		ClientHost:         "/" + acl.Host(r.ClientHost), // Kafka shows hosts as Java prints them, such as /10.0.0.1
		Subject:            acl.Unrestricted,
	}
	// If ACLs apply to the sender, the coordinator needs its rights: a pattern matches only topics that it is allowed to describe.
	if r.Restricted() {
		q.Subject = r.Subject()
	}
	if req.Topics != nil { // nil means "as in the last heartbeat", unlike an empty list
		q.Owned = make([]group.TopicPartitions, len(req.Topics))
		for i, t := range req.Topics {
			q.Owned[i] = group.TopicPartitions{ID: t.TopicID, Partitions: t.Partitions}
		}
	}
	return q
}
