package controller

import (
	"slices"
)

// This file tracks the replicas that a move takes away from a partition, until their brokers have deleted them. state.undeleted
// holds all such replicas. The move itself waits only for the live brokers, which are in move.deletingBrokers.

// removeLeavers removes replicas from the assignment, after they have left the ISR. Live brokers have to delete them
// now, and the others when they are back. There are two kinds of leavers:
//
//   - Original replicas leave when all target replicas are in sync. The move has then reached its target.
//   - Abandoned replicas leave at once. The move may then still have original replicas to remove, or target replicas that are
//     not in sync.
func (s *state) removeLeavers(p *partition, leavers []int32) {
	s.setAssignment(p, withoutLeavers(p.assignment, leavers))
	reachedTarget := len(p.assignment.Removing) == 0 && p.allInSync(p.assignment.Replicas)
	if reachedTarget {
		p.assignment.Adding = nil
	}
	p.move.abandoned = nil
	p.move.leaversAreRemoved = true
	p.move.deletingBrokers = map[int32]bool{}
	for _, id := range leavers {
		if b := s.brokers[id]; b != nil {
			delete(b.offline, p.TopicPartition) // a replica that has left no longer counts as offline
			if b.outbox != nil {                // the move does not wait for a broker that gets no requests
				p.move.deletingBrokers[id] = true
			}
		}
		if s.undeleted[p.Topic] == nil {
			s.undeleted[p.Topic] = map[replicaID]bool{}
		}
		s.undeleted[p.Topic][replicaID{p.TopicPartition, id}] = true
	}
}

// onRemovedReplicaDeleted handles a broker's response to the deletion of a replica that has left. The move goes on even if the
// deletion has failed (ok is false). The replica then stays in s.undeleted.
func (s *state) onRemovedReplicaDeleted(r replicaID, ok bool) {
	if ok {
		delete(s.undeleted[r.Topic], r)
	}
	if len(s.undeleted[r.Topic]) == 0 {
		delete(s.undeleted, r.Topic)
	}
	if p, known := s.partition(r.TopicPartition); known && p.move != nil && p.move.deletingBrokers[r.broker] {
		delete(p.move.deletingBrokers, r.broker)
		s.queueMove(p)
	}
}

// stopAwaitingDeletionsOn handles a broker whose registration has ended. Moves do not wait for it.
func (s *state) stopAwaitingDeletionsOn(id int32) {
	for _, p := range s.moving {
		delete(p.move.deletingBrokers, id)
	}
	s.queueAllMoves()
}

// deleteRemovedReplicasOn asks brokers that have registered again to delete the replicas that moves removed while they were offline.
func (m *mover) deleteRemovedReplicasOn(b *brokerUpdates, brokers []int32) {
	for _, replicasOfTopic := range m.st.undeleted {
		for r := range replicasOfTopic {
			if p, known := m.st.partition(r.TopicPartition); known && slices.Contains(brokers, r.broker) {
				b.addStop(r.broker, r.TopicPartition, stop{leaderEpoch: p.state.LeaderEpoch, remove: true})
			}
		}
	}
}
