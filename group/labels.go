package group

import (
	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/internal/lists"
)

// labels returns the names under which coordinator.Index lists the group: the topics about which it has stored something,
// including copied offsets.
func (g *group) labels() []string {
	labels := g.offsets.topics()
	if s, isShare := g.membership.(*shareMembership); isShare {
		labels = append(labels, s.states.shareLabels(s.env)...)
	}
	if copyLabels := g.copies.copyLabels(); len(copyLabels) > 0 {
		return lists.Distinct(append(labels, copyLabels...))
	}
	return labels
}

// shareLabel is a label of every share group, so that the index can also list all share groups. No topic can have this name.
const shareLabel = "share groups"

// shareLabels returns the labels of a share group: shareLabel, the topics whose creation it waits for, and the topics in which it
// has states.
//
// If one of the topics with states no longer exists, the result also has the wildcard coordinator.EveryTopic. That happens, for
// example, if the group was loaded after the deletion. No later change will name the deleted topic, so the group
// uses the next change of any topic to drop it.
func (states *shareStates) shareLabels(env *Environment) []string {
	labels := append([]string{shareLabel}, states.missingTopics...)
	view, _ := env.topics()
	for id, t := range states.listedTopics {
		labels = append(labels, t.name)
		if _, exists := view.TopicByID(id); !exists {
			labels = append(labels, coordinator.EveryTopic)
		}
	}
	return labels
}

// labelRevision changes whenever the result of g.labels may have changed, so that the index knows when to call it again. The
// result combines the counters of changes of the group's offsets, its copied offsets and its share states.
func (g *group) labelRevision() uint64 {
	low := g.offsets.topicRevision + g.copies.revision // both only grow, so a change of either changes the sum
	var high uint32
	if s, isShare := g.membership.(*shareMembership); isShare {
		const shareGroupBit = 1 << 31 // a new share group gets shareLabel, so the result must change even if its counter is 0
		high = shareGroupBit | s.states.revision
	}
	return uint64(high)<<32 | uint64(low)
}
