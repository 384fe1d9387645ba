package election

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Kind says what has happened to a partition.
type Kind int

const (
	// Created: the partition has no state yet.
	Created Kind = iota
	// LeaderOffline: the partition has no live leader.
	LeaderOffline
	// UncleanRequested: an operator asks for a leader, and gives up the records that only absent replicas have.
	UncleanRequested
	// PreferredRequested: the first replica of the assignment should lead.
	PreferredRequested
	// LeaderStopping: the leader's broker has asked for a controlled shutdown.
	LeaderStopping
	// LeaderReassigned: the leader must not be one of the replicas that a reassignment removes.
	LeaderReassigned
	// LeaderInDoubt: the elected leader may have lost records, as in a power failure, and has asked the other replicas about their logs.
	LeaderInDoubt
	// ReplicasOffline: brokers or log directories have failed.
	ReplicasOffline
	// ReplicasStopped: the controller stops replicas, for a controlled shutdown or a topic's deletion.
	ReplicasStopped
	// ReplicasRemoved: a reassignment takes replicas out of the assignment.
	ReplicasRemoved
	// ISRProposed: the leader has proposed an ISR, and the controller has checked the request.
	ISRProposed
	// MinInSyncChanged: min.insync.replicas may have changed.
	MinInSyncChanged
	// LinksBroken: the partition may depend on a broken network link between two brokers, or on a broker that has lost its
	// registration because others could not reach it.
	LinksBroken
)

func (k Kind) String() string {
	return [...]string{
		"created", "offline", "unclean", "preferred", "shutdown", "reassigned", "doubt",
		"replicas-offline", "replicas-stopped", "replicas-removed", "proposed", "min-in-sync", "links",
	}[k]
}

// Event is the reason for a call of Choose.
type Event struct {
	Kind Kind
	// Leaves reports whether a replica is one of those that are offline, stopped or removed. It is set for LeaderReassigned,
	// ReplicasOffline, ReplicasStopped and ReplicasRemoved.
	Leaves func(id int32) bool
	// ISR and Recovering are the proposal of ISRProposed.
	ISR        []int32
	Recovering bool
}

// Decision is the result of Choose. Its zero value means that nothing can or must change.
type Decision struct {
	// Decided means that State is the partition's next state. The caller sets its controller epoch.
	Decided bool
	State   zkmeta.PartitionState
	// Confirmed means that the leader lacks no committed record: it was compared with a replica that certainly has them all.
	// Only LeaderInDoubt sets it.
	Confirmed bool

	// NeedsLogs means that the caller must ask the online replicas to describe their logs, and call Choose again.
	NeedsLogs bool

	// Absent lists the replicas that may have more records, and have not responded. If Decided is false, the partition waits
	// for them. If it is true, their records are given up.
	Absent []int32
	// Limited means that the wait for the absent replicas has a time limit. Remaining is the time until that limit.
	Limited   bool
	Remaining time.Duration
}

// Choose decides who leads a partition after an event, and which replicas are in its ISR and ELR. It does not change its arguments,
// and the result shares no mutable memory with them.
func Choose(p Partition, e Event) Decision {
	d := p.chooseLeaderAndISR(e)
	if d.Decided {
		d.State.ELR = p.nextELR(e, d.State)
		// AfterUnclean records that there was an unclean election. It is cleared once all replicas are in the ISR again.
		d.State.AfterUnclean = d.State.AfterUnclean && len(d.State.ISR) < len(p.replicasAfter(e))
		if !d.State.AfterUnclean {
			d.State.EarlierUnclean = 0 // it counts the unclean elections before the last one
		}
		// A departure notes the first leader epoch that began without a replica; see departures.go.
		d.State.Departures = p.nextDepartures(e, d.State)
		if !d.State.Recovering {
			d.State.Recovery = nil
		}
	}
	return d
}

// chooseLeaderAndISR is Choose without the ELR.
func (p *Partition) chooseLeaderAndISR(e Event) Decision {
	switch e.Kind {
	case Created:
		return p.create()
	case LeaderOffline:
		return p.replaceLeader()
	case UncleanRequested:
		return p.forceLeader()
	case PreferredRequested:
		preferred := p.Replicas[:min(1, len(p.Replicas))] // the first replica, if there is one
		return p.elect(first(preferred, p.mayLeadAsPreferred), p.State.ISR)
	case LeaderStopping:
		stopping := func(id int32) bool { return p.Replica(id).Stopping }
		return p.elect(p.firstConnected(p.Replicas, p.availableInISR), lists.WithoutFunc(p.State.ISR, stopping))
	case LeaderReassigned:
		return p.elect(p.firstConnected(lists.WithoutFunc(p.Replicas, e.Leaves), p.availableInISR), p.State.ISR)
	case LeaderInDoubt:
		return p.compareLogs()
	case ReplicasOffline:
		return p.removeOffline(e.Leaves)
	case ReplicasStopped:
		return p.shrinkISR(lists.WithoutFunc(p.State.ISR, e.Leaves), e.Leaves)
	case ReplicasRemoved:
		return p.nextEpoch(p.State.Leader, lists.WithoutFunc(p.State.ISR, e.Leaves))
	case ISRProposed:
		next := p.State
		next.ISR = slices.Clone(e.ISR)
		next.Recovering = e.Recovering
		return Decision{Decided: true, State: next}
	case MinInSyncChanged:
		return p.dropOutdatedELR()
	case LinksBroken:
		return p.avoidBrokenLinks()
	}
	return Decision{}
}

// create returns the first state. All available replicas are in sync, because they are empty.
func (p *Partition) create() Decision {
	isr := lists.Filter(p.Replicas, p.available)
	if len(isr) == 0 {
		return Decision{}
	}
	return Decision{Decided: true, State: zkmeta.PartitionState{Leader: p.firstConnected(isr, p.available), ISR: isr}}
}

// elect returns the decision that makes leader the leader. It returns no decision if leader is zkmeta.NoLeader.
func (p *Partition) elect(leader int32, isr []int32) Decision {
	if leader == zkmeta.NoLeader {
		return Decision{}
	}
	return p.nextEpoch(leader, isr)
}

func (p *Partition) nextEpoch(leader int32, isr []int32) Decision {
	next := p.State
	next.Leader = leader
	next.ISR = slices.Clone(isr)
	next.LeaderEpoch++
	return Decision{Decided: true, State: next}
}
