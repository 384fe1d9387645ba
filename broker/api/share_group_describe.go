package api

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/security/acl"
)

func (h *shareGroupHandlers) shareGroupDescribe(
	_ context.Context, r *server.Request, req *kmsg.ShareGroupDescribeRequest, resp *kmsg.ShareGroupDescribeResponse,
) error {
	// describeEach calls the function for each group, with an error if it refuses the group. The sizes let it limit the response.
	describeEach(r, req.GroupIDs, func(id string, err error) (size int) {
		out := kmsg.ShareGroupDescribeResponseGroup{GroupID: id, AuthorizedOperations: noOperations}
		if err == nil {
			size, err = h.describeGroup(r, &out)
		}
		out.ErrorCode, out.ErrorMessage = h.codes.withMessage(err)
		if err == nil && req.IncludeAuthorizedOperations {
			out.AuthorizedOperations = r.GroupOperations(id)
		}
		resp.Groups = append(resp.Groups, out)
		return size
	})
	return nil
}

// describeGroup fills in the group out.GroupID, and returns its approximate size in the response, in bytes. If the group is
// assigned a topic that the client may not describe, it fills in nothing and returns errHiddenTopics.
func (h *shareGroupHandlers) describeGroup(r *server.Request, out *kmsg.ShareGroupDescribeResponseGroup) (size int, err error) {
	// Rough sizes in bytes, without the names and lists that are counted separately.
	const (
		groupBytes     = 40
		memberBytes    = 80
		topicBytes     = 40
		partitionBytes = 4
	)
	d, err := h.groups.Describe(out.GroupID)
	if err != nil {
		return 0, err
	}
	view := h.view.Snapshot()
	assigned := map[string]bool{} // the names of the topics in any member's assignment
	members := make([]kmsg.ShareGroupDescribeResponseGroupMember, len(d.Members))
	for i, m := range d.Members {
		members[i] = kmsg.ShareGroupDescribeResponseGroupMember{
			MemberID:             m.ID,
			RackID:               m.Rack,
			MemberEpoch:          m.Epoch,
			ClientID:             m.ClientID,
			ClientHost:           m.ClientHost,
			SubscribedTopicNames: m.Topics,
		}
		size += memberBytes + len(m.ClientID)
		if m.Rack != nil {
			size += len(*m.Rack)
		}
		for _, name := range m.Topics {
			size += 1 + len(name) // one byte for its length
		}
		for _, t := range m.Assignment {
			if topic, exists := view.TopicByID(t.ID); exists {
				entry := kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition{
					TopicID:    t.ID,
					Topic:      topic.Name,
					Partitions: t.Partitions,
				}
				members[i].Assignment.TopicPartitions = append(members[i].Assignment.TopicPartitions, entry)
				assigned[topic.Name] = true
				size += topicBytes + len(topic.Name) + partitionBytes*len(t.Partitions)
			}
		}
	}
	allowed := r.Authorize(acl.Describe, acl.Topic, slices.Collect(maps.Keys(assigned))...)
	if slices.Contains(allowed, false) {
		return size, errHiddenTopics
	}
	out.GroupState = d.State.String()
	out.GroupEpoch = d.Epoch
	out.AssignmentEpoch = d.AssignmentEpoch
	out.Assignor = group.ShareAssignor
	out.Members = members
	return groupBytes + size, nil
}
