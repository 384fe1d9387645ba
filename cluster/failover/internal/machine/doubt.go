package machine

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file finds the brokers that are in doubt: they may just have failed, but their partitions have no new leaders yet. Package
// failover delays metadata responses that would name such a broker as a leader, because the client would then back off.

// maxDoubt is the longest time for which the failure of a broker delays metadata responses. If its partitions have no new
// leaders by then, they will not get them soon, and waiting is useless.
const maxDoubt = 4 * time.Second

// InDoubt returns the brokers that may just have failed, and those that have just lost their registration.
func (m *Machine) InDoubt(now Time) (brokers []int32) {
	if !m.On() {
		return nil
	}
	for id, at := range m.departedAt {
		if now-at < maxDoubt {
			brokers = append(brokers, id)
		}
	}
	if len(m.peers.ring) < m.ballot.quorum() {
		return brokers // there are too few peers for a quorum, so nobody can be replaced
	}
	if m.peers.suspectsTooMany(now) {
		return brokers // this broker is the one that is cut off, so the silent peers keep their partitions
	}
	// Replacing a broker takes up to two timeouts (settleTimeouts). A broker that is not replaced by then keeps its
	// partitions, so the doubt ends too.
	limit := min(maxDoubt, settleTimeouts*m.Timeout())
	for _, p := range m.peers.probed {
		// A slow link falls silent again after each response. These doubts would delay metadata for as long as the link is slow.
		if p.isMerelySlow(now) {
			continue
		}
		// inDoubtSince is when the peer stopped responding. While it responds, the value is "never", which is far in the past.
		justFailed := now-p.inDoubtSince < limit
		if p.isWatched && p.everResponded && justFailed {
			brokers = append(brokers, p.Broker)
		}
	}
	for _, v := range m.ballot.votes {
		p := m.peers.find(v.Suspect)
		if p == nil {
			continue
		}
		if p.isWatched { // the loop above has judged it by this broker's own probes
			continue
		}
		// The voter may have waited for one timeout before it voted. So one of the two timeouts may be over already.
		isNew := v.age < limit/2
		if v.isOutage() && isNew {
			brokers = append(brokers, p.Broker)
		}
	}
	slices.Sort(brokers)
	return slices.Compact(brokers)
}

// WatchesAll reports whether the cluster is so small that every peer is a neighbour. This broker's own probes then find each crash.
func (m *Machine) WatchesAll() bool { return m.peers.areAllNeighbours() }

// Round reports on a "round": one probe of each neighbour. Probes that were sent before the round began do not count.
// Package failover waits for a round to learn whether it should delay a metadata response. pending has the neighbours that have not yet
// responded. stale is true if a response says that the neighbour's metadata names a leader that may be gone.
func (m *Machine) Round(now, began Time) (pending []zkmeta.MemberID, stale bool) {
	for _, p := range m.peers.probed {
		switch {
		case !p.isNeighbour: // a round probes only neighbours
		case !p.everResponded || p.isInDoubt(): // it has never responded, or has stopped, so the round does not wait for it
		case p.isMerelySlow(now): // waiting for it would make each request as slow as its link
		case p.lastAnsweredProbeAt < began: // its latest response is for an earlier probe
			pending = append(pending, p.MemberID)
		case p.response&StaleView != 0:
			stale = true
		}
	}
	return pending, stale
}
