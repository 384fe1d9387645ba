package share

import (
	"github.com/gracchus-mq/gracchus/cluster"
)

// Each broker applies a group's prefetch on its own. With a prefetch of 1 and three leaders, a client gets three jobs at once, and
// may finish two of them before it begins the third. This file lengthens the acquisition locks, so that the third lock does not
// expire meanwhile. Manager.checkHolders calls it periodically.

// stretchLocks makes each lock of the member last leaderCount × the lock duration, counted from the record's delivery. Repeated calls
// thus do not add up.
func (s *session) stretchLocks(leaderCount int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if leaderCount <= 1 || !s.mayWaitBehindOtherBrokers() {
		return
	}
	for _, p := range s.attached() {
		p.stretchLocks(s.holder, leaderCount)
	}
}

// mayWaitBehindOtherBrokers reports whether a lock could expire while its record waits in the client behind jobs from other brokers.
// That cannot happen if locks last as long as the session, or if the client asks one broker at a time. The caller holds s.mu.
func (s *session) mayWaitBehindOtherBrokers() bool {
	rules := s.rules()
	hasPrefetchAndTimedLocks := rules.Prefetch != 0 && !rules.SessionLock
	return hasPrefetchAndTimedLocks && !s.client.fetchesRoundRobin && len(s.manager.cfg.View.Snapshot().Brokers()) > 1
}

// countLeaders returns the number of brokers that lead partitions of some topics.
func countLeaders(view *cluster.Snapshot, topics [][16]byte) int {
	leaders := map[int32]bool{}
	for _, id := range topics {
		if t, known := view.TopicByID(id); known {
			for i := range t.Partitions {
				leaders[t.Partitions[i].Leader] = true
			}
		}
	}
	return len(leaders)
}
