package machine

import (
	"slices"
)

// renewLease updates the lease from the latest responses to this broker's probes.
//
// A response confirms this broker if it says that the neighbour does not suspect it. The neighbour votes only after a whole
// timeout of silence, so this broker relies on the response for half a timeout.
//
// The lease has a known limit. If a link fails in one direction only, the neighbour's probes fail while this broker's probes work.
// This broker may then rely on a response for up to half a timeout after the neighbour has voted.
func (m *Machine) renewLease(now Time) {
	l := &m.lease
	var buf [2 * neighboursPerSide]Time
	expiries := m.peers.sortedExpiries(buf[:0])
	isStartingOrRejoining := m.state != Serving && m.state != Isolated
	// A broker without neighbours needs no confirmation, and one that starts or rejoins serves no clients. Both renew their own lease.
	if len(expiries) == 0 || isStartingOrRejoining {
		l.byProbesUntil = now + m.Timeout()/2
		l.quorumStoppedConfirming = false
		l.rolesWereInDanger = false
		return
	}
	// The lease ends when the confirmations of enough neighbours have expired. That can be fewer than a quorum.
	l.byProbesUntil = max(l.byProbesUntil, expiries.whenExpired(m.peers.neighboursThatEndLease()))

	// Once those of a whole quorum have expired, these neighbours may also vote this broker out.
	quorum := m.ballot.quorum()
	neighboursCanFormQuorum := len(expiries) >= quorum // not with two members: the quorum is 2, but there is only one neighbour
	l.quorumStoppedConfirming = neighboursCanFormQuorum && expiries.whenExpired(quorum) < now

	m.trackDangerToRoles(now) // even without a quorum, the controller may move this broker's leaderships away
}

// expiryTimes says when the latest confirmation of each neighbour expires, in ascending order.
type expiryTimes []Time

// whenExpired returns the time at which n confirmations have expired.
func (e expiryTimes) whenExpired(n int) Time { return e[n-1] }

// sortedExpiries returns the expiry times of all neighbours. It uses the memory of the empty slice buf.
func (ps *peers) sortedExpiries(buf expiryTimes) expiryTimes {
	for _, p := range ps.probed {
		if p.isNeighbour {
			buf = append(buf, p.confirmedAt+ps.timeout/2)
		}
	}
	slices.Sort(buf)
	return buf
}

// neighboursThatEndLease returns how many neighbours must stop confirming this broker for its lease to end.
//
//	members      2  3  4  5 or more
//	neighbours   1  2  3  4
//	the result   1  2  2  3
//	a quorum     2  2  3  3
//
// With two or four members, the result is less than a quorum. The reason is a network that splits the members into equal halves.
// The other half has too few votes for a quorum. But if this broker's ZooKeeper session expires, the other half takes over its
// partitions without a vote, so the lease must have ended.
func (ps *peers) neighboursThatEndLease() int {
	members := ps.brokerCount()
	halfRoundedUp := (members + 1) / 2
	return min(halfRoundedUp, maxQuorum)
}

// settleTimeouts is the number of timeouts that the other members may need to replace a broker after its neighbours have
// stopped confirming it. A broker that has not been replaced by then assumes that the others cannot replace it.
const settleTimeouts = 2

// replacementMayBeUnderWay reports whether the others may be replacing this broker at this moment.
func (m *Machine) replacementMayBeUnderWay(now Time) bool {
	return m.lease.quorumStoppedConfirming && now < m.lease.byProbesUntil+settleTimeouts*m.Timeout()
}
