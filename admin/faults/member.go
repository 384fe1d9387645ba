package faults

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
)

// RemovedMember is the result of RemoveMember.
type RemovedMember struct {
	Group    string `json:"group"`
	MemberID string `json:"memberId"`
	ClientID string `json:"clientId"`
}

// RemoveMember removes one member from a group of any type, as the end of its session would. The member learns of that from
// its next request. With a client id, it chooses among the members with that id.
//
// It waits for a member that has partitions, because the removal of another one would test nothing.
func RemoveMember(ctx context.Context, client *kgo.Client, group, clientID string) (RemovedMember, error) {
	if _, err := checkAllowed(ctx, client); err != nil {
		return RemovedMember{}, err
	}
	var removed RemovedMember
	err := retry(ctx, func() error {
		g := admin.DescribeGroup(ctx, client, group)
		if g.Err != nil && !g.Missing() {
			return explain.For(g.Err, g.ErrMessage, "group %s", group)
		}
		m, err := chooseMember(group, g.Members, clientID)
		if err != nil {
			return err
		}
		removed = RemovedMember{Group: group, MemberID: m.ID, ClientID: m.Client}
		return explain.For(leave(ctx, client, g, m), "", "group %s", group)
	})
	return removed, err
}

// chooseMember returns the first member by id that has partitions, and the client id unless that is "".
func chooseMember(group string, members []admin.GroupMember, clientID string) (admin.GroupMember, error) {
	members = slices.DeleteFunc(slices.Clone(members), func(m admin.GroupMember) bool {
		return admin.CountPartitions(m.Assigned) == 0 || (clientID != "" && m.Client != clientID)
	})
	switch {
	case len(members) > 0:
		return slices.MinFunc(members, func(a, b admin.GroupMember) int { return strings.Compare(a.ID, b.ID) }), nil
	case clientID != "":
		return admin.GroupMember{}, notFound("group %q has no member with partitions and the client id %q", group, clientID)
	}
	return admin.GroupMember{}, notFound("group %q has no member with partitions", group)
}

// leaveEpoch is the epoch of the heartbeat with which a member leaves its group.
const leaveEpoch = -1

// leave sends the request with which the member itself would leave.
func leave(ctx context.Context, client *kgo.Client, g admin.Group, m admin.GroupMember) error {
	switch g.Type {
	case admin.ShareGroup:
		req := kmsg.NewPtrShareGroupHeartbeatRequest()
		req.GroupID = g.Name
		req.MemberID = m.ID
		req.MemberEpoch = leaveEpoch
		resp, err := req.RequestWith(ctx, client.Broker(int(g.Coordinator)))
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	case admin.StreamsGroup:
		req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
		req.Group = g.Name
		req.MemberID = m.ID
		req.MemberEpoch = leaveEpoch
		resp, err := req.RequestWith(ctx, client.Broker(int(g.Coordinator)))
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	}
	req := kmsg.NewPtrLeaveGroupRequest()
	req.Group = g.Name
	req.Members = []kmsg.LeaveGroupRequestMember{{MemberID: m.ID, Reason: new("a test has removed the member")}}
	resp, err := req.RequestWith(ctx, client.Broker(int(g.Coordinator)))
	if err != nil {
		return err
	}
	if resp.ErrorCode == 0 && len(resp.Members) > 0 {
		return kerr.ErrorForCode(resp.Members[0].ErrorCode)
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}
