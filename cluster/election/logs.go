package election

import (
	"slices"

	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file finds the most complete log. Length alone does not decide, because a log can end with records that were never
// committed. Neither does the last leader epoch: a leader commits the records of earlier epochs without writing one of its
// own.

func (p *Partition) hasResponded(id int32) bool {
	_, responded := p.Logs[id]
	return responded
}

// mostComplete returns the candidate whose log has the most committed records, or zkmeta.NoLeader if there is no
// candidate. Of equal logs it returns the first.
func (p *Partition) mostComplete(candidates []int32) int32 {
	trusted := lists.Filter(candidates, p.hadAllCommitted)
	best := zkmeta.NoLeader
	for _, id := range candidates {
		if !slices.Contains(trusted, id) && p.forksFromAny(id, trusted) {
			continue // from the fork on, its records cannot be committed: the other replica would have had them
		}
		if best == zkmeta.NoLeader || moreComplete(p.Logs[id], p.Logs[best]) {
			best = id
		}
	}
	return best
}

func (p *Partition) forksFromAny(id int32, others []int32) bool {
	return slices.ContainsFunc(others, func(other int32) bool {
		_, forks := logend.Fork(p.Logs[id], p.Logs[other])
		return forks
	})
}

// moreComplete compares two logs. If they fork and only one of them is committed beyond the fork, that one is right.
func moreComplete(a, b logend.Log) bool {
	fork, forks := logend.Fork(a, b)
	aIsRight, bIsRight := a.Committed > fork, b.Committed > fork
	if forks && aIsRight != bIsRight {
		return aIsRight
	}
	return a.End.Above(b.End)
}
