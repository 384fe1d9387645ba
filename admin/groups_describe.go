package admin

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/text"
)

// DescribeGroups describes groups of all types. The result has an entry for each name.
//
// Each type of group has its own request, and a name does not show the type. So it first asks for classic groups, which also
// finds each group's coordinator. Each further request asks only for the groups that are still missing, and goes only to
// coordinators that support it.
func DescribeGroups(ctx context.Context, client *kgo.Client, names ...string) map[string]Group {
	groups := map[string]Group{}
	if len(names) == 0 {
		return groups
	}
	describer := kadm.NewClient(client)
	describeClassicGroups(ctx, describer, names, groups)
	keys := coordinatorKeys{client: client, known: map[int32]*kmsg.ApiVersionsResponse{}, errs: map[int32]error{}}
	if unknown := keys.unknownGroups(ctx, groups, kmsg.ConsumerGroupDescribe); len(unknown) > 0 {
		describeConsumerGroups(ctx, describer, unknown, groups)
	}
	if unknown := keys.unknownGroups(ctx, groups, kmsg.ShareGroupDescribe); len(unknown) > 0 {
		describeShareGroups(ctx, describer, unknown, groups)
	}
	if unknown := keys.unknownGroups(ctx, groups, kmsg.StreamsGroupDescribe); len(unknown) > 0 {
		describeStreamsGroups(ctx, client, unknown, groups)
	}
	return groups
}

// coordinatorKeys remembers which API keys the coordinators support. It has each one's ApiVersions response or error, by broker.
type coordinatorKeys struct {
	client *kgo.Client
	known  map[int32]*kmsg.ApiVersionsResponse
	errs   map[int32]error
}

// unknownGroups returns the groups that no request has found so far, and whose coordinator supports the request with this key.
// If a group's coordinator cannot be asked for its API keys, that error becomes the group's Err in groups.
func (c *coordinatorKeys) unknownGroups(ctx context.Context, groups map[string]Group, key kmsg.Key) (names []string) {
	for name, g := range groups {
		if !g.Missing() {
			continue
		}
		if _, asked := c.known[g.Coordinator]; !asked {
			c.known[g.Coordinator], c.errs[g.Coordinator] = Versions(ctx, c.client.Broker(int(g.Coordinator)))
		}
		if err := c.errs[g.Coordinator]; err != nil {
			groups[name] = g.failed(err)
		} else if Knows(c.known[g.Coordinator], key, 0) {
			names = append(names, name)
		}
	}
	return names
}

// failed returns g with Err set to err, the error of a request for one type of group. It leaves g unchanged for two errors, which
// only mean that the group is not of that type:
//
//   - UnsupportedVersion: Kafka 3.9 lists some requests in ApiVersions, and then refuses them with this error.
//   - InvalidGroupID: the name is empty, which only a classic group's name can be.
func (g Group) failed(err error) Group {
	if !errors.Is(err, kerr.UnsupportedVersion) && !errors.Is(err, kerr.InvalidGroupID) {
		g.Err = err
		g.ErrMessage = ""
	}
	return g
}

// DescribeGroup is [DescribeGroups] for one group.
func DescribeGroup(ctx context.Context, client *kgo.Client, name string) Group {
	return DescribeGroups(ctx, client, name)[name]
}

// DescribeQueues describes the share groups among the listed groups, in their order. It returns those with an error
// separately, and leaves out those that were deleted meanwhile.
func DescribeQueues(ctx context.Context, client *kgo.Client, listed []Group) (queues, failed []Group) {
	_, listed = SplitGroups(listed)
	described := DescribeGroups(ctx, client, Names(listed)...)
	for _, one := range listed {
		switch g := described[one.Name]; {
		case g.Missing(): // deleted since it was listed
		case g.Err != nil:
			failed = append(failed, g)
		case g.IsQueue():
			queues = append(queues, g)
		}
	}
	return queues, failed
}

