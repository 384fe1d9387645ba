package api

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/security/acl"
)

func (h *groupHandlers) deleteGroups(
	ctx context.Context, r *server.Request, req *kmsg.DeleteGroupsRequest, resp *kmsg.DeleteGroupsResponse,
) error {
	seen := make(map[string]bool, len(req.Groups))
	allowed := r.Authorize(acl.Delete, acl.Group, req.Groups...)
	for i, name := range req.Groups {
		if seen[name] {
			continue // a repeated group is deleted once, and is in the response once
		}
		seen[name] = true
		err := error(kerr.GroupAuthorizationFailed)
		if allowed.Allows(i) {
			err = h.groups.DeleteGroup(name)
		}
		if errors.Is(err, group.ErrShareGroup) { // DeleteGroup refuses it, because a share group also has state at other coordinators
			err = h.deleteShareGroup(ctx, r, name)
		}
		resp.Groups = append(resp.Groups, kmsg.DeleteGroupsResponseGroup{Group: name, ErrorCode: h.codes.of(err)})
	}
	return nil
}

// deleteShareGroup deletes a share group. It waits until the share coordinators have deleted the state of its partitions.
func (h *groupHandlers) deleteShareGroup(ctx context.Context, r *server.Request, name string) error {
	ctx, cancel := untilDraining(ctx, r)
	defer cancel()
	r.Pause()
	defer r.Resume()
	return h.shares.Delete(ctx, name)
}
