package election

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/protocol/replicastatus"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file has the rules for an elected leader that may have lost records. Partition.Logs has its own log, too.

// compareLogs decides whether the elected leader leads, another replica does, or the partition waits.
func (p *Partition) compareLogs() Decision {
	elected := p.State.Leader
	refuses := func(id int32) bool { return p.inISR(id) && p.Replica(id).Refuses }
	if other := first(p.Replicas, refuses); other != zkmeta.NoLeader {
		return p.elect(other, []int32{other}) // it is in sync, and there is no way to learn more
	}
	if intact := lists.Filter(p.Replicas, p.isIntact); len(intact) > 0 {
		d := p.electMostComplete(append([]int32{elected}, intact...))
		d.Confirmed = true
		return d
	}
	responded := append([]int32{elected}, lists.Filter(p.Replicas, p.hasResponded)...)
	absent := lists.WithoutFunc(p.Replicas, p.hasResponded)
	if len(absent) == 0 {
		return p.electMostComplete(responded)
	}
	remaining := p.WaitLimit - p.waited()
	switch {
	case p.Unclean && !slices.ContainsFunc(absent, p.available): // the operator has chosen not to wait
	case !p.mayBeComplete(p.mostComplete(responded)):
		return Decision{Absent: absent}
	case remaining > 0:
		return Decision{Absent: absent, Limited: true, Remaining: remaining}
	}
	d := p.electMostComplete(responded)
	d.Absent = absent
	return d
}

// isIntact reports whether a replica certainly has all committed records.
func (p *Partition) isIntact(id int32) bool {
	return p.hasResponded(id) && p.hadAllCommitted(id) && p.Logs[id].Doubt == replicastatus.NoDoubt
}

// mayBeComplete reports whether the best log can have all committed records. That needs a replica that had them all and is
// not known to have lost any. And no checkpoint may prove that the best log is short.
func (p *Partition) mayBeComplete(best int32) bool {
	if p.Logs[best].Doubt.Proven() {
		return false
	}
	possible := false
	for id, log := range p.Logs {
		if !p.hadAllCommitted(id) {
			continue
		}
		if log.Committed > p.Logs[best].End.Offset {
			return false
		}
		possible = possible || !log.Doubt.Proven()
	}
	return possible
}

// waited returns how long the partition has waited, also under earlier leaders.
func (p *Partition) waited() (longest time.Duration) {
	for _, log := range p.Logs {
		longest = max(longest, log.Waited)
	}
	return longest
}

// electMostComplete keeps the state if the elected leader has the most complete log. Otherwise the ISR becomes the replica
// that has it, and the members that lack nothing either.
func (p *Partition) electMostComplete(candidates []int32) Decision {
	best := p.mostComplete(candidates)
	if best == p.State.Leader {
		same := p.State
		same.ISR = slices.Clone(same.ISR)
		return Decision{Decided: true, State: same}
	}
	lacksNothing := func(id int32) bool {
		return id != best && p.hasResponded(id) && (p.isIntact(id) || p.Logs[id].End == p.Logs[best].End)
	}
	return p.elect(best, append([]int32{best}, lists.Filter(p.State.ISR, lacksNothing)...))
}
