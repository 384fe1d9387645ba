package machine

import (
	"math"
	"slices"
	"time"
)

// This file decides whether another broker would be a better controller than this one.

// hasBetterCandidate reports whether a peer has fewer broken links than this broker. A controller must reach all
// brokers, to tell them which partitions they lead and follow. Only votes that are at least minAge old count.
func (j judge) hasBetterCandidate(minAge time.Duration) bool {
	links := j.ballot.links(minAge)
	brokenLinks := func(id int32) int {
		if links.Faulty[id] {
			return math.MaxInt
		}
		return links.Count(id)
	}
	ownCount := brokenLinks(j.self.Broker)
	return ownCount > 0 && slices.ContainsFunc(j.peers.ring, func(p *peer) bool {
		probesFailOrAreLate := p.isInDoubt()
		return !probesFailOrAreLate && brokenLinks(p.Broker) < ownCount
	})
}

// Yields reports whether this broker should let others go first in a controller election. It should if:
//
//   - it is cut off, and a peer other than the current controller is not,
//   - a quorum has voted against it,
//   - it serves no clients and reaches no peer, or
//   - another broker has fewer broken links.
func (m *Machine) Yields() bool {
	if !m.On() {
		return false
	}
	couldTakeOver := func(p *peer) bool { return p.Broker != m.membership.Controller && !m.ballot.isCutOff(p.MemberID) }
	if m.ballot.isCutOff(m.self) && slices.ContainsFunc(m.peers.ring, couldTakeOver) {
		return true
	}
	if m.ballot.hasOutageQuorum(m.self) {
		return true
	}
	if m.state != Serving && m.peers.reachesNobody() {
		return true
	}
	// A controller with a broken link resigns when the vote about that link is minVoteAge old. The broker at the link's other end must
	// yield by then, or it could be elected with the same broken link. It may have seen the vote a little later than the controller
	// did, so it waits only half as long.
	j := m.judge()
	return j.hasBetterCandidate(j.minVoteAge() / 2)
}
