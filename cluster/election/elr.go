package election

import (
	"slices"

	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// highWatermarkIsFrozen reports whether an ISR is too small to commit records, so that the high watermark cannot advance. A commit
// takes min.insync.replicas members, or all replicas if there are fewer.
func (p *Partition) highWatermarkIsFrozen(isr, replicas []int32) bool {
	return len(isr) < min(p.MinInSync, len(replicas))
}

// nextELR returns the ELR of the next state. A replica that leaves the ISR still has all committed records as long as the
// high watermark cannot advance.
func (p *Partition) nextELR(e Event, next zkmeta.PartitionState) []int32 {
	replicas := p.replicasAfter(e)
	if next.Recovering {
		return nil // after an unclean election only the new leader's log counts, whatever records other replicas have
	}
	if !p.highWatermarkIsFrozen(next.ISR, replicas) {
		return nil // new records can be committed, which the replicas outside the ISR would lack
	}
	var elr []int32
	for _, id := range slices.Concat(p.State.ELR, p.State.ISR) {
		if slices.Contains(replicas, id) && !slices.Contains(next.ISR, id) && !slices.Contains(elr, id) {
			elr = append(elr, id)
		}
	}
	return elr
}

func (p *Partition) replicasAfter(e Event) []int32 {
	if e.Kind == ReplicasRemoved {
		return lists.WithoutFunc(p.Replicas, e.Leaves)
	}
	return p.Replicas
}

// dropOutdatedELR empties the ELR if the leader can commit records without its members.
func (p *Partition) dropOutdatedELR() Decision {
	if len(p.State.ELR) == 0 || p.highWatermarkIsFrozen(p.State.ISR, p.Replicas) {
		return Decision{}
	}
	// Return the same leader and ISR. Choose then computes the ELR of every decision with nextELR, which returns an empty one
	// here. The leader epoch must grow, because a leader accepts a new state only with a new epoch.
	return p.nextEpoch(p.State.Leader, p.State.ISR)
}

// hadAllCommitted reports whether a replica has acknowledged all committed records. It may have lost some since.
func (p *Partition) hadAllCommitted(id int32) bool {
	if p.inISR(id) {
		return true
	}
	return slices.Contains(p.State.ELR, id) && p.highWatermarkIsFrozen(p.State.ISR, p.Replicas)
}
