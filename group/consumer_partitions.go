package group

import (
	"bytes"
	"cmp"
	"iter"
	"slices"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol"
)

// TopicPartitions are some partitions of a topic.
type TopicPartitions struct {
	ID         protocol.TopicID
	Name       string // only in descriptions
	Partitions []int32
}

// memberPartition is a partition in a member's assignment or target.
type memberPartition struct {
	partitionID
	epoch int32 // the member epoch since which it is assigned; 0 in a target
}

type partitionID struct {
	topic protocol.TopicID
	index int32
}

func (p partitionID) compare(q partitionID) int {
	return cmp.Or(bytes.Compare(p.topic[:], q.topic[:]), cmp.Compare(p.index, q.index))
}

// assignment is a set of partitions, sorted by topic id and index. It is immutable, so it can be read
// without the group's lock.
type assignment []memberPartition

// sortedAssignment makes an assignment of a list, which it changes.
func sortedAssignment(list []memberPartition) assignment {
	slices.SortFunc(list, func(a, b memberPartition) int { return a.compare(b.partitionID) })
	return slices.CompactFunc(list, func(a, b memberPartition) bool { return a.partitionID == b.partitionID })
}

func (a assignment) find(id partitionID) (int, bool) {
	return slices.BinarySearchFunc(a, id, func(p memberPartition, id partitionID) int { return p.compare(id) })
}

func (a assignment) has(id partitionID) bool {
	_, found := a.find(id)
	return found
}

// filter returns the partitions for which keep is true. It calls keep once for each, in order.
func (a assignment) filter(keep func(partitionID) bool) assignment {
	for i, p := range a {
		if keep(p.partitionID) {
			continue
		}
		kept := slices.Clone(a[:i])
		for _, p := range a[i+1:] {
			if keep(p.partitionID) {
				kept = append(kept, p)
			}
		}
		if len(kept) == 0 {
			return nil
		}
		return kept
	}
	return a
}

func (a assignment) without(b assignment) assignment {
	return a.filter(func(id partitionID) bool { return !b.has(id) })
}

// with returns the union of two assignments that have no partition in common.
func (a assignment) with(b assignment) assignment {
	if len(b) == 0 {
		return a
	}
	return sortedAssignment(slices.Concat(a, b))
}

// since returns the same partitions with another epoch.
func (a assignment) since(epoch int32) assignment {
	a = slices.Clone(a)
	for i := range a {
		a[i].epoch = epoch
	}
	return a
}

// containsAny reports whether a has one of the partitions in list.
func (a assignment) containsAny(list []TopicPartitions) bool { return a.search(list, true) }

// containsAll reports whether a has all partitions in list.
func (a assignment) containsAll(list []TopicPartitions) bool { return !a.search(list, false) }

// search reports whether has returns want for a partition in list.
func (a assignment) search(list []TopicPartitions, want bool) bool {
	for _, t := range list {
		for _, index := range t.Partitions {
			if a.has(partitionID{t.ID, index}) == want {
				return true
			}
		}
	}
	return false
}

// topics iterates over the parts of the assignment that have one topic each.
func (a assignment) topics() iter.Seq[assignment] {
	return func(yield func(assignment) bool) {
		for rest := a; len(rest) > 0; {
			n := 1
			for n < len(rest) && rest[n].topic == rest[0].topic {
				n++
			}
			if !yield(rest[:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

func (a assignment) topicCount() (n int) {
	for range a.topics() {
		n++
	}
	return n
}

// byTopic returns the assignment for a response. The result is not nil.
func (a assignment) byTopic() []TopicPartitions {
	list, indexes := make([]TopicPartitions, 0, a.topicCount()), make([]int32, len(a))
	for i, p := range a {
		indexes[i] = p.index
	}
	for part := range a.topics() {
		list = append(list, TopicPartitions{ID: part[0].topic, Partitions: indexes[:len(part):len(part)]})
		indexes = indexes[len(part):]
	}
	return list
}

// named is byTopic with the names of the topics. It leaves out topics that do not exist.
func (a assignment) named(s *cluster.Snapshot) []TopicPartitions {
	all := a.byTopic()
	list := all[:0]
	for _, t := range all {
		if topic, exists := s.TopicByID(t.ID); exists {
			t.Name = topic.Name
			list = append(list, t)
		}
	}
	return list
}

// assignableTopic finds a topic and its number of partitions. A topic without an id cannot be assigned.
func assignableTopic(s *cluster.Snapshot, name string) (id protocol.TopicID, partitions int32, ok bool) {
	t, exists := s.Topic(name)
	if !exists || t.ID.IsZero() || len(t.Partitions) == 0 {
		return id, 0, false
	}
	return t.ID, partitionCount(t), true
}
