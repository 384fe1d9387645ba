package group

import (
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/share/state"
)

// This file decides at which offset a share group starts in a partition. The group decides that when it "initializes" the
// partition: it asks the share coordinator to create a state for it.
//
// Suppose that the group begins to use a topic with partitions 0 to 3. For these, share.auto.offset.reset applies. The group
// stores the number 4 as the topic's firstAdded. Partitions from 4 on are "added" later, and start at offset 0. If they
// started at their end, the group would skip the records that producers write before its first fetch.
//
// A topic is "missing" if the group wanted it before it existed. Once it is created, all its partitions count as added.
//
// A topic or partition that the group uses is called "listed". shareStates holds the listed and the missing
// topics, and one record stores both.

// maxMissingTopics limits shareStates.missingTopics. The oldest names are dropped.
const maxMissingTopics = 100

// startOffset returns the start offset for a new state of a partition. It is 0 for an added partition. It is also 0 for an
// initialized one: that gets a new state only if its old one is lost, and any record may then be unfinished. Otherwise it is
// state.NoOffset, which leaves the choice to share.auto.offset.reset.
func (t *shareTopicState) startOffset(partition int32) int64 {
	if partition >= t.firstAdded || hasSorted(t.initialized, partition) {
		return 0
	}
	return state.NoOffset
}

// listAsInitializing records that partitions of a topic are being initialized, unless they are listed already. For a topic that is
// new to the group, it also determines firstAdded.
func (states *shareStates) listAsInitializing(t *cluster.Topic, partitions []int32) {
	isNew := states.listedTopics[t.ID] == nil
	states.listedTopics.markInitializing(t.Name, ShareTopic{t.ID, partitions}) // adds the topic if it is new
	if i := slices.Index(states.missingTopics, t.Name); i >= 0 {
		states.missingTopics = slices.Delete(states.missingTopics, i, i+1) // firstAdded stays 0, so all partitions count as added
	} else if isNew {
		states.listedTopics[t.ID].firstAdded = partitionCount(t) // only future partitions count as added
	}
}

func partitionCount(t *cluster.Topic) int32 {
	if len(t.Partitions) == 0 {
		return 0
	}
	return t.Partitions[len(t.Partitions)-1].ID + 1
}

// rememberMissingTopic adds a name to the missing topics, and reports whether it did. bytesLeft is the number of bytes
// that are left in the group's record.
func (states *shareStates) rememberMissingTopic(name string, bytesLeft int) bool {
	fits := topicNameBytes(name) <= bytesLeft
	if !fits || slices.Contains(states.missingTopics, name) || protocol.ValidateTopicName(name) != nil {
		return false
	}
	states.missingTopics = append(states.missingTopics, name)
	states.missingTopics = slices.Delete(states.missingTopics, 0, max(len(states.missingTopics)-maxMissingTopics, 0))
	return true
}

// rememberMissingSubscriptions calls rememberMissingTopic for the members' topics that do not exist in view, the cluster's metadata.
func (states *shareStates) rememberMissingSubscriptions(view *cluster.Snapshot, members []*shareMember, bytesLeft int) (changed bool) {
	names := map[string]bool{}
	for _, m := range members {
		for _, name := range m.topics {
			if _, exists := view.Topic(name); !exists && len(names) < maxMissingTopics {
				names[name] = true
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if states.rememberMissingTopic(name, bytesLeft) {
			changed = true
			bytesLeft -= topicNameBytes(name)
		}
	}
	return changed
}

// topicNameBytes is an upper bound of the size of the given topic names, in the record and in memory.
func topicNameBytes(names ...string) (n int) {
	for _, name := range names {
		n += shareNameBytes + len(name)
	}
	return n
}
