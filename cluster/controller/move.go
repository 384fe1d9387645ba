package controller

import (
	"slices"

	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// move is the progress of one partition's reassignment. This file begins moves, and move_steps.go carries them on.
//
// The topic's znode names the replicas that are added and removed. It is written at the start of a move, and again at its end,
// when the removed replicas have been deleted. Any controller can therefore continue a move, even a Kafka controller.
type move struct {
	// assignmentInZnode is the assignment in the topic's znode. Brokers are told partition.assignment instead. A removed replica
	// disappears from partition.assignment when it leaves the ISR, and from the znode only after its log has been deleted.
	assignmentInZnode zkmeta.ReplicaAssignment
	// abandoned holds the replicas that a cancelled or replaced move has added. They leave without waiting for the target replicas.
	// For example, a move from [1 2] to [1 3] is replaced by a move to [1 4]. Replica 3 is abandoned and leaves at once.
	// Replica 2 leaves when replica 4 is in sync.
	abandoned []int32
	// assignedInEpoch is the leader epoch in which the assignment changed. The replicas learn of the change with the next leader epoch.
	assignedInEpoch int32
	// leaversAreRemoved means that replicas have left the ISR and partition.assignment, and that the znode is still to be written.
	leaversAreRemoved bool
	// deletingBrokers holds the live brokers whose replicas have left, and that have still to delete them.
	deletingBrokers map[int32]bool
}

// planMove returns the assignment that moves a partition to the target replicas, or back to its original ones if target is nil. It
// also returns the abandoned replicas. The assignment keeps them until they have left: one of them may lead, or be the only one in sync.
func (p *partition) planMove(target []int32) (next zkmeta.ReplicaAssignment, abandoned []int32) {
	current := p.withoutAbandoned()
	if target == nil {
		target = current.Origin()
	}
	if !p.hasStateZnode {
		return zkmeta.ReplicaAssignment{Replicas: target}, nil
	}
	// ReassignTo keeps the target and the original replicas. If a move from [1 2] to [1 3] gets the target [1 4], those are [1 4 2].
	// The partition has [1 3 2] at present, so 3 is abandoned.
	next = current.ReassignTo(target)
	abandoned = lists.Without(p.assignment.Replicas, next.Replicas)
	next.Replicas = slices.Concat(next.Replicas, abandoned)
	next.Removing = slices.Concat(next.Removing, abandoned)
	return next, abandoned
}

func (p *partition) withoutAbandoned() zkmeta.ReplicaAssignment {
	if p.move == nil || len(p.move.abandoned) == 0 {
		return p.assignment
	}
	return withoutLeavers(p.assignment, p.move.abandoned)
}

func withoutLeavers(a zkmeta.ReplicaAssignment, leavers []int32) zkmeta.ReplicaAssignment {
	return zkmeta.ReplicaAssignment{
		Replicas: lists.Without(a.Replicas, leavers),
		Adding:   a.Adding,
		Removing: lists.Without(a.Removing, leavers),
	}
}

// moveTo changes the assignment of a partition after the topic's znode has changed. next and abandoned are the results of
// planMove. A partition without a state has no replicas yet, so it only gets the new assignment.
func (s *state) moveTo(p *partition, next zkmeta.ReplicaAssignment, abandoned []int32) {
	m := &move{assignmentInZnode: next, abandoned: abandoned, assignedInEpoch: p.state.LeaderEpoch}
	if p.move != nil { // if replicas have just left in an earlier move, the new move first waits for their deletion
		m.leaversAreRemoved = p.move.leaversAreRemoved
		m.deletingBrokers = p.move.deletingBrokers
	}
	// A replica that is assigned again must no longer be deleted. s.undeleted has the replicas that await their deletion.
	for _, id := range next.Replicas {
		delete(m.deletingBrokers, id)
		delete(s.undeleted[p.Topic], replicaID{p.TopicPartition, id})
	}
	s.setAssignment(p, next)
	if p.hasStateZnode {
		p.move = m
		s.queueMove(p)
	} else {
		s.removeMove(p)
	}
}

// adoptMove continues a move that an earlier controller began. It is called when a partition's state was just read. The
// znodes show a move in two ways: a reassignment is in progress, or the leader or an ISR member is not in the assignment.
// The second case arises if Kafka's controller stops being the controller while it cancels a reassignment.
func (s *state) adoptMove(p *partition) {
	znode := p.assignment // p has no move yet, so its assignment is still the one in the znode
	abandoned := lists.Without(p.state.ISR, znode.Replicas)
	leader := p.state.Leader
	if leader != zkmeta.NoLeader && !slices.Contains(znode.Replicas, leader) && !slices.Contains(abandoned, leader) {
		abandoned = append(abandoned, leader)
	}
	if len(abandoned) == 0 && !znode.Reassigning() {
		return
	}
	s.setAssignment(p, zkmeta.ReplicaAssignment{
		Replicas: slices.Concat(znode.Replicas, abandoned),
		Adding:   znode.Adding,
		Removing: slices.Concat(znode.Removing, abandoned),
	})
	p.move = &move{assignmentInZnode: znode, abandoned: abandoned, assignedInEpoch: p.state.LeaderEpoch}
	s.queueMove(p)
}

// queueMove queues a partition's move for its next step. p.move must not be nil.
func (s *state) queueMove(p *partition) {
	s.moving[p.TopicPartition] = p
	s.dueMoves.set(p.topic, p.Partition, p)
}

// queueAllMoves queues all moves for their next step. It is called when a broker or a log directory has changed.
func (s *state) queueAllMoves() {
	for _, p := range s.moving {
		s.dueMoves.set(p.topic, p.Partition, p)
	}
}

func (s *state) removeMove(p *partition) {
	p.move = nil
	delete(s.moving, p.TopicPartition)
	s.dueMoves.delete(p.topic, p.Partition)
}

// isNewOn reports whether a reassignment adds the replica on a broker, and that replica is in neither the ISR nor the ELR. Only then
// may the broker create the log in any log directory, without suspecting that it has lost records. A member of the ELR has been in
// sync, so it must not mistake a lost log for a new one.
func (p *partition) isNewOn(id int32) bool {
	return slices.Contains(p.assignment.Adding, id) && !slices.Contains(p.state.ISR, id) && !slices.Contains(p.state.ELR, id)
}
