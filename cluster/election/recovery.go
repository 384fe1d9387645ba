package election

import (
	"slices"

	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// An unclean election replaces the ISR and the ELR, and its leader asks no other replica. So the controller stores in the new state
// what the leader needs to find its gap. That outlasts a crash of the leader and of the controller.

// recoveryOf returns the Recovery for the leader of an unclean election. It returns nil if nothing bounds the lost offsets.
func (p *Partition) recoveryOf(leader int32) *zkmeta.Recovery {
	switch {
	case p.State.Recovering && p.inISR(leader): // it has not finished its last recovery, so being in the ISR proves nothing
		return p.State.Recovery
	case p.State.Recovering: // the last leader may have appended a gap of any size
		return nil
	case replicastatus.IsRestored(p.State.ISR):
		return p.recoveryAfterRestore()
	case slices.ContainsFunc(p.Replicas, p.isIntact): // the leader's log is at least as complete
		return &zkmeta.Recovery{}
	}
	committed := p.highestCommitted()
	limit, isKnown := p.offsetLimit(committed > p.Logs[leader].End.Offset, committed)
	if !isKnown && !p.hadAllCommitted(leader) {
		return nil
	}
	return &zkmeta.Recovery{Limit: limit, Committed: committed}
}

// recoveryAfterRestore needs the logs of all replicas, because any of them may have been in the ISR.
func (p *Partition) recoveryAfterRestore() *zkmeta.Recovery {
	r := &zkmeta.Recovery{Committed: p.highestCommitted(), AfterRestore: true}
	for _, id := range p.Replicas {
		log, responded := p.Logs[id]
		if !responded && len(p.Replicas) > 1 {
			return nil
		}
		if log.Limit != replicastatus.NoLimit && log.Limit > log.End.Offset {
			r.Limit = max(r.Limit, log.Limit)
		}
	}
	return r
}

// withRecovery returns p with the stored Recovery merged into the leader's log, as input for FindGap. p.Logs has only that log.
func (p Partition) withRecovery(leader int32) Partition {
	r := p.State.Recovery
	if r == nil {
		p.State.ISR = nil // the leader's own limit says nothing about the committed records
		return p
	}
	log := p.Logs[leader]
	if r.AfterRestore && log.Limit == replicastatus.NoLimit {
		log.Limit = 0 // no replica has more, and a restore on new disks begins a new history
	}
	log.Limit = max(log.Limit, r.Limit)
	log.Committed = max(log.Committed, r.Committed)
	p.Logs = map[int32]logend.Log{leader: log}
	return p
}
