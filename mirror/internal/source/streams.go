package source

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// This file asks the source which topics its Kafka Streams applications use.

var (
	errHiddenTopics = Stop(mirrorstatus.Denied, "the source hides some topics of its topology from the mirror's user; "+
		"allow it Read and DescribeConfigs on all of them, or leave the group out with --groups")
	errNoTopology = errors.New("the source does not describe its topology")
)

// Topology has the topics of a streams group and what it uses each one for, or else the reason why they are unknown.
type Topology struct {
	Topics map[string]mirrorstatus.TopicRole
	Err    error
}

// Topologies returns a Topology for each of the streams groups. It leaves out the topics that do not exist in the source.
func (c *Client) Topologies(ctx context.Context, groups []string) map[string]Topology {
	all := map[string]Topology{}
	for some := range slices.Chunk(groups, groupsPerRequest) {
		err := c.describeTopologies(ctx, some, all)
		for _, name := range some {
			if _, described := all[name]; !described {
				all[name] = Topology{Err: missingResult(err)}
			}
		}
	}
	c.removeMissing(ctx, all)
	return all
}

// describeTopologies stores the groups' topologies in the map all. If a request fails, its groups get no entry, and the error is
// returned. The function finds the groups' coordinators itself, because the client library does not do so for StreamsGroupDescribe.
func (c *Client) describeTopologies(ctx context.Context, groups []string, all map[string]Topology) error {
	response, err := c.send(ctx, &kmsg.FindCoordinatorRequest{CoordinatorKeys: groups})
	if err != nil {
		return err
	}
	byCoordinator := map[int32][]string{}
	for _, found := range response.(*kmsg.FindCoordinatorResponse).Coordinators {
		if err := ErrorForCode(found.ErrorCode); err != nil {
			all[found.Key] = Topology{Err: err}
			continue
		}
		byCoordinator[found.NodeID] = append(byCoordinator[found.NodeID], found.Key)
	}
	var failed error
	for id, names := range byCoordinator {
		response, err := c.sendTo(ctx, c.client.Broker(int(id)), &kmsg.StreamsGroupDescribeRequest{Groups: names})
		if err != nil {
			failed = err
			continue
		}
		for _, g := range response.(*kmsg.StreamsGroupDescribeResponse).Groups {
			all[g.Group] = topologyOf(&g)
		}
	}
	return failed
}

func topologyOf(g *kmsg.StreamsGroupDescribeResponseGroup) Topology {
	switch {
	case g.ErrorCode == kerr.TopicAuthorizationFailed.Code:
		return Topology{Err: errHiddenTopics}
	case g.ErrorCode != 0:
		return Topology{Err: ErrorForCode(g.ErrorCode)}
	case g.Topology == nil || len(g.Topology.Subtopologies) == 0:
		return Topology{Err: errNoTopology}
	}
	topics := map[string]mirrorstatus.TopicRole{}
	for _, sub := range g.Topology.Subtopologies {
		for _, name := range sub.SourceTopics {
			topics[name] = cmp.Or(topics[name], mirrorstatus.Input) // a topic that also has one of the roles below keeps that role
		}
		for _, t := range sub.RepartitionSourceTopics {
			topics[t.Topic] = mirrorstatus.Repartition
		}
		for _, t := range sub.StateChangelogTopics {
			topics[t.Topic] = mirrorstatus.Changelog
		}
	}
	return Topology{Topics: topics}
}

// removeMissing removes the topics that the source does not have, such as the internal ones after a reset of the application.
func (c *Client) removeMissing(ctx context.Context, all map[string]Topology) {
	var names []string
	for _, t := range all {
		for name := range t.Topics {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return
	}
	metadata, err := c.metadata(ctx, c.send, names)
	if err != nil {
		// It is unknown which topics exist, so every group fails. A group that has failed before keeps its own error.
		for group, t := range all {
			if t.Err == nil {
				all[group] = Topology{Err: err}
			}
		}
		return
	}
	for _, t := range all {
		for name := range t.Topics {
			if errors.Is(metadata.Topics[name].Err, errMissing) {
				delete(t.Topics, name)
			}
		}
	}
}
