package controller

import (
	"slices"

	"github.com/gracchus-mq/gracchus/zkmeta"
)

// election is the reason for electing a leader. It determines which replicas may lead.
type election int

const (
	// electOffline: the partition has no live leader. The first live replica of the ISR
	// leads. If the ISR has no live member and unclean election is allowed, the live
	// replica with the most records leads, or the first one if that is not known. It is
	// then the only member of the ISR, and marked as recovering (KIP-704), because it may
	// lack records.
	electOffline election = iota
	// electPreferred: the preferred replica, the first of the assignment, should lead
	// again.
	electPreferred
	// electReassigned: the leader must be one of the target replicas.
	electReassigned
	// electShutdown: brokers that are shutting down lose their leaderships and leave the
	// ISR.
	electShutdown
	// electUnclean: like electOffline, with unclean election allowed by the request.
	electUnclean
)

func (e election) String() string {
	return [...]string{"offline", "preferred", "reassigned", "shutdown", "unclean"}[e]
}

// candidates is the input of an election, apart from the partition's state.
type candidates struct {
	assignment   []int32 // in order of preference; for electReassigned the target replicas
	live         func(broker int32) bool
	shuttingDown func(broker int32) bool // live, but has asked for a controlled shutdown
	unclean      bool                    // for electOffline: a replica outside the ISR may lead
	// keepInISR, if not nil, reports whether an offline member stays in the ISR under the
	// given leader.
	keepInISR func(leader, member int32) bool
	// leaderWaiting is set if the leader lacks records and waits for offline replicas. An
	// unclean election gives up these records.
	leaderWaiting bool
	// mostComplete is the live replica with the most records, for an unclean election, or 0
	// if not known.
	mostComplete int32
}

// elect chooses a leader. It returns the new state with the next leader epoch, or false if
// no replica may lead. It does not change old or share memory with it. The caller sets the
// controller epoch.
func elect(why election, old zkmeta.PartitionState, c candidates) (zkmeta.PartitionState, bool) {
	first := func(fit func(int32) bool) int32 {
		if i := slices.IndexFunc(c.assignment, fit); i >= 0 {
			return c.assignment[i]
		}
		return zkmeta.NoLeader
	}
	inSync := func(id int32) bool { return c.live(id) && slices.Contains(old.ISR, id) }

	next := old
	next.ISR = slices.Clone(old.ISR)
	next.LeaderEpoch++
	switch why {
	case electOffline, electUnclean:
		next.Leader = first(inSync)
		switch {
		case next.Leader != zkmeta.NoLeader && !(why == electUnclean && c.leaderWaiting):
			next.ISR = filter(old.ISR, func(id int32) bool { return c.live(id) || c.keepInISR != nil && c.keepInISR(next.Leader, id) })
		case c.unclean || why == electUnclean:
			if c.mostComplete > 0 && c.live(c.mostComplete) {
				next.Leader = c.mostComplete
			} else if next.Leader == zkmeta.NoLeader {
				next.Leader = first(c.live)
			}
			next.ISR = []int32{next.Leader}
			next.Recovering = true
		}
	case electPreferred:
		next.Leader = zkmeta.NoLeader
		if len(c.assignment) > 0 && inSync(c.assignment[0]) {
			next.Leader = c.assignment[0]
		}
	case electReassigned:
		next.Leader = first(inSync)
	case electShutdown:
		next.Leader = first(func(id int32) bool { return inSync(id) && !c.shuttingDown(id) })
		next.ISR = filter(old.ISR, func(id int32) bool { return !c.shuttingDown(id) })
	}
	return next, next.Leader != zkmeta.NoLeader
}

// initialState returns the first state of a new partition. The first live replica leads,
// and all live replicas are in sync, because they are empty. It returns false if no replica
// is live.
func initialState(assignment []int32, live func(int32) bool) (zkmeta.PartitionState, bool) {
	isr := filter(assignment, live)
	if len(isr) == 0 {
		return zkmeta.PartitionState{}, false
	}
	return zkmeta.PartitionState{Leader: isr[0], ISR: isr}, true
}

// withoutReplicas returns the state after replicas went offline. They leave the ISR, except
// its last member, because the ISR must name a replica with all records. If the leader is
// offline, the partition has no leader. Members for which keepInISR returns true stay;
// keepInISR may be nil. withoutReplicas returns false if nothing changes.
func withoutReplicas(old zkmeta.PartitionState, offline func(int32) bool, keepInISR func(leader, member int32) bool) (zkmeta.PartitionState, bool) {
	next := old
	next.ISR = filter(old.ISR, func(id int32) bool { return !offline(id) || keepInISR != nil && keepInISR(old.Leader, id) })
	if len(next.ISR) == len(old.ISR) && !(old.Leader != zkmeta.NoLeader && offline(old.Leader)) {
		return old, false
	}
	if len(next.ISR) == 0 && len(old.ISR) > 0 {
		last := old.ISR[len(old.ISR)-1]
		if slices.Contains(old.ISR, old.Leader) {
			last = old.Leader
		}
		next.ISR = []int32{last}
	}
	if next.Leader != zkmeta.NoLeader && offline(next.Leader) {
		next.Leader = zkmeta.NoLeader
	}
	if next.Leader == old.Leader && len(next.ISR) == len(old.ISR) {
		return old, false
	}
	next.LeaderEpoch++
	return next, true
}

func filter(ids []int32, keep func(int32) bool) []int32 {
	kept := make([]int32, 0, len(ids))
	for _, id := range ids {
		if keep(id) {
			kept = append(kept, id)
		}
	}
	return kept
}
