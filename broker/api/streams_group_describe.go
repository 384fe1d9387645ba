package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/group/topology"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// streamsGroupDescribe describes streams groups. The protocol has no field for a problem that keeps a group from being
// ready. The response therefore has such a problem as its error message, with the error code 0.
func (h *streamsGroupHandlers) streamsGroupDescribe(
	_ context.Context, r *server.Request, req *kmsg.StreamsGroupDescribeRequest, resp *kmsg.StreamsGroupDescribeResponse,
) error {
	// describeEach calls the function for each group, with an error if it refuses the group. The sizes let it limit the response.
	describeEach(r, req.Groups, func(name string, refusal error) (size int) {
		out := kmsg.StreamsGroupDescribeResponseGroup{Group: name, AuthorizedOperations: noOperations}
		var d group.DescribedStreamsGroup
		var err error
		switch {
		case !h.groups.ServesStreamsGroups():
			err = kerr.UnsupportedVersion
		case refusal != nil:
			err = refusal
		default:
			d, err = h.groups.DescribeStreamsGroup(name)
		}
		// The sender must also be allowed to describe all topics of the group.
		if err == nil && r.Authorize(acl.Describe, acl.Topic, d.Topics...) != nil {
			err = errHiddenTopics
		}
		out.ErrorCode, out.ErrorMessage = h.codes.withMessage(err)
		if err == nil {
			describeStreamsGroup(&out, &d)
			size = streamsGroupSize(&d)
			if d.Problem.Detail != "" {
				// The method detail returns the problem's text. If internal topics are missing, it adds why their creation has failed.
				out.ErrorMessage = stringPtr(h.creator.detail(name, d.Problem))
			}
			if req.IncludeAuthorizedOperations {
				out.AuthorizedOperations = r.GroupOperations(name)
			}
		}
		resp.Groups = append(resp.Groups, out)
		return size
	})
	return nil
}

// streamsGroupSize returns the approximate size of a description in a response.
func streamsGroupSize(d *group.DescribedStreamsGroup) (size int) {
	const perMember, perEntry = 150, 16 // estimates of the bytes besides the strings
	for i := range d.Topology.Subtopologies {
		s := &d.Topology.Subtopologies[i]
		size += perEntry + len(s.ID)
		for _, name := range slices.Concat(s.Sources, s.RepartitionSinks) {
			size += 1 + len(name)
		}
	}
	for t := range d.Topology.InternalTopics() {
		size += perEntry + len(t.Name)
		for _, c := range t.Configs {
			size += perEntry + len(c.Name) + len(c.Value)
		}
	}
	for i := range d.Members {
		m := &d.Members[i]
		size += perMember + len(m.ID) + len(m.ClientID) + len(m.Process)
		for _, tag := range m.Tags {
			size += perEntry + len(tag.Key) + len(tag.Value)
		}
		for _, t := range slices.Concat(m.Assignment.Active, m.Assignment.Standby, m.Target.Active, m.Target.Standby) {
			size += perEntry + len(t.Subtopology) + 4*len(t.Partitions)
		}
	}
	return size
}

func describeStreamsGroup(out *kmsg.StreamsGroupDescribeResponseGroup, d *group.DescribedStreamsGroup) {
	out.State = d.State.String()
	out.Epoch = d.Epoch
	out.AssignmentEpoch = d.TargetEpoch
	describeTopic := func(t topology.Topic) kmsg.TopicInfo {
		configs := lists.Map(t.Configs, func(c topology.Config) kmsg.TopicInfoConfig {
			return kmsg.TopicInfoConfig{Key: c.Name, Value: c.Value}
		})
		// The topology may leave the number of partitions open (0). d.Partitions has the number that the group has worked out.
		return kmsg.TopicInfo{
			Topic:             t.Name,
			NumPartitions:     max(t.Partitions, d.Partitions[t.Name]),
			ReplicationFactor: t.ReplicationFactor,
			Configs:           configs,
		}
	}
	out.Topology = &kmsg.StreamsGroupDescribeResponseGroupTopology{Epoch: d.Topology.Epoch}
	out.Topology.Subtopologies = []kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology{} // null would mean that they are unknown
	for _, s := range d.Topology.Subtopologies {
		out.Topology.Subtopologies = append(out.Topology.Subtopologies, kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology{
			SubtopologyID:           s.ID,
			SourceTopics:            s.Sources,
			RepartitionSinkTopics:   s.RepartitionSinks,
			StateChangelogTopics:    lists.Map(s.Changelogs, describeTopic),
			RepartitionSourceTopics: lists.Map(s.RepartitionSources, describeTopic),
		})
	}
	out.Members = lists.Map(d.Members, describeStreamsMember)
}

func describeStreamsMember(m group.DescribedStreamsMember) kmsg.StreamsGroupDescribeResponseGroupMember {
	out := kmsg.StreamsGroupDescribeResponseGroupMember{
		MemberID:         m.ID,
		MemberEpoch:      m.Epoch,
		RackID:           m.Rack,
		ClientID:         m.ClientID,
		ClientHost:       m.ClientHost,
		TopologyEpoch:    m.TopologyEpoch,
		ProcessID:        m.Process,
		Assignment:       streamsAssignment(m.Assignment),
		TargetAssignment: streamsAssignment(m.Target),
	}
	if m.Endpoint != nil {
		out.UserEndpoint = &kmsg.StreamsGroupDescribeResponseGroupMemberUserEndpoint{Host: m.Endpoint.Host, Port: m.Endpoint.Port}
	}
	for _, tag := range m.Tags {
		out.ClientTags = append(out.ClientTags, kmsg.StreamsGroupDescribeResponseGroupMemberClientTag{Key: tag.Key, Value: tag.Value})
	}
	return out
}

func streamsAssignment(tasks group.StreamsTasks) kmsg.StreamsAssignment {
	convert := func(t group.SubtopologyTasks) kmsg.TaskIDs {
		return kmsg.TaskIDs{SubtopologyID: t.Subtopology, Partitions: t.Partitions}
	}
	return kmsg.StreamsAssignment{ActiveTasks: lists.Map(tasks.Active, convert), StandbyTasks: lists.Map(tasks.Standby, convert)}
}
