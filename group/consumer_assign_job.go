package group

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/group/internal/assignor"
	"github.com/gracchus-mq/gracchus/protocol"
)

// assignmentJob runs the assignor of a consumer group. It computes the target assignment of each
// member for one group epoch. It has its own copy of the input, so compute needs no lock.
type assignmentJob struct {
	epoch         int32
	assignor      string
	snapshot      *cluster.Snapshot
	subscriptions []subscribedTopics // one for each distinct subscription
	members       []assignedMember
}

// subscribedTopics are the topics that a subscription names, and those that its pattern matches.
type subscribedTopics struct{ named, matched []string }

// all iterates over both lists without copying them.
func (s subscribedTopics) all(yield func(name string) bool) {
	for _, names := range [...][]string{s.named, s.matched} {
		for _, name := range names {
			if !yield(name) {
				return
			}
		}
	}
}

// assignedMember is a member in the input and in the result of an assignmentJob.
type assignedMember struct {
	member         *consumerMember // gets the result afterwards; the method compute lacks the group's lock, and must not read it
	id, instanceID string
	subscription   int // index in assignmentJob.subscriptions
	target         assignment
	changed        bool // the assignor has replaced the target
}

// compute runs the assignor. It first sorts the members, which come from a map, so that the same group always gets the same result.
func (j *assignmentJob) compute(context.Context, *Coordinator) {
	slices.SortFunc(j.members, compareStaticFirst)
	input, ids := j.input()
	assign := assignor.Uniform
	if j.assignor == groupconfig.Range {
		assign = assignor.Range
	}
	for i, target := range assign(input) { // one new target for each member, in the order of j.members
		m := &j.members[i]
		m.changed = !slices.Equal(target, input.Members[i].Target)
		if m.changed {
			m.target = make(assignment, len(target))
			for k, p := range target {
				m.target[k].id = partitionID{ids[p.Topic], p.Index}
			}
		}
	}
}

func compareStaticFirst(a, b assignedMember) int {
	switch {
	case a.instanceID != "" && b.instanceID == "":
		return -1
	case a.instanceID == "" && b.instanceID != "":
		return 1
	}
	return cmp.Or(strings.Compare(a.instanceID, b.instanceID), strings.Compare(a.id, b.id))
}

// noTopicIndex stands for a topic that does not exist, or that no member subscribes to.
const noTopicIndex = -1

// numberedTopics are the subscribed topics that exist, in the ascending order of their ids. The assignor knows a topic
// only by its index in that order.
type numberedTopics struct {
	ids             []protocol.TopicID
	partitionCounts []int32
	indexByName     map[string]int32 // also has the subscribed names that do not exist, with noTopicIndex
	indexByID       map[protocol.TopicID]int32
}

func (j *assignmentJob) numberTopics() numberedTopics {
	type topic struct {
		name       string
		id         protocol.TopicID
		partitions int32
	}
	var topics []topic
	result := numberedTopics{indexByName: map[string]int32{}}
	for _, sub := range j.subscriptions {
		for name := range sub.all {
			if _, seen := result.indexByName[name]; seen {
				continue
			}
			result.indexByName[name] = noTopicIndex
			if id, n, ok := assignableTopic(j.snapshot, name); ok {
				topics = append(topics, topic{name: name, id: id, partitions: n})
			}
		}
	}
	slices.SortFunc(topics, func(a, b topic) int { return bytes.Compare(a.id[:], b.id[:]) })
	result.indexByID = make(map[protocol.TopicID]int32, len(topics))
	for i, t := range topics {
		result.indexByName[t.name] = int32(i)
		result.indexByID[t.id] = int32(i)
		result.ids = append(result.ids, t.id)
		result.partitionCounts = append(result.partitionCounts, t.partitions)
	}
	return result
}

// indexesOf returns the indexes of a subscription's existing topics, sorted and without duplicates.
func (t *numberedTopics) indexesOf(sub subscribedTopics) (indexes []int32) {
	for name := range sub.all {
		if i := t.indexByName[name]; i != noTopicIndex {
			indexes = append(indexes, i)
		}
	}
	slices.Sort(indexes)
	return slices.Compact(indexes)
}

// input returns the group as the assignor sees it, and the ids of its topics in ascending order.
func (j *assignmentJob) input() (*assignor.Group, []protocol.TopicID) {
	topics := j.numberTopics()
	g := &assignor.Group{Topics: topics.partitionCounts, Members: make([]assignor.Member, len(j.members))}
	// Subscriptions are renumbered in the order of the members, so that the order of maps has no effect.
	newIndexes := make(map[int]int, len(j.subscriptions)) // from the index in j.subscriptions to that in g.Subscriptions
	for i := range j.members {
		m := &j.members[i]
		subscription, seen := newIndexes[m.subscription]
		if !seen {
			subscription = len(g.Subscriptions)
			newIndexes[m.subscription] = subscription
			g.Subscriptions = append(g.Subscriptions, topics.indexesOf(j.subscriptions[m.subscription]))
		}
		target := make([]assignor.Partition, len(m.target))
		for k, p := range m.target {
			topic, exists := topics.indexByID[p.id.topic]
			if !exists {
				topic = noTopicIndex
			}
			target[k] = assignor.Partition{Topic: topic, Index: p.id.index}
		}
		g.Members[i] = assignor.Member{Subscription: subscription, Target: target}
	}
	return g, topics.ids
}
