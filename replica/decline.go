package replica

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/election"
	"github.com/gracchus-mq/gracchus/cluster/logend"
)

// A replica can be elected although another replica, its "successor", has more records. The elected one then declines in two steps:
//
//  1. It proposes an ISR that has the successor. It may do so, because ZooKeeper names it as the leader.
//  2. It responds to the controller as if its log directory had failed. The controller then elects the successor,
//     with an ordinary clean election.
//
// Setting elections.mustAskForRoles makes the broker ask the controller for another LeaderAndIsr request. It needs one at two points:
//
//   - For step 2, which needs a request to respond to. The broker has already answered the request of the election.
//   - After the new election, to become a follower. The controller sends no role to a replica that it treats as offline.
//
// Only the goroutine of elections.run uses mustAskForRoles, so that field needs no lock.

// ErrDeclined is the response of step 2. It wraps kerr.KafkaStorageError, although no disk has failed.
var ErrDeclined = fmt.Errorf("another replica has more records: %w", kerr.KafkaStorageError)

// succession is an election in which a successor should lead instead of this replica.
type succession struct {
	partition *Partition
	elected   *electionState       // has the role in which this broker was elected
	decision  election.Decision    // its State names the successor as the leader, and has the ISR to propose
	logs      map[int32]logend.Log // where the log of each replica ends
	gap       election.Gap         // the successor's gap, if it cannot find that by itself
}

// proposeSuccessors proposes an ISR with each successor, and declines the elections whose ISR the controller has
// accepted. The next round repeats the proposals that were refused or got no response.
func (e *elections) proposeSuccessors(ctx context.Context, successions []succession) {
	proposals := make([]proposal, len(successions))
	for i, s := range successions {
		s.elected.hasProposed = true // from now on this broker must not lead in this epoch, even if no response arrives
		proposals[i] = s.proposal(e.shared.broker)
	}
	for i, response := range e.shared.isrProposals.requestAll(ctx, proposals) {
		if response == nil {
			continue
		}
		result, hasResult := resultOf(proposals[i], response)
		// isrSuperseded counts as success too. It means that an earlier attempt has changed the ISR, and only the response was
		// lost. The controller will elect a member of the ISR from that attempt.
		stepOneIsDone := hasResult && (result == isrAccepted || result == isrSuperseded)
		if !stepOneIsDone {
			continue
		}
		s := successions[i]
		if e.decline(s.partition, s.elected.role) {
			e.warnOfSuccession(s)
		}
	}
	if n := e.declineLogLimit.Suppressed(); n > 0 { // the warnings that warnOfSuccession has dropped because of the rate limit
		e.logger.Warn("further replicas of this broker have lost records, and leave their leaderships to replicas that have more",
			"count", n)
	}
}

// proposal returns the proposal of step 1. self is this broker. A proposal takes its epochs and its ISR from a role. Roles are
// immutable, so the ISR goes into a copy.
func (s succession) proposal(self int32) proposal {
	isr := s.decision.State.ISR
	if !slices.Contains(isr, self) { // an ISR must have its leader
		isr = append(isr, self)
	}
	withISR := *s.elected.role
	withISR.proposedISR = isr
	return proposal{tracker: &s.partition.tracker, role: &withISR}
}

func (e *elections) warnOfSuccession(s succession) {
	leader := s.decision.State.Leader
	e.warnIfReplicasAbsent(s.partition, s.decision)
	if !e.declineLogLimit.Allow() {
		return
	}
	e.logger.Warn("this replica has lost records, and leaves the leadership to another replica that has more",
		"partition", s.partition.tp.String(),
		"end", s.logs[e.shared.broker].End.Offset, "other", leader, "otherEnd", s.logs[leader].End.Offset)
}

// decline begins step 2: it marks the role as declined, so that the controller gets ErrDeclined when it sends the role
// again. If the role has changed since the election, decline does nothing and returns false.
func (e *elections) decline(p *Partition, elected *role) bool {
	p.roleState.changeMu.Lock()
	defer p.roleState.changeMu.Unlock()
	next, _ := p.swapper().setRole(func(current *role) (*role, error) {
		if current != elected {
			return nil, nil // keeps the current role
		}
		changed := *current
		changed.declined = true
		return &changed, nil
	})
	if next == nil {
		return false
	}
	e.askForRolesOnceSettled(p, next.leaderEpoch)
	e.mustAskForRoles = true
	return true
}

// askForRolesOnceSettled records that this broker does not lead in the epoch in which it was elected. The controller therefore treats
// the replica as offline, or will soon. removeSettled watches for the outcome.
func (e *elections) askForRolesOnceSettled(p *Partition, epoch int32) {
	e.mu.Lock()
	e.offlineEpochs[p] = epoch
	e.mu.Unlock()
	e.wake()
}

// removeSettled removes a partition from e.offlineEpochs once its declined election is "settled": the controller has done all that it
// can about it. removeSettled then sets mustAskForRoles, so that the replica gets a role again.
//
// view is this broker's cache of the cluster's metadata. It must have a leader epoch above the declined one. An older view can still
// name the previous leader, and this broker would then ask before the controller has decided.
func (e *elections) removeSettled(view *cluster.Snapshot) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for p, declinedEpoch := range e.offlineEpochs {
		if e.table.get(p.tp) != p { // the partition was deleted
			delete(e.offlineEpochs, p)
			continue
		}
		partition, found := view.Partition(p.tp)
		if found && partition.LeaderEpoch > declinedEpoch && e.isSettled(view, partition) {
			delete(e.offlineEpochs, p)
			e.mustAskForRoles = true
		}
	}
}

// isSettled reports whether the controller has done all that it can after a declined election: another live broker leads,
// this broker has left the ISR, or there is no leader and no other member of the ISR can lead.
func (e *elections) isSettled(view *cluster.Snapshot, partition *cluster.Partition) bool {
	self := e.shared.broker
	if _, alive := view.Broker(partition.Leader); alive && partition.Leader != self {
		return true
	}
	if !slices.Contains(partition.ISR, self) {
		return true
	}
	canLead := func(id int32) bool { return id != self && view.IsOnline(partition, id) }
	return partition.Leader == cluster.NoLeader && !slices.ContainsFunc(partition.ISR, canLead)
}
