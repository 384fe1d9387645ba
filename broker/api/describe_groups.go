package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// Kafka describes a group as often as the request names it, so a small request can cause a response of gigabytes. This broker
// refuses to describe a group again once the response has maxRepeatedGroupBytes.
const maxRepeatedGroupBytes = 1 << 20

// firstGroupNotFound is the first version with an error for a group that does not exist or is not classic.
const firstGroupNotFound = 6

// describeEach calls describe for each group of a request. refusal is the error for a group that the sender may not
// describe, or that the request names too often. describe returns the approximate size of its group in the response.
func describeEach(r *server.Request, groups []string, describe func(group string, refusal error) (size int)) {
	seen := make(map[string]bool, len(groups))
	size := 0
	allowed := r.Authorize(acl.Describe, acl.Group, groups...)
	for i, name := range groups {
		var refusal error
		if !allowed.Allows(i) {
			refusal = kerr.GroupAuthorizationFailed
		} else if seen[name] && size > maxRepeatedGroupBytes {
			refusal = invalidRequest("Group %s is named too often", name)
		}
		seen[name] = true
		size += describe(name, refusal)
	}
	r.Expect(smallBody + size)
}

func (h *groupHandlers) describeGroups(
	_ context.Context, r *server.Request, req *kmsg.DescribeGroupsRequest, resp *kmsg.DescribeGroupsResponse,
) error {
	resp.Groups = make([]kmsg.DescribeGroupsResponseGroup, 0, len(req.Groups))
	describeEach(r, req.Groups, func(name string, err error) (size int) {
		out := kmsg.DescribeGroupsResponseGroup{Group: name, AuthorizedOperations: noOperations}
		var d group.DescribedGroup
		if err == nil {
			d, err = h.groups.Describe(name)
		}
		// Describe returns a missing group in the state Dead, and sets d.NotFound. Only newer versions report that as an error.
		if d.NotFound != nil && r.Header.Version >= firstGroupNotFound {
			out.State = d.State.String()
			err = d.NotFound
		}
		out.ErrorCode, out.ErrorMessage = h.codes.withMessage(err)
		if err == nil {
			size = describeGroup(&out, &d)
			if req.IncludeAuthorizedOperations {
				if r.Header.Version >= firstGroupNotFound {
					// The same version has added the operations on the group's settings: DescribeConfigs and AlterConfigs.
					out.AuthorizedOperations = r.GroupOperations(name)
				} else {
					out.AuthorizedOperations = r.Operations(acl.Group, name)
				}
			}
		}
		resp.Groups = append(resp.Groups, out)
		return size
	})
	return nil
}

// describeGroup adds a description to a response, and returns its approximate size there.
func describeGroup(out *kmsg.DescribeGroupsResponseGroup, d *group.DescribedGroup) (size int) {
	const overhead = 100 // estimated bytes of the other fields, for each member and for the group
	out.State = d.State.String()
	out.ProtocolType = d.ProtocolType
	out.Protocol = d.Protocol
	out.Members = make([]kmsg.DescribeGroupsResponseGroupMember, len(d.Members))
	for i, m := range d.Members {
		out.Members[i] = kmsg.DescribeGroupsResponseGroupMember{
			MemberID:         m.ID,
			InstanceID:       m.InstanceID,
			ClientID:         m.ClientID,
			ClientHost:       m.ClientHost,
			ProtocolMetadata: m.Metadata,
			MemberAssignment: m.Assignment,
		}
		size += overhead + len(m.ID) + len(m.ClientID) + len(m.Metadata) + len(m.Assignment)
	}
	return overhead + size
}
