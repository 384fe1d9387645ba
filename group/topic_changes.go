package group

import (
	"hash/fnv"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// This file tells groups that topics were created, expanded by new partitions, or deleted. It does so in two ways,
// and neither visits all groups.
//
//   - A group that has stored something about the topic, such as offsets, is updated at once. The coordinator finds it
//     through an index (labels.go).
//   - A group that only subscribes to the topic notices the change with its next heartbeat, which
//     reads topicChanges, the broker's list of recently changed topics. hashTopics then shows whether the group's own
//     topics differ from those for which its assignment was computed.

// announceTopicChange adds a change to topicChanges, where heartbeats find it. It returns the step to run
// on each group that has stored something about the changed topics. The step removes the group's offsets
// for the deleted partitions, including those that a mirror has copied, and writes their tombstones.
func (c *Coordinator) announceTopicChange(change coordinator.MetadataChange) coordinator.MetadataStep[*group, action] {
	deleted := map[string][]protocol.TopicPartition{}
	for _, tp := range change.Deleted {
		deleted[tp.Topic] = append(deleted[tp.Topic], tp)
	}
	if env := c.settings.Env; env != nil { // nil if there are only classic groups, which do not read topicChanges
		names := slices.Concat(change.Created, slices.Collect(maps.Keys(deleted))) // Created includes the expanded topics
		env.latestTopicChanges.Store(env.topicChanges().with(names))
	}
	return func(g *group, now time.Time, fx *effects) {
		if s, isShare := g.membership.(*shareMembership); isShare {
			s.applyTopicChange(now, &change, fx)
		}
		var withOffsets []protocol.TopicPartition // the deleted partitions for which the group has an offset
		for _, topic := range g.offsets.topics() {
			withOffsets = append(withOffsets, g.offsets.keepThoseWithOffset(deleted[topic])...)
		}
		removal := g.removeFromMemory(now, withOffsets)
		for topic := range g.copies.topics { // a partition may have a mirror's copied offset, but no committed one
			for _, tp := range deleted[topic] {
				g.copies.drop(tp, removal)
			}
		}
		if !removal.empty() {
			g.writeRemoval(removal, fx)
		}
	}
}

// maxTopicChanges is how many names topicChanges keeps. A group that has missed more looks at all its topics.
const maxTopicChanges = 1024

// topicChanges has the names of the topics that were last created, deleted or expanded. It is immutable.
//
// A change reaches the cluster's snapshot before it reaches topicChanges. A group that reads
// topicChanges first and the snapshot afterwards therefore misses nothing.
type topicChanges struct {
	count uint64   // how many names were added since the broker started
	last  []string // the most recent names, the newest last
}

// with returns a copy to which the names are added.
func (t topicChanges) with(names []string) *topicChanges {
	all := slices.Concat(t.last, names)
	kept := all[max(len(all)-maxTopicChanges, 0):]
	return &topicChanges{count: t.count + uint64(len(names)), last: slices.Clone(kept)}
}

// since returns the names that were added after an earlier count. complete is false if some are forgotten.
func (t topicChanges) since(count uint64) (names []string, complete bool) {
	missed := t.count - count
	if missed > uint64(len(t.last)) {
		return nil, false
	}
	return t.last[len(t.last)-int(missed):], true
}

// hashTopics returns a hash of the ids, names and partition counts of the topics that exist,
// and the sum of the counts. The hash is a sum over the topics, so their order does not matter.
// It is stored, so it must not change between releases.
func hashTopics(snapshot *cluster.Snapshot, names iter.Seq[string]) (hash int64, partitions int) {
	var b []byte
	h := fnv.New64a()
	for name := range names {
		if id, n, ok := assignableTopic(snapshot, name); ok {
			b = wire.AppendInt32(b[:0], n)
			b = append(b, id[:]...)
			b = append(b, name...)
			h.Reset()
			h.Write(b)
			hash += int64(h.Sum64())
			partitions += int(n)
		}
	}
	return hash, partitions
}
