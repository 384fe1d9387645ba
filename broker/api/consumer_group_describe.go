package api

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// consumerGroupDescribe describes groups with the consumer protocol. For a group that is not found here, clients try
// DescribeGroups next.
func (h *groupHandlers) consumerGroupDescribe(
	_ context.Context, r *server.Request, req *kmsg.ConsumerGroupDescribeRequest, resp *kmsg.ConsumerGroupDescribeResponse,
) error {
	// describeEach calls the function for each group, with an error if it refuses the group. The sizes let it limit the response.
	describeEach(r, req.Groups, func(name string, err error) int {
		out := kmsg.ConsumerGroupDescribeResponseGroup{Group: name, AuthorizedOperations: noOperations}
		var d group.DescribedConsumerGroup
		if !h.groups.ServesConsumerGroups() {
			err = kerr.UnsupportedVersion // the protocol is switched off; this error replaces any other
		} else if err == nil {
			d, err = h.groups.DescribeConsumerGroup(name)
		}
		if err == nil && !mayDescribeTopics(r, &d) {
			err = errHiddenTopics
		}
		out.ErrorCode, out.ErrorMessage = h.codes.withMessage(err)
		if err == nil {
			describeConsumerGroup(&out, &d)
			if req.IncludeAuthorizedOperations {
				out.AuthorizedOperations = r.GroupOperations(name)
			}
		}
		resp.Groups = append(resp.Groups, out)
		return consumerGroupSize(&d)
	})
	return nil
}

var errHiddenTopics = apierror.New(kerr.TopicAuthorizationFailed, "The group has topics that the client may not describe.")

// mayDescribeTopics reports whether the sender may describe all topics in the members' current and target assignments.
func mayDescribeTopics(r *server.Request, d *group.DescribedConsumerGroup) bool {
	if !r.Restricted() {
		return true
	}
	topics := map[string]bool{}
	for i := range d.Members {
		for _, t := range slices.Concat(d.Members[i].Assignment, d.Members[i].Target) {
			topics[t.Name] = true
		}
	}
	verdict := r.Authorize(acl.Describe, acl.Topic, slices.Sorted(maps.Keys(topics))...)
	return verdict == nil
}

// consumerGroupSize returns the approximate size of a description in a response.
func consumerGroupSize(d *group.DescribedConsumerGroup) (size int) {
	const perMember, perTopic = 100, 20
	for i := range d.Members {
		m := &d.Members[i]
		size += perMember + len(m.ID) + len(m.ClientID) + len(m.Pattern)
		for _, name := range m.Topics {
			size += 1 + len(name) // with its length
		}
		for _, list := range [...][]group.TopicPartitions{m.Assignment, m.Target} {
			for _, t := range list {
				size += perTopic + len(t.Name) + 4*len(t.Partitions) // each partition is an int32
			}
		}
	}
	return size
}

func describeConsumerGroup(out *kmsg.ConsumerGroupDescribeResponseGroup, d *group.DescribedConsumerGroup) {
	const classicMember, consumerMember = 0, 1
	out.State = d.State.String()
	out.Epoch = d.Epoch
	out.AssignmentEpoch = d.TargetEpoch
	out.AssignorName = d.Assignor
	out.Members = make([]kmsg.ConsumerGroupDescribeResponseGroupMember, len(d.Members))
	for i := range d.Members {
		m := &d.Members[i]
		out.Members[i] = kmsg.ConsumerGroupDescribeResponseGroupMember{
			MemberID:             m.ID,
			InstanceID:           m.InstanceID,
			RackID:               m.Rack,
			MemberEpoch:          m.Epoch,
			ClientID:             m.ClientID,
			ClientHost:           m.ClientHost,
			SubscribedTopics:     m.Topics,
			SubscribedTopicRegex: &m.Pattern,
			MemberType:           consumerMember,
			Assignment:           describedAssignment(m.Assignment),
			TargetAssignment:     describedAssignment(m.Target),
		}
		if m.Classic {
			out.Members[i].MemberType = classicMember
		}
	}
}

func describedAssignment(topics []group.TopicPartitions) (a kmsg.Assignment) {
	a.TopicPartitions = slices.Grow(a.TopicPartitions, len(topics))
	for _, t := range topics {
		a.TopicPartitions = append(a.TopicPartitions, kmsg.AssignmentTopicPartition{
			TopicID:    t.ID,
			Topic:      t.Name,
			Partitions: t.Partitions,
		})
	}
	return a
}
