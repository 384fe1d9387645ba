package controller

import (
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file maintains two indexes, so that the controller need not scan all partitions of a large cluster:
//
//   - state.assigned has, for each broker, the partitions with a replica on it.
//   - state.notPreferred has the partitions that are not led by their preferred replica.

type partitionSet map[*partition]struct{}

func (s *state) setAssignment(p *partition, a zkmeta.ReplicaAssignment) {
	s.removeFromIndexes(p)
	p.assignment = a
	for _, id := range a.Replicas {
		if s.assigned[id] == nil {
			s.assigned[id] = partitionSet{}
		}
		s.assigned[id][p] = struct{}{}
	}
	s.indexPreferred(p)
}

func (s *state) removeFromIndexes(p *partition) {
	for _, id := range p.assignment.Replicas {
		delete(s.assigned[id], p)
		if len(s.assigned[id]) == 0 {
			delete(s.assigned, id)
		}
	}
	delete(s.notPreferred, p)
}

func (s *state) indexPreferred(p *partition) {
	// A new partition has no state znode in ZooKeeper yet, and so no leader to compare.
	if p.hasStateZnode && p.state.Leader != p.preferred() {
		s.notPreferred[p] = struct{}{}
	} else {
		delete(s.notPreferred, p)
	}
}

// hostedBy returns the partitions that have a replica on one of these brokers, sorted by topic and number. It returns only
// partitions in use: those that have a state, and are not being deleted.
func (s *state) hostedBy(brokers ...int32) []*partition {
	var hosted []*partition
	for _, id := range brokers {
		for p := range s.assigned[id] {
			if p.inUse() {
				hosted = append(hosted, p)
			}
		}
	}
	sortPartitions(hosted)
	return slices.Compact(hosted)
}

func (s *state) topicsInOrder() []*topic {
	return slices.SortedFunc(maps.Values(s.topics), func(a, b *topic) int { return strings.Compare(a.name, b.name) })
}
