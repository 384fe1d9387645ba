package cluster

import (
	"cmp"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
)

// merger builds the next snapshot of the cluster's metadata from the previous one and from the controller's updates.
//
// A snapshot has statistics about its partitions, such as the number of replicas on each broker. The merger subtracts each old state
// from them, and adds each new one.
type merger struct {
	next *Snapshot
	// The two snapshots share their maps at first. These fields say which maps have been copied, and are safe to change.
	ownedTopics [Shards]bool
	ownedIDs    [Shards]bool
	ownedCounts bool
	removed     []protocol.TopicPartition // the partitions that the merge has removed
}

func (m *merger) merge(u TopicUpdate) {
	old, existed := m.next.Topic(u.Name)
	newID := u.ID
	var kept []Partition // the old partitions into which the update is merged
	switch {
	case !existed: // a new topic has no old partitions
	case newID.IsZero() || newID == old.ID: // the same topic; an update without an id is matched by its name, and keeps the old id
		newID = old.ID
		kept = old.Partitions
	case old.ID.IsZero(): // the same topic, which gets its id now
		kept = old.Partitions
	case u.OnlyDeletes():
		return // the ids differ, so this deletes an earlier topic; the name has been used for a new one since
	default:
		// A different id means a different topic. Keep nothing of the old one.
		m.subtractFromStatistics(old)
		for _, p := range old.Partitions {
			m.removed = append(m.removed, protocol.TopicPartition{Topic: u.Name, Partition: p.ID})
		}
	}
	// Partition epochs can be compared only if the ids prove that the update is about the same topic.
	compareEpochs := existed && !u.ID.IsZero() && u.ID == old.ID
	partitions := m.mergePartitions(u.Name, kept, u.Partitions, compareEpochs)
	if existed && (old.ID != newID || len(partitions) == 0) {
		m.drop(old) // the topic must be stored again under its new id, or it is deleted
	}
	if len(partitions) == 0 {
		return
	}
	m.put(&Topic{Name: u.Name, ID: newID, Partitions: partitions})
}

// OnlyDeletes reports whether all partitions of the update are being deleted.
func (u TopicUpdate) OnlyDeletes() bool {
	return !slices.ContainsFunc(u.Partitions, func(p Partition) bool { return p.Leader != LeaderDuringDelete })
}

// mergePartitions applies changes to a sorted list of partitions, and returns another sorted list. It does not modify the slice old,
// but can overwrite the slice changes. The changes can be in any order (Kafka's controller uses hash order). Of two changes for the
// same partition, the later one wins.
//
// If compareEpochs is set, a state with a lower partition epoch does not replace a newer one. An
// older state can arrive later: the controller may have sent it on a connection that broke,
// and a newer one on the next connection.
func (m *merger) mergePartitions(topic string, old, changes []Partition, compareEpochs bool) []Partition {
	slices.SortStableFunc(changes, func(a, b Partition) int { return cmp.Compare(a.ID, b.ID) })
	// Without old partitions, the result is a subset of changes, and is built in place. It overwrites only changes that were read already.
	out := changes[:0]
	if len(old) > 0 {
		out = make([]Partition, 0, len(old)+countNew(old, changes))
	}
	for i, p := range changes {
		if i+1 < len(changes) && changes[i+1].ID == p.ID {
			continue // a later change of this partition follows
		}
		// Move the unchanged partitions before p to the result. If p is known, its old state is then old[0].
		n, known := searchPartition(old, p.ID)
		out = append(out, old[:n]...)
		old = old[n:]
		if known {
			// A deletion applies whatever its epoch is.
			if compareEpochs && p.Leader != LeaderDuringDelete && p.PartitionEpoch < old[0].PartitionEpoch {
				continue // the change is outdated, so old[0] remains as an unchanged partition
			}
			m.addToStatistics(&old[0], -1)
			old = old[1:]
		}
		switch {
		case p.Leader != LeaderDuringDelete:
			m.addToStatistics(&p, 1)
			out = append(out, p)
		case known: // a deletion; that of an unknown partition changes nothing
			m.removed = append(m.removed, protocol.TopicPartition{Topic: topic, Partition: p.ID})
		}
	}
	return append(out, old...)
}

// countNew returns the number of changed partitions that are not in old. It lets the caller allocate no more than it needs:
// a fail-over changes all partitions of a topic, but adds none.
func countNew(old, changes []Partition) (n int) {
	for i := range changes {
		if _, known := searchPartition(old, changes[i].ID); !known {
			n++
		}
	}
	return n
}
