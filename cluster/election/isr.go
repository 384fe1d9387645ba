package election

import (
	"slices"

	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file has the rules by which replicas leave the ISR. Each of these terms is a special case of the one before it:
//
//   - A replica is "offline" if its log directory does not work, or if its broker is gone.
//   - It is "unregistered" if its broker is gone from ZooKeeper.
//   - It is "evicted" if the other brokers have ended that registration, because they suspect that the broker has failed. They
//     may be wrong.

// staysInISR reports whether an offline member stays in the ISR under the given leader, which may be zkmeta.NoLeader.
//
// An evicted member stays if the ISR would be too small without it, because a wrong suspicion must not make records less safe.
// An unregistered member stays while the leader may lack records, because the member may be the only replica that has them.
func (p *Partition) staysInISR(leader, member int32) bool {
	if p.isEvicted(member) && !p.enoughWithoutEvicted() {
		return true
	}
	return !p.Replica(member).Registered && p.mayLackRecords(leader)
}

func (p *Partition) isEvicted(id int32) bool { return p.Replica(id).Evicted }

// enoughWithoutEvicted reports whether the ISR can do without its evicted members. That takes min.insync.replicas other members,
// and at least two.
func (p *Partition) enoughWithoutEvicted() bool {
	remaining := lists.Filter(p.State.ISR, p.available)
	return EnoughReplicas(len(remaining), p.MinInSync)
}

// mayLackRecords reports whether candidate may lack committed records. The candidate is the present leader, a successor or
// zkmeta.NoLeader.
//
// Being in the ISR is no proof: after a power failure of all brokers, any member may have lost records. That suspicion ends for the
// whole partition once the present leader is "confirmed": the leader serves, or has been running since the ISR was written.
func (p *Partition) mayLackRecords(candidate int32) bool {
	if p.LeaderStatus == LeaderConfirmed {
		return false // no loss is suspected, so a successor from the ISR is trusted as in any ordinary election
	}
	if candidate == p.State.Leader {
		return true
	}
	// A successor cannot have lost records if its broker has run without interruption since the ISR was written. NoLeader has no
	// broker, so the result for it is true.
	return !p.Replica(candidate).Uninterrupted
}

func (p *Partition) removeOffline(wentOffline func(int32) bool) Decision {
	stays := func(id int32) bool { return !wentOffline(id) || p.staysInISR(p.State.Leader, id) }
	isr := lists.Filter(p.State.ISR, stays)
	online := func(id int32) bool { return p.Replica(id).Online }
	onlyOfflineMembersStay := len(isr) > 0 && !slices.ContainsFunc(isr, online)
	if onlyOfflineMembersStay {
		// For example, all of [1 2 3] are offline, and only 3 would stay, because it is evicted. It may have fewer records than
		// 1 and 2, so keep all three.
		isr = p.State.ISR
	}
	return p.shrinkISR(isr, wentOffline) // if no member stays at all, this keeps one, preferably the leader
}

// shrinkISR returns a decision that reduces the ISR to isr. If mustNotLead(leader) is true, the partition has no leader afterwards.
// If nothing changes, shrinkISR returns the zero Decision.
func (p *Partition) shrinkISR(isr []int32, mustNotLead func(int32) bool) Decision {
	leader := p.State.Leader
	if len(isr) == 0 && len(p.State.ISR) > 0 {
		// Kafka 3.9 needs at least one member in the ISR. Keep the leader if it is a member, and otherwise the last in the list.
		if p.inISR(leader) {
			isr = []int32{leader}
		} else {
			isr = []int32{p.State.ISR[len(p.State.ISR)-1]}
		}
	}
	if leader != zkmeta.NoLeader && mustNotLead(leader) {
		leader = zkmeta.NoLeader
	}
	if leader == p.State.Leader && len(isr) == len(p.State.ISR) {
		return Decision{}
	}
	return p.nextEpoch(leader, isr)
}
