package election

import (
	"slices"

	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// A log that was set back has the doubt Outdated. It may have led before anybody noticed that. So other replicas may have replicated
// it, and have joined the ISR without the records that it lacks. This file has the rules for that case.

// LacksCommitted reports whether log a lacks committed records of log b, and from which offset on. It is false if a has committed
// other records in their place, because one of the two must then give up its records anyway.
func LacksCommitted(a, b logend.Log) (from int64, lacks bool) {
	committed := min(b.Committed, b.End.Offset)
	fork, forks := logend.Fork(a, b)
	switch {
	case !forks:
		return a.End.Offset, committed > a.End.Offset
	case b.End.Epoch > a.End.Epoch:
		// No checksum covers a leader epoch, so damage in b can look like such a fork. Then only a longer log has more.
		return fork, committed > a.End.Offset
	}
	return fork, committed > fork && a.Committed <= fork
}

// isTrusted reports whether a replica has had all committed records, and has lost at most the end of its log since.
func (p *Partition) isTrusted(id int32) bool {
	return p.hadAllCommitted(id) && p.isCredible(id) && !p.isOutdated(id) && !p.followsSetBackLog(id)
}

func (p *Partition) isOutdated(id int32) bool { return p.Logs[id].Doubt == replicastatus.Outdated }

// followsSetBackLog reports whether some log was set back, and this replica lacks committed records too. It is false after an unclean
// election, which has given those records up on purpose.
func (p *Partition) followsSetBackLog(id int32) bool {
	if p.State.AfterUnclean || !p.hasResponded(id) || !slices.ContainsFunc(p.Replicas, p.isOutdated) {
		return false
	}
	hasMore := func(other logend.Log) bool {
		_, lacks := LacksCommitted(p.Logs[id], other)
		return lacks
	}
	return hasMore(p.Objection) || slices.ContainsFunc(p.Replicas, func(other int32) bool { return hasMore(p.Logs[other]) })
}

// handedOutEnd returns the end of the offsets that a log has given to new records ("handed out") after it was set back, if that is
// beyond the leader's log. Otherwise it returns 0.
func (p *Partition) handedOutEnd(leader int32) (end int64) {
	own := p.Logs[leader]
	for id, log := range p.Logs {
		_, forks := logend.Fork(log, own)
		ahead := log.End.Offset - own.End.Offset
		if p.isOutdated(id) && forks && ahead > 0 && ahead <= maxLostOffsets {
			end = max(end, log.End.Offset)
		}
	}
	return end
}
