package controller

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/cluster/election"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// mover carries out moves. Only the event loop uses it. The constants of moveStep describe the four steps of a move.
type mover struct {
	*shared
	writer  *stateWriter
	creator *creator

	znodeRequests znodeRequests // the moves that tools before Kafka 2.4 have requested in /admin/reassign_partitions
	topicsToWrite []*topic      // the topics whose moves wait for a write of the topic's znode
	nextStepDone  chan struct{} // is closed, and replaced, after each step of moves

	// Each sizer limits how many items one call handles, so that the event loop does not block for long.
	requestSizer batchSizer
	stepSizer    batchSizer // for the partitions in continueMoves
	writeSizer   batchSizer // for the topics in writeZnodes
}

type plannedStep struct {
	step    moveStep
	leavers []int32
}

// continueMoves takes some of the partitions that may be ready for a step, and does the next step of each. The last step of a move
// writes the topic's znode. That step is only queued here, so that the partitions of a topic share one write.
func (m *mover) continueMoves() error {
	begin := time.Now()
	due := m.st.dueMoves.take(m.stepSizer.size())
	sortPartitions(due)
	// The writer calls planStep for each partition, writes the state that it returns, and then calls onStateWritten. plans carries the
	// chosen step from the first call to the second.
	plans := make(map[*partition]plannedStep, len(due))
	planStep := func(p *partition) (zkmeta.PartitionState, bool) {
		step, leavers := m.st.nextStep(p)
		plans[p] = plannedStep{step: step, leavers: leavers}
		return m.st.stateAfter(p, step, leavers) // false if the step leaves the leader and the ISR alone
	}
	onStateWritten := func(b *brokerUpdates, p *partition) { m.completeStep(b, p, plans[p]) }
	if err := m.writer.update(due, planStep, onStateWritten); err != nil {
		return err
	}
	m.stepSizer.recordStep(len(due), begin)
	for _, p := range due {
		if plans[p].step == stepWriteZnode {
			m.queueZnodeWrite(p)
		}
	}
	m.signalProgress()
	return nil
}

// completeStep does the rest of a step after the partition's new state is in ZooKeeper. b collects the requests to the brokers.
func (m *mover) completeStep(b *brokerUpdates, p *partition, plan plannedStep) {
	switch plan.step {
	case stepElect:
		// This status keeps the old replicas from leaving until the new leader has confirmed that it leads.
		p.leaderStatus = election.LeaderUnconfirmed
	case stepRemoveLeavers:
		m.st.removeLeavers(p, plan.leavers)
		for _, id := range plan.leavers {
			b.addStop(id, p.TopicPartition, stop{leaderEpoch: p.state.LeaderEpoch, remove: true})
		}
	}
	m.logger.Debug("a partition moves", "partition", p.TopicPartition, "step", plan.step, "replicas", p.assignment.Replicas,
		"adding", p.assignment.Adding, "removing", p.assignment.Removing,
		"leader", p.state.Leader, "isr", p.state.ISR, "leader epoch", p.state.LeaderEpoch)
	b.announce(p)
}

// signalProgress wakes the requests that wait for moves.
func (m *mover) signalProgress() {
	close(m.nextStepDone)
	m.nextStepDone = make(chan struct{})
}

// endMovesOfDeleted ends the moves in topics that are about to be deleted. It writes all replicas, old
// and new, to the topics' znodes, so that the next controller also knows which replicas to delete.
func (m *mover) endMovesOfDeleted(topics []*topic) error {
	assignments := newAssignments{}
	for _, topic := range topics {
		for _, p := range topic.partitions {
			m.znodeRequests.remove(p.TopicPartition)
			if p.move != nil {
				assignments.add(p, p.oldAndNewReplicas())
			}
		}
	}
	if _, err := m.writeAssignments(assignments); err != nil {
		return err
	}
	for topic, partitions := range assignments {
		for number, a := range partitions {
			p := topic.partitions[number]
			m.st.setAssignment(p, a)
			m.st.removeMove(p)
		}
	}
	return nil
}

// oldAndNewReplicas returns an assignment with both the old and the new replicas of a move. It is for a partition whose topic is
// being deleted, because all of them must be deleted.
func (p *partition) oldAndNewReplicas() zkmeta.ReplicaAssignment {
	// Between stepRemoveLeavers and stepWriteZnode, the leavers are gone from p.assignment, but are still in the znode.
	onlyInZnode := lists.Without(p.inZnode().Replicas, p.assignment.Replicas)
	return zkmeta.ReplicaAssignment{Replicas: slices.Concat(p.assignment.Replicas, onlyInZnode)}
}
