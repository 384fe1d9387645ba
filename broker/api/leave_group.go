package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/security/acl"
)

func (h *groupHandlers) leaveGroup(_ context.Context, r *server.Request, req *kmsg.LeaveGroupRequest, resp *kmsg.LeaveGroupResponse) error {
	if !authorizeOne(r, acl.Read, acl.Group, req.Group) {
		resp.ErrorCode = kerr.GroupAuthorizationFailed.Code
		return nil
	}
	batched := r.Header.Version >= 3
	leaving := []group.LeavingMember{{MemberID: req.MemberID}}
	if batched {
		leaving = make([]group.LeavingMember, len(req.Members))
		for i, m := range req.Members {
			leaving[i] = group.LeavingMember{MemberID: m.MemberID, InstanceID: m.InstanceID}
			leaving[i].Reason = text.OrEmpty(m.Reason)
		}
	}
	err := h.groups.Leave(req.Group, leaving) // also sets Err of each member in leaving
	switch {
	case err != nil:
		resp.ErrorCode = h.codes.of(err)
	case !batched:
		resp.ErrorCode = h.codes.of(leaving[0].Err)
	default:
		resp.Members = make([]kmsg.LeaveGroupResponseMember, len(leaving))
		for i, l := range leaving {
			resp.Members[i] = kmsg.LeaveGroupResponseMember{
				MemberID:   l.MemberID,
				InstanceID: l.InstanceID,
				ErrorCode:  h.codes.of(l.Err),
			}
		}
	}
	return nil
}
