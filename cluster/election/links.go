package election

import (
	"slices"

	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file has the rules for broken links between registered brokers. docs/design/failover.md has their reasons.

// EnoughReplicas reports whether a partition can go on with inSync replicas, if it drops a replica that seems to have failed.
// At least two must remain, because the replica may in fact work, and such a mistake must not leave records on a single broker.
// minInSync is min.insync.replicas. It is 0 if the setting is unknown, and then no number is enough.
func EnoughReplicas(inSync, minInSync int) bool {
	return minInSync > 0 && inSync >= max(2, minInSync)
}

// avoidBrokenLinks moves the leadership or shrinks the ISR, so that the partition does not depend on broken links. It does
// so only as far as that is safe.
func (p *Partition) avoidBrokenLinks() Decision {
	if !p.Replica(p.State.Leader).Online {
		return Decision{} // no change here: the rules for offline leaders apply
	}
	leader := p.State.Leader
	if successor := p.bestSuccessor(); successor != zkmeta.NoLeader && p.leadsBetter(successor) {
		leader = successor
	}
	if p.Replica(leader).Unreachable {
		return Decision{} // the leader would not learn of a new epoch, and would refuse the followers that do learn of it
	}
	isr := p.State.ISR
	// Drop followers only if enough remain, and if the leader certainly has all committed records. After a power failure, a
	// follower may have records that the leader has lost.
	if p.canCommitNow(leader) && !p.mayLackRecords(leader) {
		isr = p.workingISR(leader)
	}
	if leader == p.State.Leader && len(isr) == len(p.State.ISR) {
		return Decision{}
	}
	return p.nextEpoch(leader, isr)
}

// workingISR returns the members of the ISR that can fetch from a leader, and that leader.
func (p *Partition) workingISR(leader int32) []int32 {
	return lists.Filter(p.State.ISR, func(id int32) bool { return p.Replica(id).Online && !p.Links.IsBroken(leader, id) })
}

// canCommitNow reports whether a leader could commit records safely now. It must reach enough in-sync replicas (see EnoughReplicas).
func (p *Partition) canCommitNow(leader int32) bool {
	return EnoughReplicas(len(lists.Filter(p.workingISR(leader), p.available)), p.MinInSync)
}

// canCommitAfterCatchUp is like canCommitNow, but also counts the followers outside the ISR, which can still catch up.
func (p *Partition) canCommitAfterCatchUp(leader int32) bool {
	linked := lists.Filter(p.Replicas, func(id int32) bool { return p.available(id) && !p.Links.IsBroken(leader, id) })
	return EnoughReplicas(len(linked), p.MinInSync)
}

// bestSuccessor returns the in-sync follower that would lead best, or zkmeta.NoLeader. The criteria are, in this order:
// being able to commit records, not being demoted, and the largest working ISR.
func (p *Partition) bestSuccessor() int32 {
	candidates := lists.Filter(p.Replicas, func(id int32) bool {
		return id != p.State.Leader && p.availableInISR(id) && !p.Replica(id).Unreachable
	})
	candidates = prefer(candidates, p.canCommitAfterCatchUp)
	candidates = prefer(candidates, p.isNotDemoted)
	if len(candidates) == 0 {
		return zkmeta.NoLeader
	}
	return slices.MaxFunc(candidates, func(a, b int32) int { return len(p.workingISR(a)) - len(p.workingISR(b)) })
}

// leadsBetter reports whether it is worth moving the leadership to successor. Such a move has a price: if the link between
// the leader and the successor is broken, the move loses the records that the leader has acknowledged with acks=1 since the link
// broke.
func (p *Partition) leadsBetter(successor int32) bool {
	leader := p.Replica(p.State.Leader)
	switch {
	case leader.Down:
		return true // any successor is better than a leader that serves no client
	case !p.canCommitAfterCatchUp(successor):
		return false
	case !p.canCommitAfterCatchUp(p.State.Leader):
		return true
	}
	// Both can commit records, so only a demotion is a reason to move.
	return leader.Demoted && !p.Replica(successor).Demoted
}

// firstConnected returns the first of ids for which fits returns true, or zkmeta.NoLeader. If it has a choice, it skips
// unreachable and demoted brokers.
func (p *Partition) firstConnected(ids []int32, fits func(int32) bool) int32 {
	if p.Links.AllWork() {
		return first(ids, fits)
	}
	candidates := lists.Filter(ids, fits)
	candidates = prefer(candidates, func(id int32) bool { return !p.Replica(id).Unreachable })
	candidates = prefer(candidates, p.isNotDemoted)
	return first(candidates, fits)
}

// mayLeadAsPreferred reports whether the preferred replica id may take the leadership back. It must be in sync. While links
// are broken, it must also not be a worse leader than the current one, or it could lose the leadership again.
func (p *Partition) mayLeadAsPreferred(id int32) bool {
	if !p.availableInISR(id) || p.Replica(id).Unreachable {
		return false
	}
	if p.Links.AllWork() {
		return true
	}
	if !p.canCommitAfterCatchUp(p.State.Leader) {
		return true // the current leader cannot commit records, so it is not worth keeping
	}
	return p.isNotDemoted(id) && len(p.workingISR(id)) >= len(p.workingISR(p.State.Leader))
}

func (p *Partition) isNotDemoted(id int32) bool { return !p.Replica(id).Demoted }

// prefer returns the ids for which fits returns true. If there is none, it returns all ids.
func prefer(ids []int32, fits func(int32) bool) []int32 {
	if !slices.ContainsFunc(ids, fits) {
		return ids
	}
	return lists.Filter(ids, fits)
}

// Needs reports whether a broker is in a partition's ISR, and the other members would not be enough without it.
func Needs(p Partition, broker int32) bool {
	others := lists.Filter(p.State.ISR, func(id int32) bool {
		return id != broker && p.available(id) && !p.Replica(id).Unreachable
	})
	return p.inISR(broker) && !EnoughReplicas(len(others), p.MinInSync)
}