var errUndescribed = errors.New("the response lacks the group")

// whyUndescribed returns the error for a group that has no result: the error of the request, or else errUndescribed.
func whyUndescribed(requestErr error) error {
	if requestErr != nil {
		return requestErr
	}
	return errUndescribed
}

func describeClassicGroups(ctx context.Context, client *kadm.Client, names []string, groups map[string]Group) {
	described, err := client.DescribeGroups(ctx, names...)
	for _, name := range names {
		d, found := described[name]
		g := Group{
			Name:         name,
			Type:         ClassicGroup,
			State:        d.State,
			ProtocolType: d.ProtocolType,
			Coordinator:  d.Coordinator.NodeID,
			Assignor:     d.Protocol,
			Err:          d.Err,
			ErrMessage:   d.ErrMessage,
		}
		switch {
		case !found:
			g.Err = whyUndescribed(err)
		case d.Err == nil && d.State == "Dead": // this is how older versions say that there is no such classic group
			g.Err = kerr.GroupIDNotFound
		}
		for _, m := range d.Members {
			member := GroupMember{
				ID:         m.MemberID,
				InstanceID: text.OrEmpty(m.InstanceID),
				Client:     m.ClientID,
				Host:       m.ClientHost,
				Assigned:   kadm.TopicsSet{},
			}
			if a, ok := m.Assigned.AsConsumer(); ok {
				for _, t := range a.Topics {
					member.Assigned.Add(t.Topic, t.Partitions...)
				}
			}
			g.Members = append(g.Members, member)
		}
		groups[name] = g
	}
}

func describeConsumerGroups(ctx context.Context, client *kadm.Client, names []string, groups map[string]Group) {
	described, err := client.DescribeConsumerGroups(ctx, names...)
	for _, name := range names {
		d, found := described[name]
		if !found {
			d.Err = whyUndescribed(err)
		}
		if d.Err != nil {
			groups[name] = groups[name].failed(d.Err)
			continue
		}
		g := Group{
			Name:            name,
			Type:            ConsumerGroup,
			State:           d.State,
			ProtocolType:    "consumer",
			Coordinator:     d.Coordinator.NodeID,
			Assignor:        d.AssignorName,
			Epoch:           d.Epoch,
			AssignmentEpoch: d.AssignmentEpoch,
		}
		for _, m := range d.Members {
			g.Members = append(g.Members, GroupMember{
				ID:         m.MemberID,
				InstanceID: text.OrEmpty(m.InstanceID),
				Client:     m.ClientID,
				Host:       m.ClientHost,
				Epoch:      m.MemberEpoch,
				Classic:    m.MemberType == 0, // 0 is classic, 1 is consumer, and −1 is unknown
				Assigned:   m.Assignment,
				Target:     m.TargetAssignment,
			})
		}
		groups[name] = g
	}
}

func describeShareGroups(ctx context.Context, client *kadm.Client, names []string, groups map[string]Group) {
	described, err := client.DescribeShareGroups(ctx, names...)
	for _, name := range names {
		d, found := described[name]
		if !found {
			d.Err = whyUndescribed(err)
		}
		if d.Err != nil {
			groups[name] = groups[name].failed(d.Err)
			continue
		}
		g := Group{
			Name:            name,
			Type:            ShareGroup,
			State:           d.GroupState,
			ProtocolType:    "share",
			Coordinator:     d.Coordinator.NodeID,
			Assignor:        d.Assignor,
			Epoch:           d.GroupEpoch,
			AssignmentEpoch: d.AssignmentEpoch,
		}
		for _, m := range d.Members {
			g.Members = append(g.Members, GroupMember{
				ID:         m.MemberID,
				Client:     m.ClientID,
				Host:       m.ClientHost,
				Epoch:      m.MemberEpoch,
				Assigned:   m.Assignment,
				Subscribed: m.SubscribedTopicNames,
			})
		}
		groups[name] = g
	}
}
