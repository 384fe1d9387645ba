package api

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// joinGroup lets a member join a classic group. The response waits until the rebalance has collected all members.
func (h *groupHandlers) joinGroup(ctx context.Context, r *server.Request, req *kmsg.JoinGroupRequest, resp *kmsg.JoinGroupResponse) error {
	if !authorizeOne(r, acl.Read, acl.Group, req.Group) {
		resp.ErrorCode = kerr.GroupAuthorizationFailed.Code
		return nil
	}
	q := joinRequest(r, req)
	resultIfStopping := group.JoinResult{Err: kerr.NotCoordinator, MemberID: q.MemberID, Generation: group.NoGeneration}
	j, err := await(ctx, r, resultIfStopping, func(respond func(group.JoinResult)) { h.groups.Join(q, respond) })
	if err != nil {
		return err
	}
	resp.ErrorCode = h.codes.of(j.Err)
	resp.Generation = j.Generation
	resp.MemberID = j.MemberID
	resp.LeaderID = j.Leader
	resp.SkipAssignment = j.SkipAssignment
	if j.ProtocolType != "" {
		resp.ProtocolType = &j.ProtocolType
		resp.Protocol = &j.Protocol
	}
	// Only the group's leader gets the members, and its response can be large. r.Expect takes an estimate of the size, so that the
	// encoding allocates only once.
	size := smallBody
	resp.Members = make([]kmsg.JoinGroupResponseMember, len(j.Members))
	for i, m := range j.Members {
		resp.Members[i] = kmsg.JoinGroupResponseMember{MemberID: m.ID, InstanceID: m.InstanceID, ProtocolMetadata: m.Metadata}
		size += 2*len(m.ID) + len(m.Metadata) // counting the id twice leaves room for the member's other fields
	}
	if len(j.Members) > 0 {
		r.Expect(size)
	}
	return nil
}

func joinRequest(r *server.Request, req *kmsg.JoinGroupRequest) *group.JoinRequest {
	version := r.Header.Version
	q := &group.JoinRequest{
		Group:                     req.Group,
		MemberID:                  req.MemberID,
		InstanceID:                req.InstanceID,
		ClientID:                  r.Header.ClientID,
		ClientHost:                "/" + acl.Host(r.ClientHost), // as Java's InetAddress.toString writes it
		SessionTimeout:            time.Duration(req.SessionTimeoutMillis) * time.Millisecond,
		RebalanceTimeout:          time.Duration(req.RebalanceTimeoutMillis) * time.Millisecond,
		ProtocolType:              req.ProtocolType,
		Protocols:                 make([]group.Protocol, len(req.Protocols)),
		RequireKnownMemberID:      version >= 4,
		SupportSkippingAssignment: version >= 9,
	}
	q.Reason = text.OrEmpty(req.Reason)
	if version == 0 { // this version has no rebalance timeout
		q.RebalanceTimeout = q.SessionTimeout
	}
	for i, p := range req.Protocols {
		q.Protocols[i] = group.Protocol{Name: p.Name, Metadata: p.Metadata}
	}
	return q
}
