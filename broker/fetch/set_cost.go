package fetch

import "github.com/gracchus-mq/gracchus/internal/sys/budget"

// This file estimates the memory of a partitionSet, its cost. If the set belongs to a session, the sessionCache counts that cost
// in the budget of sessions. Otherwise the method charge counts it in the budget of waiting fetches.

// The bytes of the parts of a set. They include the watches on its partitions, and the fetch that waits for records.
// TestFetchCostIsTheMemory in package api compares these numbers with the heap.
const (
	setBytes       = 2048 // includes the session
	topicBytes     = 170  // without its name
	partitionBytes = 190
)

// cost returns the memory of the set. Removed partitions count until new ones take their places.
func (s *partitionSet) cost() int64 {
	return setBytes + int64(cap(s.entries))*partitionBytes + s.topicsCost
}

func topicCost(name string) int64 { return topicBytes + int64(len(name)) }

// smallSetPartitions (8) is the number of partitions up to which a set counts as small.
const smallSetPartitions = FewResults

// charge counts a set without a session in a budget until discharge, and reports whether it fits. A later call counts only the change.
//
// A small set always fits, even if it exceeds the budget. The excess is bounded, because a connection has only one set without a
// session. And a refusal would save nothing, because a light wait has a fixed cost near that of a small set.
func (s *partitionSet) charge(b *budget.Counter) bool {
	more := s.cost() - s.charged
	switch {
	case more == 0:
		return true
	case more < 0 || cap(s.entries) <= smallSetPartitions:
		b.Add(more) // unlike TryAdd, it ignores the limit
	default:
		if !b.TryAdd(more) {
			return false
		}
	}
	s.budget = b
	s.charged += more
	return true
}

// discharge undoes charge.
func (s *partitionSet) discharge() {
	if s.charged > 0 {
		s.budget.Add(-s.charged)
		s.charged = 0
	}
}
