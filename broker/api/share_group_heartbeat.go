package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/security/acl"
)

func (h *shareGroupHandlers) shareGroupHeartbeat(
	ctx context.Context, r *server.Request, req *kmsg.ShareGroupHeartbeatRequest, resp *kmsg.ShareGroupHeartbeatResponse,
) error {
	if !authorizeOne(r, acl.Read, acl.Group, req.GroupID) {
		resp.ErrorCode = kerr.GroupAuthorizationFailed.Code
		return nil
	}
	verdict := r.Authorize(acl.Describe, acl.Topic, req.SubscribedTopicNames...)
	if slices.Contains(verdict, false) {
		resp.ErrorCode = kerr.TopicAuthorizationFailed.Code
		return nil
	}
	q := &group.ShareHeartbeat{
		Group:      req.GroupID,
		MemberID:   req.MemberID,
		Epoch:      req.MemberEpoch,
		Rack:       req.RackID,
		Topics:     req.SubscribedTopicNames,
		ClientID:   r.Header.ClientID,
		ClientHost: "/" + acl.Host(r.ClientHost), // as Java prints an address, which is what Kafka reports
	}
	// If the broker begins to stop during the wait, resultIfStopping makes the client look for the new coordinator.
	resultIfStopping := group.ShareHeartbeatResult{Err: kerr.NotCoordinator}
	result, err := await(ctx, r, resultIfStopping, func(respond func(group.ShareHeartbeatResult)) { h.groups.Heartbeat(q, respond) })
	if err != nil {
		return err
	}
	resp.ErrorCode, resp.ErrorMessage = h.codes.withMessage(result.Err)
	if result.Err != nil {
		return nil
	}
	resp.MemberID = &req.MemberID
	resp.MemberEpoch = result.Epoch
	resp.HeartbeatIntervalMillis = int32(result.Interval.Milliseconds())
	if result.HasAssignment { // otherwise the member knows its assignment already
		resp.Assignment = &kmsg.ShareGroupHeartbeatResponseAssignment{}
		for _, t := range result.Assignment {
			entry := kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition{TopicID: t.ID, Partitions: t.Partitions}
			resp.Assignment.TopicPartitions = append(resp.Assignment.TopicPartitions, entry)
		}
	}
	return nil
}
