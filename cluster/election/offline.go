package election

import (
	"slices"

	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file has the rules for partitions without a leader.

// replaceLeader elects the first available member of the ISR. It elects a replica outside the ISR in only two cases: the topic
// allows unclean elections, or the partition's state was restored from a backup, which leaves the ISR empty.
func (p *Partition) replaceLeader() Decision {
	leader := p.firstConnected(p.Replicas, p.availableInISR)
	switch {
	case leader != zkmeta.NoLeader:
		return p.electFromISR(leader)
	case p.Unclean && !slices.ContainsFunc(p.State.ISR, p.isEvicted):
		// An eviction may be a mistake, so an evicted member of the ISR prevents an unclean election.
		return p.electOutsideISR()
	case replicastatus.IsRestored(p.State.ISR):
		return p.electRestored()
	}
	return p.electRebootedFromELR()
}

// electRebootedFromELR lets a partition come back after a power failure that its last in-sync replica has not survived. The elected
// replica is in doubt. So it waits for the absent members, which stay in the ISR, as any replica does after a reboot.
//
// Nothing changes if a member of the ELR is intact. It would lead at once, although the absent member may have records that were
// written with acks=1.
func (p *Partition) electRebootedFromELR() Decision {
	eligible := lists.Filter(lists.Filter(p.Replicas, p.available), p.hadAllCommitted)
	eligible = lists.WithoutFunc(eligible, func(id int32) bool { return isDamaged(p.Logs[id]) })
	if len(eligible) == 0 || slices.ContainsFunc(eligible, p.isIntact) {
		return Decision{}
	}
	leader := first(eligible, func(id int32) bool { return p.Logs[id].AfterReboot })
	if leader == zkmeta.NoLeader {
		return Decision{NeedsLogs: true}
	}
	return p.elect(leader, append(slices.Clone(p.State.ISR), leader))
}

// forceLeader holds the unclean election that an operator has asked for. It still prefers a member of the ISR. The exception is a
// partition whose leader does not serve because it may have lost records (LeaderWaiting). Being in the ISR then proves nothing, so the
// logs of the replicas decide.
func (p *Partition) forceLeader() Decision {
	leader := p.firstConnected(p.Replicas, p.availableInISR)
	if leader != zkmeta.NoLeader && p.LeaderStatus != LeaderWaiting {
		return p.electFromISR(leader)
	}
	return p.electOutsideISR()
}

// electFromISR elects a member of the ISR. Unavailable members leave the ISR, except those that staysInISR keeps for safety.
func (p *Partition) electFromISR(leader int32) Decision {
	stays := func(id int32) bool { return p.available(id) || p.staysInISR(leader, id) }
	return p.elect(leader, lists.Filter(p.State.ISR, stays))
}

// electRestored elects the leader of a partition whose state was restored from a backup. It waits for the logs of all
// replicas, because a backup does not say which of them has the most records.
func (p *Partition) electRestored() Decision {
	if unavailable := lists.WithoutFunc(p.Replicas, p.available); len(unavailable) > 0 {
		return Decision{Absent: unavailable}
	}
	// The election takes two calls. In the first, p.Logs is nil, and electOutsideISR tells the caller to ask the replicas about their
	// logs. In the second, p.Logs has the responses. A single replica is not asked, because there is nothing to compare.
	if p.Logs != nil && len(p.Replicas) > 1 {
		if silent := lists.WithoutFunc(p.Replicas, p.hasResponded); len(silent) > 0 {
			return Decision{Absent: silent}
		}
	}
	return p.electOutsideISR()
}

// electOutsideISR elects the available replica with the most complete log. That replica becomes the only member of the ISR.
// It is marked as recovering (KIP-704), so that it starts to lead even if it has lost records.
func (p *Partition) electOutsideISR() Decision {
	candidates := lists.Filter(p.Replicas, p.available)
	if len(candidates) == 0 {
		return Decision{}
	}
	if len(candidates) > 1 && p.Logs == nil {
		return Decision{NeedsLogs: true}
	}
	// An intact replica comes first, so that it wins among equal logs. It needs no gap. One that vouches is next: it knows a limit for
	// its gap, and need not guess.
	responded := lists.Filter(candidates, p.hasResponded)
	leader := p.mostComplete(slices.Concat(lists.Filter(responded, p.isIntact), lists.Filter(responded, p.vouches), responded))
	if leader == zkmeta.NoLeader { // no candidate has reported its log, so a member of the ISR is the best guess
		leader = first(candidates, p.inISR)
	}
	if leader == zkmeta.NoLeader {
		leader = candidates[0]
	}
	d := p.elect(leader, []int32{leader})
	d.State.Recovering = true
	d.State.Recovery = p.recoveryOf(leader)
	d.State.AfterUnclean = true
	if p.State.AfterUnclean {
		d.State.EarlierUnclean++
	}
	return d
}
