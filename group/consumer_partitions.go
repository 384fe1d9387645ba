package group

import (
	"bytes"
	"cmp"
	"iter"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol"
)

// TopicPartitions are some partitions of a topic.
type TopicPartitions struct {
	ID         protocol.TopicID
	Name       string // set only in descriptions of groups, and for the endpoints of streams groups
	Partitions []int32
}

type partitionID struct {
	topic protocol.TopicID
	index int32
}

func (p partitionID) compare(q partitionID) int {
	return cmp.Or(bytes.Compare(p.topic[:], q.topic[:]), cmp.Compare(p.index, q.index))
}

// number and withNumber let the generic code for items read and replace the partition number.
func (p partitionID) number() int32                  { return p.index }
func (p partitionID) withNumber(n int32) partitionID { return partitionID{p.topic, n} }

// An assignment is a sorted set of partitions, and a memberPartition is one of its elements.
type (
	memberPartition = assignedItem[partitionID]
	assignment      = assignmentOf[partitionID]
)

// ownedPartitions are the partitions that a consumer says it owns. The type implements ownedItems.
type ownedPartitions []TopicPartitions

func (list *ownedPartitions) all() iter.Seq[partitionID] {
	return func(yield func(partitionID) bool) {
		for _, t := range *list {
			for _, index := range t.Partitions {
				if !yield(partitionID{t.ID, index}) {
					return
				}
			}
		}
	}
}

// byTopic returns an assignment for a response. The result is not nil.
func byTopic(a assignment) []TopicPartitions {
	list := make([]TopicPartitions, 0, a.chunkCount())
	for first, indexes := range a.numbersByChunk() {
		list = append(list, TopicPartitions{ID: first.topic, Partitions: indexes})
	}
	return list
}

// byTopicName is byTopic with the names of the topics. It leaves out topics that do not exist.
func byTopicName(a assignment, s *cluster.Snapshot) []TopicPartitions {
	all := byTopic(a)
	list := all[:0]
	for _, t := range all {
		if topic, exists := s.TopicByID(t.ID); exists {
			t.Name = topic.Name
			list = append(list, t)
		}
	}
	return list
}

// heldPartitions has the partitions that any member of the group holds. A member holds the partitions that it is assigned,
// and those that it has yet to give up. A held partition is given to no other member.
type heldPartitions struct{ ids map[partitionID]struct{} }

// isFree reports whether the partition is held by no member.
func (h *heldPartitions) isFree(id partitionID) bool {
	_, held := h.ids[id]
	return !held
}

// The following methods implement the interface owners, through which the generic code tracks who holds which item.

// availableTo reports whether m may get a partition: no member holds it, or m itself does, because it has yet to give it up.
func (h *heldPartitions) availableTo(m *consumerMember, id partitionID) bool {
	return h.isFree(id) || m.revoking.has(id)
}

func (h *heldPartitions) hold(_ *consumerMember, id partitionID)    { h.ids[id] = struct{}{} }
func (h *heldPartitions) release(_ *consumerMember, id partitionID) { delete(h.ids, id) }
func (h *heldPartitions) reset()                                    { h.ids = map[partitionID]struct{}{} }

// assignableTopic finds a topic and its number of partitions. A topic without an id cannot be assigned.
func assignableTopic(s *cluster.Snapshot, name string) (id protocol.TopicID, partitions int32, ok bool) {
	t, exists := s.Topic(name)
	if !exists || t.ID.IsZero() || len(t.Partitions) == 0 {
		return id, 0, false
	}
	return t.ID, partitionCount(t), true
}
