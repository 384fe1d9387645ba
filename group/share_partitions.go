package group

import (
	"bytes"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
)

// sharePartitions lists the partitions for which the share coordinator may hold a state of a group.
//
// A partition is listed as "initializing" before its state is created, and as "initialized" afterwards. It stays listed until the
// state is deleted. That way no state is left behind when the group is deleted.
type sharePartitions map[protocol.TopicID]*shareTopicState

// shareTopicState is one topic in sharePartitions. The slices are sorted and never changed.
type shareTopicState struct {
	name                      string
	initializing, initialized []int32 // only initialized partitions are assigned to members
	deleting                  bool    // the topic's states are being deleted; both slices are empty then
	// firstAdded is the first partition that was created after the group began to use the topic.
	// The group reads this and later partitions from offset 0, so that it misses none of their records.
	firstAdded int32
}

// listedEnd returns the number after the last listed partition.
func (t *shareTopicState) listedEnd() (end int32) {
	for _, sorted := range [][]int32{t.initializing, t.initialized} {
		if len(sorted) > 0 {
			end = max(end, sorted[len(sorted)-1]+1)
		}
	}
	return end
}

// ids returns the ids of the topics in ascending order.
func (s sharePartitions) ids() []protocol.TopicID {
	return slices.SortedFunc(maps.Keys(s), func(a, b protocol.TopicID) int { return bytes.Compare(a[:], b[:]) })
}

func (t *shareTopicState) has(partition int32) bool {
	return hasSorted(t.initialized, partition) || hasSorted(t.initializing, partition)
}

func hasSorted(sorted []int32, n int32) bool {
	_, found := slices.BinarySearch(sorted, n)
	return found
}

// markInitializing lists partitions as initializing, unless they are listed already. It adds their topic if necessary.
func (s sharePartitions) markInitializing(name string, t ShareTopic) {
	listed := s[t.ID]
	if listed == nil {
		listed = &shareTopicState{name: name}
		s[t.ID] = listed
	}
	unlisted := slices.DeleteFunc(slices.Clone(t.Partitions), listed.has)
	listed.initializing = sortedUnion(listed.initializing, unlisted)
}

// markInitialized moves partitions from initializing to initialized, unless their topic is not listed or its states are being
// deleted. It reports whether anything changed.
func (s sharePartitions) markInitialized(t ShareTopic) bool {
	listed := s[t.ID]
	if listed == nil || listed.deleting {
		return false
	}
	before := len(listed.initialized)
	listed.initialized = sortedUnion(listed.initialized, t.Partitions)
	listed.initializing = slices.DeleteFunc(slices.Clone(listed.initializing), func(n int32) bool { return hasSorted(listed.initialized, n) })
	return len(listed.initialized) > before
}

func sortedUnion(a, b []int32) []int32 {
	union := slices.Concat(a, b)
	slices.Sort(union)
	return slices.Compact(union)
}

// recordBytes is an upper bound of the size of the record that stores s in __consumer_offsets.
func (s sharePartitions) recordBytes() (n int) {
	for _, t := range s {
		n += shareTopicRecordBytes(t.name, len(t.initializing)+len(t.initialized))
	}
	return n
}

// shareTopicRecordBytes is an upper bound of one topic's size in that record. It counts the name
// twice, because the topic may be both among the initializing and among the initialized topics.
func shareTopicRecordBytes(name string, partitions int) int {
	const (
		perTopic     = 32 // the topic id, the lengths and the tags
		perPartition = 4
	)
	return 2*(perTopic+len(name)) + perPartition*partitions
}
