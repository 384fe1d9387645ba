package replica

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/election"
	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This broker was elected for partitions whose logs are in doubt. It has asked the other replicas where their logs end. This
// file passes the answers to election.Choose, and acts on its decision.

// decide returns the partitions that this broker can lead, those that must go on waiting, and those that have a better
// leader. responses says where the logs of the other replicas end.
func (e *elections) decide(
	pending map[*Partition]*electionState, view *cluster.Snapshot, responses logEndResponses,
) (accepted []acceptance, waiting map[*Partition]replicastatus.Wait, successions []succession) {
	waiting = map[*Partition]replicastatus.Wait{}
	for p, state := range pending {
		r := state.role
		if r.log.Disk().Hangs() {
			continue // do not let the other partitions wait for this disk
		}
		facts := e.collectFacts(p, r, view, responses[p.tp])
		d := election.Choose(facts, election.Event{Kind: election.LeaderInDoubt})
		switch {
		case !d.Decided:
			waiting[p] = e.trackWait(p, facts, d)
		case d.State.Leader != e.shared.broker: // another replica is the better leader
			s := succession{partition: p, elected: state, decision: d, logs: facts.Logs}
			if !election.KnowsGap(facts, d.State.Leader) {
				s.gap = gapAfter(d, facts)
			}
			successions = append(successions, s)
		case state.hasProposed || state.hasLed: // this broker could lead, but not in this epoch
			e.decline(p, r)
		default:
			e.warnIfReplicasAbsent(p, d)
			accepted = append(accepted, acceptance{partition: p, role: r, confirmed: d.Confirmed, gap: gapAfter(d, facts)})
		}
	}
	return accepted, waiting, successions
}

// gapAfter returns the gap that the leader of a decision must append. It needs none if an intact replica has confirmed that its log has
// all committed records.
func gapAfter(d election.Decision, facts election.Partition) election.Gap {
	if d.Confirmed {
		return election.Gap{}
	}
	return election.FindGap(facts, d.State.Leader)
}

// collectFacts returns what this broker knows about a partition in which it was elected.
func (e *elections) collectFacts(p *Partition, r *role, view *cluster.Snapshot, responses map[int32]logend.Response) election.Partition {
	facts := election.Partition{
		State:     zkmeta.PartitionState{Leader: e.shared.broker, LeaderEpoch: r.leaderEpoch, ISR: r.pendingElection.ISR},
		Replicas:  r.replicas,
		MinInSync: int(r.log.Config().MinInsyncReplicas),
		Unclean:   r.log.Config().UncleanLeaderElection,
		Logs:      map[int32]logend.Log{e.shared.broker: describeLog(p, r.log)},
		Objection: p.upheld.latest(),
		WaitLimit: e.waitLimit,
	}
	facts.State.Departures = r.pendingElection.Departures
	metadata, found := view.Partition(p.tp)
	facts.State.AfterUnclean = found && metadata.AfterUnclean
	if !found || metadata.PartitionEpoch != r.partitionEpoch {
		// The metadata does not show this election. Without it, no replica outside of the ISR is eligible, and every registered replica
		// counts as online.
		metadata = &cluster.Partition{}
	}
	facts.State.ELR = metadata.ELR // the eligible leader replicas (KIP-966)
	for id, response := range responses {
		if response.Err == nil {
			facts.Logs[id] = response.Log
		}
	}
	facts.Replica = func(id int32) election.Replica {
		_, registered := view.Broker(id)
		return election.Replica{Registered: registered, Online: view.IsOnline(metadata, id), RefusesLogQuery: isRefusal(responses[id].Err)}
	}
	return facts
}

// isRefusal reports whether err means that a broker will never say where its log ends.
func isRefusal(err error) bool {
	return err == kerr.TopicAuthorizationFailed || err == kerr.ClusterAuthorizationFailed || err == kerr.UnsupportedVersion
}

// warnIfReplicasAbsent warns of a decision that was made although some replicas have not said where their logs end.
func (e *elections) warnIfReplicasAbsent(p *Partition, d election.Decision) {
	if len(d.Absent) > 0 {
		e.logger.Warn("a partition no longer waits for absent replicas; records that only they have are given up",
			"partition", p.tp.String(), "brokers", d.Absent, "leader", d.State.Leader)
	}
}

// becomeLeader makes this broker the leader that it was elected to be. It does nothing if the partition has a newer role by now.
// It reports whether the role has changed. Several goroutines may call it for different partitions.
func (e *elections) becomeLeader(a acceptance) bool {
	p, elected := a.partition, a.role
	defer e.events.deliver()
	p.roleState.changeMu.Lock()
	defer p.roleState.changeMu.Unlock()
	next, err := p.swapper().setRole(func(current *role) (*role, error) {
		if current != elected {
			return nil, nil // keep the newer role
		}
		if a.gap.Exists() && a.remedy == appendNow {
			if err := e.appendGap(a); err != nil {
				return nil, err // the election stays pending, unless the log directory has failed
			}
		}
		leaderRole := *elected // a copy, because roles are immutable
		switch {
		// A tiered log gets its gap only when the end of its remote records is known.
		case a.gap.Exists() && a.remedy == appendLater:
			leaderRole.laterGap = p.roleState.postponeGap(elected.log, a.gap)
		case a.confirmed || a.gap.Exists():
			e.shared.doubts.clear(elected.log)
		default:
			e.shared.doubts.acceptAsLeader(elected.log, e.logger) // also ends the doubt, but logs what is lost
		}
		change := elected.pendingElection // the controller's RoleChange
		leaderRole.pendingElection = nil
		leaderRole.pendingGap = nil
		return leaderRole.lead(elected, change, e.logger)
	})
	if err != nil && e.errorLogLimit.Allow() {
		e.logger.Error("cannot lead a partition", "partition", p.tp.String(), "err", err)
	}
	if next == nil {
		return false
	}
	if elected.pendingElection.Recovering {
		p.tracker.reportRecovered()
	}
	e.events.announce(p.tp, next)
	return true
}
