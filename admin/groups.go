package admin

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/internal/lists"
)

// The types of groups, as Kafka names them.
const (
	ClassicGroup  = "classic"
	ConsumerGroup = "consumer" // with the protocol of KIP-848
	ShareGroup    = "share"    // called a queue in Gracchus
	StreamsGroup  = "streams"  // a Kafka Streams application with the protocol of KIP-1071
)

// Group is a group of any type.
type Group struct {
	Name, Type, State string
	ProtocolType      string // such as consumer or connect
	Coordinator       int32

	// Only [DescribeGroups] sets the following fields.
	Assignor               string
	Epoch, AssignmentEpoch int32 // classic groups have none
	Members                []GroupMember
	Streams                *diagnose.Streams // only of a streams group
	Err                    error             // kerr.GroupIDNotFound if there is no such group
	ErrMessage             string            // what the broker adds to Err
}

// IsQueue reports whether the group is a share group.
func (g Group) IsQueue() bool { return g.Type == ShareGroup }

// Kind returns what people call a group of this type.
func (g Group) Kind() string {
	switch g.Type {
	case ShareGroup:
		return "queue"
	case StreamsGroup:
		return "streams group"
	}
	return "consumer group"
}

// Reads reports whether a running member reads a topic. The members of a streams group read all inputs of its topology,
// also while they have no tasks.
func (g Group) Reads(topic string) bool {
	if g.isRunningStreams() {
		return len(g.Streams.Topology.Readers()[topic]) > 0
	}
	return slices.ContainsFunc(g.Members, func(m GroupMember) bool { return len(m.Assigned[topic]) > 0 })
}

// Missing reports whether [DescribeGroups] has found that there is no such group.
func (g Group) Missing() bool { return errors.Is(g.Err, kerr.GroupIDNotFound) }

// Names returns the names of groups.
func Names(groups []Group) []string {
	names := make([]string, len(groups))
	for i, g := range groups {
		names[i] = g.Name
	}
	return names
}

// OfType returns the groups of one type, in their order.
func OfType(groups []Group, groupType string) []Group {
	return lists.Filter(groups, func(g Group) bool { return g.Type == groupType })
}

// SplitGroups separates the share groups from the others. It keeps their order.
func SplitGroups(groups []Group) (consumers, queues []Group) {
	for _, g := range groups {
		if g.IsQueue() {
			queues = append(queues, g)
		} else {
			consumers = append(consumers, g)
		}
	}
	return consumers, queues
}

// GroupMember is a member of a group.
type GroupMember struct {
	ID, InstanceID, Client, Host string
	Epoch                        int32 // not in classic groups
	Classic                      bool  // a member of a consumer group that uses the classic protocol
	Assigned                     kadm.TopicsSet
	Target                       kadm.TopicsSet // only in consumer groups and streams groups
	Subscribed                   []string       // the topics; only in share groups
	// In a streams group, Assigned and Target have the partitions that the active tasks read.
	StreamsMember
}

// CountPartitions returns the number of partitions in an assignment.
func CountPartitions(assignment kadm.TopicsSet) (n int) {
	for _, partitions := range assignment {
		n += len(partitions)
	}
	return n
}

// ListGroups returns the groups in these states, or all groups, sorted by name. After an error it
// returns the groups of the brokers that have responded.
func ListGroups(ctx context.Context, client *kgo.Client, states ...string) ([]Group, error) {
	req := kmsg.NewPtrListGroupsRequest()
	req.StatesFilter = states
	if slices.ContainsFunc(states, func(state string) bool { return strings.EqualFold(state, NotReady) }) {
		// The filter of Kafka 4.3 knows this state of streams groups only under another spelling, so ask for both.
		req.StatesFilter = append(slices.Clip(states), "not_ready")
	}
	return listedGroups(client.RequestSharded(ctx, req))
}

// ListGroupsAt is like ListGroups, but asks the given brokers. ListGroups first asks one broker for the list of brokers, and
// finds nothing if that broker does not respond.
func ListGroupsAt(ctx context.Context, client *kgo.Client, brokers []int32) ([]Group, error) {
	shards, _ := AskAll(brokers, func(id int32) (kgo.ResponseShard, error) {
		shard := kgo.ResponseShard{Meta: kgo.BrokerMetadata{NodeID: id}, Req: kmsg.NewPtrListGroupsRequest()}
		shard.Resp, shard.Err = client.Broker(int(id)).Request(ctx, shard.Req)
		return shard, nil
	})
	return listedGroups(shards)
}

// listedGroups merges the brokers' responses to ListGroups, one shard for each broker. The error lists the brokers that failed.
func listedGroups(shards []kgo.ResponseShard) ([]Group, error) {
	byName := map[string]Group{} // a group is on two brokers while its coordinator changes
	failed := &kadm.ShardErrors{Name: kmsg.ListGroups.Name()}
	for _, shard := range shards {
		err := shard.Err
		if err == nil {
			err = kerr.ErrorForCode(shard.Resp.(*kmsg.ListGroupsResponse).ErrorCode)
		}
		if err != nil {
			failed.Errs = append(failed.Errs, kadm.ShardError{Req: shard.Req, Err: err, Broker: shard.Meta})
			continue
		}
		for _, g := range shard.Resp.(*kmsg.ListGroupsResponse).Groups {
			kind := cmp.Or(strings.ToLower(g.GroupType), ClassicGroup) // brokers before Kafka 3.8 name no type
			byName[g.Group] = Group{
				Name:         g.Group,
				Type:         kind,
				State:        g.GroupState,
				ProtocolType: g.ProtocolType,
				Coordinator:  shard.Meta.NodeID,
			}
		}
	}
	groups := slices.SortedFunc(maps.Values(byName), func(a, b Group) int { return strings.Compare(a.Name, b.Name) })
	if len(failed.Errs) == 0 {
		return groups, nil
	}
	failed.AllFailed = len(failed.Errs) == len(shards)
	return groups, failed
}
