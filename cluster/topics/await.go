package topics

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
)

// await waits until done is true for every topic in wanted, or the deadline passes. It
// returns the topics for which it is not. A change of the view costs little: finished topics
// are not checked again, and the check stops at the first unfinished one.
func (m *Manager) await(ctx context.Context, deadline time.Time, wanted map[string]int32, done func(s *cluster.Snapshot, name string, partitions int32) bool) (missing map[string]bool) {
	left := slices.Collect(maps.Keys(wanted))
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	last, _ := m.view.Wait(ctx, func(s *cluster.Snapshot) bool { // after an error, left has the result
		for len(left) > 0 && done(s, left[0], wanted[left[0]]) {
			left = left[1:]
		}
		return len(left) == 0
	})
	missing = map[string]bool{}
	for _, name := range left {
		if !done(last, name, wanted[name]) {
			missing[name] = true
		}
	}
	return missing
}

// hasLeaders reports whether partitions 0 to partitions-1 of a topic have leaders.
func hasLeaders(s *cluster.Snapshot, name string, partitions int32) bool {
	t, ok := s.Topic(name)
	if !ok || len(t.Partitions) < int(partitions) {
		return false
	}
	for i := range partitions {
		if p, ok := t.Partition(i); !ok || p.Leader == cluster.NoLeader {
			return false
		}
	}
	return true
}

// isGone reports whether the topic does not exist.
func isGone(s *cluster.Snapshot, name string, _ int32) bool {
	_, ok := s.Topic(name)
	return !ok
}
