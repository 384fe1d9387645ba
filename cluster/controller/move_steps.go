package controller

import (
	"slices"

	"github.com/gracchus-mq/gracchus/cluster/election"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// moveStep is a step of a move.
type moveStep int

const (
	// In these two, the move stands still.
	stepWait          moveStep = iota // possibly for long, for example until replicas are in sync
	stepAwaitResponse                 // a broker will soon respond

	// A move takes these steps in order.
	stepAnnounce      // increase the leader epoch, so that the replicas learn the new assignment, and the added ones start to fetch
	stepElect         // elect one of the staying replicas, unless one leads already
	stepRemoveLeavers // remove the leavers from the ISR and the assignment; their brokers then delete them
	stepWriteZnode    // write the topic's znode; this ends the move if it has reached its target
)

// String returns the text for the log. The texts have the order of the constants.
func (s moveStep) String() string {
	return [...]string{"waits", "awaits a broker", "announced", "new leader", "replicas left", "ended"}[s]
}

// nextStep returns the next step of a partition's move. For stepElect and stepRemoveLeavers it also
// returns the leavers. It tests the steps from the last to the first, so that a move skips those that it does not need.
func (s *state) nextStep(p *partition) (step moveStep, leavers []int32) {
	m := p.move
	switch {
	case m == nil:
		return stepWait, nil
	case !p.hasStateZnode, p.status == statusDeleting, p.status == statusUnreadable: // there is no state that a step could change
		return stepWait, nil
	case len(m.deletingBrokers) > 0:
		return stepAwaitResponse, nil
	case m.leaversAreRemoved: // and no broker is still deleting them
		return stepWriteZnode, nil
	}
	hasLeader := p.state.Leader != zkmeta.NoLeader && s.onlineOrShuttingDown(p.state.Leader, p.TopicPartition)
	if leavers, isDue := p.dueRemoval(); isDue {
		if hasLeader && !slices.Contains(leavers, p.state.Leader) {
			return p.leaveOrWait(leavers)
		}
		if s.hasSuccessor(p, leavers) {
			return stepElect, leavers
		}
	}
	isAnnounced := p.state.LeaderEpoch > m.assignedInEpoch
	if hasLeader && !isAnnounced {
		return stepAnnounce, nil
	}
	return stepWait, nil
}

// dueRemoval reports whether it is time to remove replicas, and which. If a move only adds replicas, its removal has no leavers.
func (p *partition) dueRemoval() (leavers []int32, isDue bool) {
	keepsSameReplicas := !p.assignment.Reassigning() // for example, the move only changes their order
	if keepsSameReplicas || p.allInSync(p.assignment.Target()) {
		return p.assignment.Removing, true
	}
	// The replicas that a cancelled or replaced move has added need not wait for the target replicas.
	return p.move.abandoned, len(p.move.abandoned) > 0
}

// hasSuccessor reports whether one of the staying replicas can lead.
func (s *state) hasSuccessor(p *partition, leavers []int32) bool {
	return slices.ContainsFunc(p.assignment.Replicas, func(id int32) bool {
		return !slices.Contains(leavers, id) && slices.Contains(p.state.ISR, id) && s.online(id, p.TopicPartition)
	})
}

// leaveOrWait is nextStep for a partition whose leader stays. A leader may have lost records, for example in a power failure, and a
// leaver may be the only replica that has them, even a leaver outside the ISR. The leavers are therefore removed only after the
// leader has confirmed that it serves the partition.
func (p *partition) leaveOrWait(leavers []int32) (moveStep, []int32) {
	leaderHasConfirmed := p.leaderServes
	switch {
	case len(leavers) == 0 || leaderHasConfirmed:
		return stepRemoveLeavers, leavers
	case p.leaderStatus == election.LeaderWaiting: // the leader has responded that it first compares its log with the others
		return stepWait, nil
	}
	return stepAwaitResponse, nil
}

func (p *partition) allInSync(replicas []int32) bool {
	for _, id := range replicas {
		if !slices.Contains(p.state.ISR, id) {
			return false
		}
	}
	return true
}

// stateAfter returns the partition state that a step writes to ZooKeeper, or false if it writes none. s.choose computes the new
// leader and ISR by the rules of elections.
func (s *state) stateAfter(p *partition, step moveStep, leavers []int32) (zkmeta.PartitionState, bool) {
	isLeaver := func(id int32) bool { return slices.Contains(leavers, id) }
	switch step {
	case stepAnnounce:
		next := p.state
		next.LeaderEpoch++
		return next, true
	case stepElect:
		return s.choose(p, election.Event{Kind: election.LeaderReassigned, Leaves: isLeaver})
	case stepRemoveLeavers:
		return s.choose(p, election.Event{Kind: election.ReplicasRemoved, Leaves: isLeaver})
	}
	return p.state, false
}
