package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// maxRepeatedGroupBytes is how many bytes a response may have before repeated groups are refused.
// Kafka describes a group as often as the request names it, which can make gigabytes of one
// request.
const maxRepeatedGroupBytes = 1 << 20

// firstGroupNotFound is the first version with an error for a group that does not exist or is not classic.
const firstGroupNotFound = 6

func (h *groupHandlers) describeGroups(_ context.Context, r *server.Request, req *kmsg.DescribeGroupsRequest, resp *kmsg.DescribeGroupsResponse) error {
	resp.Groups = make([]kmsg.DescribeGroupsResponseGroup, 0, len(req.Groups))
	seen := make(map[string]bool, len(req.Groups))
	size := 0
	allowed := r.Authorize(acl.Describe, acl.Group, req.Groups...)
	for i, name := range req.Groups {
		out := kmsg.NewDescribeGroupsResponseGroup()
		out.Group = name
		d, err := group.DescribedGroup{}, error(nil)
		switch {
		case !allowed.Allows(i):
			err = kerr.GroupAuthorizationFailed
		case seen[name] && size > maxRepeatedGroupBytes:
			err = invalidRequest("Group %s is named too often", name)
		default:
			d, err = h.groups.Describe(name)
		}
		seen[name] = true
		if d.NotFound != nil && r.Header.Version >= firstGroupNotFound {
			out.State, err = d.State.String(), d.NotFound
		}
		if out.ErrorCode, out.ErrorMessage = h.codes.withMessage(err); err == nil {
			size += describeGroup(&out, &d)
			if req.IncludeAuthorizedOperations && r.Header.Version >= firstGroupNotFound {
				out.AuthorizedOperations = r.GroupOperations(name)
			} else if req.IncludeAuthorizedOperations {
				out.AuthorizedOperations = r.Operations(acl.Group, name)
			}
		}
		resp.Groups = append(resp.Groups, out)
	}
	r.Expect(smallBody + size)
	return nil
}

// describeGroup adds a description to a response, and returns its approximate size there.
func describeGroup(out *kmsg.DescribeGroupsResponseGroup, d *group.DescribedGroup) (size int) {
	const perMember = 100
	out.State, out.ProtocolType, out.Protocol = d.State.String(), d.ProtocolType, d.Protocol
	out.Members = make([]kmsg.DescribeGroupsResponseGroupMember, len(d.Members))
	for i, m := range d.Members {
		out.Members[i] = kmsg.DescribeGroupsResponseGroupMember{
			MemberID: m.ID, InstanceID: m.InstanceID, ClientID: m.ClientID, ClientHost: m.ClientHost,
			ProtocolMetadata: m.Metadata, MemberAssignment: m.Assignment,
		}
		size += perMember + len(m.ID) + len(m.ClientID) + len(m.Metadata) + len(m.Assignment)
	}
	return perMember + size
}
