package election

import (
	"slices"

	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file finds the most complete log. The length alone does not decide, because a log can end with records that were
// never committed. The last leader epoch alone does not decide either: a leader can commit the records of earlier epochs
// without writing a record in its own epoch.

func (p *Partition) hasResponded(id int32) bool {
	_, responded := p.Logs[id]
	return responded
}

// mostComplete returns the candidate whose log has the most committed records, or zkmeta.NoLeader if there is no
// candidate. Of equal logs it returns the first.
func (p *Partition) mostComplete(candidates []int32) int32 {
	candidates = p.withoutIncredible(candidates)
	trusted := lists.Filter(candidates, p.isTrusted)
	best := zkmeta.NoLeader
	for _, id := range candidates {
		if !slices.Contains(trusted, id) && p.forksFromAny(id, trusted) {
			continue // its records after the fork cannot be committed, or the trusted replica would have them too
		}
		if best == zkmeta.NoLeader || moreComplete(p.Logs[id], p.Logs[best]) {
			best = id
		}
	}
	return best
}

// isCredible is false for a log whose last leader epoch is damaged: it lies in the future. If another log ends in the same epoch, the
// cluster's metadata is too old instead.
func (p *Partition) isCredible(id int32) bool {
	log := p.Logs[id]
	confirms := func(other int32) bool { return other != id && p.Logs[other].End.Epoch == log.End.Epoch }
	return !log.HasFutureEpoch || slices.ContainsFunc(p.Replicas, confirms)
}

// withoutIncredible leaves out the logs that are not credible, unless they have committed offsets that no credible candidate has.
func (p *Partition) withoutIncredible(candidates []int32) []int32 {
	return lists.WithoutFunc(candidates, func(id int32) bool {
		committed := min(p.Logs[id].Committed, p.Logs[id].End.Offset)
		replaces := func(other int32) bool { return p.isCredible(other) && p.Logs[other].End.Offset >= committed }
		return !p.isCredible(id) && slices.ContainsFunc(candidates, replaces)
	})
}

func (p *Partition) forksFromAny(id int32, others []int32) bool {
	return slices.ContainsFunc(others, func(other int32) bool {
		_, forks := logend.Fork(p.Logs[id], p.Logs[other])
		return forks
	})
}

// moreComplete reports whether log a is more complete than log b. If the logs fork, and only one of them has a high
// watermark beyond the fork, that log wins: its records after the fork are the committed ones. Otherwise the log with the
// later last leader epoch wins, and within one epoch the longer log.
func moreComplete(a, b logend.Log) bool {
	fork, forks := logend.Fork(a, b)
	aCommittedPastFork := a.Committed > fork
	bCommittedPastFork := b.Committed > fork
	if forks && aCommittedPastFork != bCommittedPastFork {
		return aCommittedPastFork
	}
	return a.End.Above(b.End)
}
