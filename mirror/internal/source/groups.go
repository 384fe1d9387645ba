package source

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
)

const (
	// lastOffsetFetchByName is the last version of OffsetFetch that has topic names instead of ids. The client sends no later one.
	lastOffsetFetchByName = 9
	groupsPerRequest      = 500
)

// Group is a group of the source.
type Group struct {
	Name       string
	Queue      bool
	Streams    bool // it is a streams group (KIP-1071)
	HasMembers bool
	Unlisted   bool // ListGroups does not show it, but the source has group settings under this name
}

// Groups lists the groups that the mirror's user may describe. After an error, some may be missing.
func (c *Client) Groups(ctx context.Context) ([]Group, error) {
	response, err := c.send(ctx, kmsg.NewPtrListGroupsRequest())
	// The request goes to all brokers. If only some fail, there is both an error and a response.
	resp, _ := response.(*kmsg.ListGroupsResponse)
	if resp == nil {
		return nil, err
	}
	groups := map[string]Group{} // two brokers list a group while its coordinator changes
	for _, g := range resp.Groups {
		groups[g.Group] = Group{
			Name:       g.Group,
			Queue:      g.ProtocolType == "share",
			Streams:    g.GroupType == "streams",
			HasMembers: g.GroupState != "Empty" && g.GroupState != "Dead",
		}
	}
	if err == nil {
		err = ErrorForCode(resp.ErrorCode)
	}
	return slices.Collect(maps.Values(groups)), err
}

// CheckCoordinators returns an error if a partition of __consumer_offsets has no leader at the source. Its groups are then
// missing from the result of Client.Groups without any error. The check finds nothing unless m includes that topic.
func (m *Metadata) CheckCoordinators() error {
	if slices.ContainsFunc(m.Topics[protocol.ConsumerOffsetsTopic].Leaders, func(l Leader) bool { return l.Address == "" }) {
		return fmt.Errorf("a partition of %s has no leader at the source", protocol.ConsumerOffsetsTopic)
	}
	return nil
}

// Offset is a committed offset.
type Offset struct {
	Offset      int64
	LeaderEpoch int32
	Metadata    string
}

// GroupOffsets has the committed offsets of a group. After an error, some may be missing.
type GroupOffsets struct {
	Offsets map[protocol.TopicPartition]Offset
	Err     error
}

// Offsets returns the committed offsets of each group, and the start offsets of each queue, by name.
func (c *Client) Offsets(ctx context.Context, groups, queues []string) map[string]GroupOffsets {
	all := c.startOffsets(ctx, queues)
	for some := range slices.Chunk(groups, groupsPerRequest) {
		req := kmsg.NewPtrOffsetFetchRequest()
		for _, name := range some {
			req.Groups = append(req.Groups, kmsg.OffsetFetchRequestGroup{Group: name, MemberEpoch: -1}) // −1: not from a member
		}
		response, err := c.send(ctx, req)
		for _, name := range some {
			all[name] = GroupOffsets{Err: missingResult(err)} // replaced below if the response has the group
		}
		if resp, _ := response.(*kmsg.OffsetFetchResponse); resp != nil {
			for i := range resp.Groups {
				all[resp.Groups[i].Group] = offsetsOf(&resp.Groups[i])
			}
		}
	}
	return all
}

func offsetsOf(g *kmsg.OffsetFetchResponseGroup) GroupOffsets {
	result := GroupOffsets{Offsets: map[protocol.TopicPartition]Offset{}, Err: ErrorForCode(g.ErrorCode)}
	for _, t := range g.Topics {
		for _, p := range t.Partitions {
			if result.Err == nil {
				result.Err = ErrorForCode(p.ErrorCode)
			}
			if p.ErrorCode == 0 && p.Offset >= 0 { // −1 means that nothing is committed
				tp := protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}
				result.Offsets[tp] = Offset{Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: text.OrEmpty(p.Metadata)}
			}
		}
	}
	return result
}
