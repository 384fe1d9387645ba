package election

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file has the rules for an elected leader that is in doubt. Before it leads, that leader compares its log with those of
// the other replicas. Partition.Logs has the logs of the replicas that have responded, and the leader's own log.
//
// The Doubt of a log says why it may have lost records, and is "proven" if the loss is certain.

// compareLogs decides whether the elected leader leads, another replica does, or the partition waits. The result's Absent lists
// replicas that have not responded. If its Decided is false, the partition waits for them. Otherwise it goes on without them.
func (p *Partition) compareLogs() Decision {
	elected := p.State.Leader
	refuses := func(id int32) bool { return p.inISR(id) && p.Replica(id).RefusesLogQuery }
	if other := first(p.Replicas, refuses); other != zkmeta.NoLeader {
		// The other replica will never describe its log, because its broker does not allow or support the request. So the logs
		// cannot be compared. That replica is in sync, and leads in place of the one that may have lost records.
		return p.elect(other, []int32{other})
	}
	if intact := lists.Filter(p.Replicas, p.isIntact); len(intact) > 0 {
		candidates := intact
		if !slices.ContainsFunc(intact, func(id int32) bool { return p.losesFork(elected, id) }) {
			candidates = append([]int32{elected}, intact...)
		}
		d := p.electMostComplete(candidates)
		// The comparison with an intact log shows that the leader lacks no committed record. But it is not confirmed if it must skip
		// offsets that a log has given to new records after being set back.
		d.Confirmed = p.handedOutEnd(d.State.Leader) == 0
		return d
	}
	// The elected leader comes first, so that it wins among equal logs. The filter lists it again, since p.Logs has its log too.
	// That does no harm.
	responded := append([]int32{elected}, lists.Filter(p.Replicas, p.hasResponded)...)
	absent := lists.WithoutFunc(p.Replicas, func(id int32) bool { return p.hasResponded(id) || p.isBehind(id) })
	if len(absent) == 0 {
		return p.electMostComplete(responded)
	}
	return p.waitOrGiveUp(responded, absent)
}

// losesFork reports whether a log in doubt forks from an intact one, and has to give way. A later leader epoch in it proves nothing,
// because the epoch may be damaged. The log in doubt stays a candidate only if it alone is known to be committed beyond the fork.
func (p *Partition) losesFork(inDoubt, intact int32) bool {
	fork, forks := logend.Fork(p.Logs[inDoubt], p.Logs[intact])
	isAloneCommitted := p.Logs[inDoubt].Committed > fork && p.Logs[intact].Committed <= fork
	return forks && !isAloneCommitted
}

// waitOrGiveUp decides whether the partition waits for absent replicas, which may have more records. There is no wait if the operator
// allows unclean elections, and all absent replicas are offline or stopping.
func (p *Partition) waitOrGiveUp(responded, absent []int32) Decision {
	// An empty disk must not win against an equal log that vouches, because the wait would then have no limit.
	responded = slices.Concat(lists.Filter(responded, p.vouches), responded)
	remaining := p.waitLimit() - p.waited()
	operatorSkipsWait := p.Unclean && !slices.ContainsFunc(absent, p.available)
	if !operatorSkipsWait {
		if !p.lacksOnlyTail(p.mostComplete(responded)) {
			return Decision{Absent: absent} // any number of records may be missing, so the wait has no limit
		}
		if remaining > 0 {
			return Decision{Absent: absent, Limited: true, Remaining: remaining}
		}
	}
	d := p.electMostComplete(responded)
	d.Absent = absent
	return d
}

// waitAfterDurable replaces the limit of the wait if no acknowledged record can be missing, unless a disk ignores syncs. It is for
// brokers that start at nearly the same time.
const waitAfterDurable = 3 * time.Second

// waitLimit is short if a member of the ISR was durable, and most members have responded. A single one is not enough, because it may have
// come from the ELR. The absent member has then led alone, and may have acknowledged records with acks=1.
func (p *Partition) waitLimit() time.Duration {
	committed := p.highestCommitted()
	isComplete := func(id int32) bool {
		return p.vouches(id) && p.Logs[id].WasDurable && p.Logs[id].End.Offset >= committed
	}
	present := lists.Filter(p.State.ISR, p.hasResponded)
	if 2*len(present) > len(p.State.ISR) && slices.ContainsFunc(present, isComplete) {
		return min(p.WaitLimit, waitAfterDurable)
	}
	return p.WaitLimit
}

func (p *Partition) isIntact(id int32) bool {
	return p.hasResponded(id) && p.isTrusted(id) && p.Logs[id].Doubt == replicastatus.NoDoubt
}

// lacksOnlyTail reports whether the log of the replica best lacks no more than a reboot takes: the records that were not synced. That
// needs a replica that vouches.
func (p *Partition) lacksOnlyTail(best int32) bool {
	return !isDamaged(p.Logs[best]) && slices.ContainsFunc(p.Replicas, p.vouches)
}

// vouches reports whether a replica once had all committed records, and has suffered nothing worse than a reboot.
func (p *Partition) vouches(id int32) bool {
	return p.hasResponded(id) && p.isTrusted(id) && !isDamaged(p.Logs[id])
}

// isDamaged reports whether a log has lost records that no reboot explains, as with an empty disk.
func isDamaged(log logend.Log) bool { return log.Doubt.Proven() && !log.AfterReboot }

// waited returns how long the partition has waited for absent replicas, including the time under earlier leaders.
func (p *Partition) waited() (longest time.Duration) {
	for _, log := range p.Logs {
		longest = max(longest, log.Waited)
	}
	return longest
}

// electMostComplete leaves leader and ISR unchanged if the elected leader has the most complete log. Otherwise it elects the replica
// that has that log. The new ISR consists of that replica, and of the old members whose logs are intact or end where its log ends.
func (p *Partition) electMostComplete(candidates []int32) Decision {
	best := p.mostComplete(candidates)
	if best == p.State.Leader {
		same := p.State
		same.ISR = slices.Clone(same.ISR)
		return Decision{Decided: true, State: same}
	}
	staysMember := func(id int32) bool {
		return id != best && p.hasResponded(id) && (p.isIntact(id) || p.Logs[id].End == p.Logs[best].End)
	}
	return p.elect(best, append([]int32{best}, lists.Filter(p.State.ISR, staysMember)...))
}
