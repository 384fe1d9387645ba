package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/security/acl"
)

func (h *groupHandlers) heartbeat(_ context.Context, r *server.Request, req *kmsg.HeartbeatRequest, resp *kmsg.HeartbeatResponse) error {
	if !authorizeOne(r, acl.Read, acl.Group, req.Group) {
		resp.ErrorCode = kerr.GroupAuthorizationFailed.Code
		return nil
	}
	err := h.groups.Heartbeat(&group.HeartbeatRequest{
		Group: req.Group, MemberID: req.MemberID, InstanceID: req.InstanceID, Generation: req.Generation,
	})
	resp.ErrorCode = h.codes.of(err)
	return nil
}
