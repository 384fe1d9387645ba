package machine

import (
	"iter"
	"slices"

	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file chooses the peers that a broker probes. ps.ring has the peers, from the one after this broker to the one before it, so
// the neighbours are at both ends.

// choosePeersToProbe decides which peers this broker probes. It probes the unwatched ones too, less often, but only as long as
// it may need to know whether it reaches a majority. stalled has the peers that have left a fetch or another request without a response.
func (m *Machine) choosePeersToProbe(now Time, stalled []int32) {
	// Only a broker that reaches a majority is allowed to act on votes: to report faults, evict a broker or replace the controller.
	// The controller must be ready to act on all votes. Any other broker must be ready for the votes against its neighbours.
	mayActOnVote := slices.ContainsFunc(m.ballot.votes, func(v standingVote) bool {
		return m.isController() || m.peers.isNeighbour(v.Suspect)
	})
	mayBeIsolated := m.lacksNewsFromZooKeeper() // if most peers do not respond either, this broker must not serve
	waitsToRegister := m.state == Fenced
	probeAll := mayActOnVote || mayBeIsolated || waitsToRegister
	m.peers.recordOtherEvidence(stalled, m.ballot.hasVotesAgainst)
	m.peers.chooseWatched(now)
	m.peers.chooseProbed(now, probeAll)
}

// recordOtherEvidence records the signs of trouble that do not come from this broker's probes. With such a sign, a peer can be suspected
// even if its link is new and has never worked.
func (ps *peers) recordOtherEvidence(stalled []int32, hasVotesAgainst func(zkmeta.MemberID) bool) {
	for _, id := range stalled {
		if p := ps.byBroker[id]; p != nil {
			p.isStalled = true
		}
	}
	for _, p := range ps.ring {
		p.isAccused = hasVotesAgainst(p.MemberID)
	}
}

func (ps *peers) chooseWatched(now Time) {
	for _, p := range ps.ring {
		probesStillFail := p.isWatched && p.isInDoubt() // or get late responses
		linkFailedRepeatedly := p.isUnreliable(now)
		p.isWatched = p.isStalled || probesStillFail || linkFailedRepeatedly
	}
	ps.watchNearest(now, slices.All(ps.ring))
	ps.watchNearest(now, slices.Backward(ps.ring))
}

// watchNearest watches the neighbours on one side of the ring. A suspected neighbour cannot watch the peers behind it, so
// this broker watches one more peer for each suspected one.
func (ps *peers) watchNearest(now Time, side iter.Seq2[int, *peer]) {
	working := 0
	for _, p := range side {
		p.isWatched = true
		if !ps.suspects(now, p) {
			working++
		}
		if working == neighboursPerSide {
			return
		}
	}
}

// chooseProbed decides which peers this broker probes: the watched ones, or all. It probes all if the caller asks for that, or if
// a watched peer is suspected. In these cases this broker must know whether it reaches a majority.
func (ps *peers) chooseProbed(now Time, probeAll bool) {
	suspectsWatched := slices.ContainsFunc(ps.ring, func(p *peer) bool { return p.isWatched && ps.suspects(now, p) })
	ps.probed = ps.probed[:0]
	for _, p := range ps.ring {
		shouldProbe := p.isWatched || probeAll || suspectsWatched
		if shouldProbe != p.isProbed {
			p.probing = newProbing() // forgets the results of earlier probes
			p.isProbed = shouldProbe
		}
		if p.isWatched {
			p.untilProbe = 0
		}
		if p.isProbed {
			ps.probed = append(ps.probed, p)
		}
	}
}
