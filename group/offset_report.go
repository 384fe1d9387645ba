package group

import (
	"cmp"
	"iter"
	"slices"
)

// AllOffsets iterates over the committed offsets of all groups that this broker coordinates, together with the
// ids of the groups. They are sorted by group and partition. No group is locked while the loop's body runs.
func (c *Coordinator) AllOffsets() iter.Seq2[string, CommittedOffset] {
	return func(yield func(string, CommittedOffset) bool) {
		var offsets []CommittedOffset
		sorted := slices.SortedFunc(c.groups.Entries(), func(a, b *groupEntry) int { return cmp.Compare(a.Key, b.Key) })
		for _, e := range sorted {
			offsets = e.Lock().appendOffsets(offsets[:0])
			e.Unlock()
			slices.SortFunc(offsets, func(a, b CommittedOffset) int { return a.TopicPartition.Compare(b.TopicPartition) })
			for _, o := range offsets {
				if !yield(e.Key, o) {
					return
				}
			}
		}
	}
}

// ChangedOffsets calls changed for each group whose offsets have changed since the last call, and passes all committed offsets
// of that group. A call without offsets means that the group has none left, was deleted, or has moved. A group may be reported
// twice, and then the later report counts. The first call reports all groups.
//
// A call consumes the changes, so ChangedOffsets can have only one user. changed may run under the group's lock, and must not
// keep the slice.
func (c *Coordinator) ChangedOffsets(changed func(group string, offsets []CommittedOffset)) {
	changes := c.groups.TakeChanges()
	for _, id := range changes.Gone {
		changed(id, nil)
	}
	var offsets []CommittedOffset
	for id, g := range changes.Changed {
		offsets = g.appendOffsets(offsets[:0])
		changed(id, offsets)
	}
}

// TopicsRead returns the topics in which a group has committed offsets or, for a share group, share-partitions. It returns
// none for an unknown group, and an error if this broker cannot serve as the group's coordinator now.
func (c *Coordinator) TopicsRead(group string) ([]string, error) {
	e, err := c.groups.Get(group)
	if e == nil {
		return nil, err
	}
	g := e.Lock()
	defer e.Unlock()
	return g.topicsRead(), nil
}

func (g *group) topicsRead() []string {
	topics := g.offsets.topics()
	if s, isShare := g.membership.(*shareMembership); isShare {
		for _, t := range s.states.listedTopics {
			topics = append(topics, t.name)
		}
	}
	return topics
}
