package machine

import (
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file decides when the votes allow an eviction. There are two ways:
//
//   - A broker that has crashed is evicted directly, by any member that notices it (actOnVotes).
//   - Any other eviction is only proposed to the controller, which carries it out unless a partition needs the broker (proposedEviction).

// actOnVotes returns the write that evicts a broker whose process has ended, or that replaces a controller which cannot
// work. It returns nil if neither is needed. All other faults are handled by the controller.
func (m *Machine) actOnVotes() Write {
	if len(m.ballot.votes) == 0 || !m.takesPart() || !m.peers.reachesMajority(m.lastTick) {
		return nil
	}
	for _, p := range m.peers.probed {
		if votes := m.crashVotes(p); votes != nil {
			return Evict{Member: p.MemberID, By: m.self.Broker, Votes: votes}
		}
	}
	// A controller must reach all brokers, so it resigns if the votes show that another member has fewer broken links. Votes that are
	// younger than minVoteAge are ignored, because further votes may be on their way.
	if m.isController() && m.hasBetterCandidate(m.minVoteAge()) {
		return ReplaceController{} // without votes, it means a resignation
	}
	// Replace another broker as the controller if a quorum cannot reach it, or if it has voted against itself.
	if controller := m.peers.byBroker[m.membership.Controller]; controller != nil {
		if votes := m.outageQuorum(controller); votes != nil {
			return ReplaceController{Votes: votes}
		}
		if votes := m.ballot.cutOffVotes(controller.MemberID, m.minVoteAge()); votes != nil {
			return ReplaceController{Votes: votes}
		}
	}
	return nil
}

// crashVotes returns the votes that allow this broker to evict a crashed peer, or nil. A peer counts as crashed if it refuses
// connections. It then serves no partition, so its eviction cannot make any unavailable.
func (m *Machine) crashVotes(p *peer) []zkmeta.Vote {
	if p.failure != Refused || !m.mayEvict() {
		return nil
	}
	return m.ballot.quorumAgainst(p.MemberID, func(v standingVote) bool { return v.Evidence == zkmeta.Refused })
}

// mayEvict reports whether more than half of all members would still be registered after one more eviction.
func (m *Machine) mayEvict() bool {
	registered := len(m.ballot.active)
	all := len(m.membership.Members) // an evicted broker stays a member
	return registered-1 > all/2
}

// proposedEviction returns the eviction to propose to the controller, if any. That takes a quorum, or the peer's cut-off vote.
// A peer that has lost only its link to the controller is not evicted, because it would register again at once.
func (m *Machine) proposedEviction(p *peer) (eviction zkmeta.Eviction, ok bool) {
	if !m.mayEvict() {
		return zkmeta.Eviction{}, false
	}
	if votes := m.outageQuorum(p); votes != nil {
		return zkmeta.Eviction{Member: p.MemberID, By: m.self.Broker, Votes: votes}, true
	}
	if votes := m.ballot.cutOffVotes(p.MemberID, m.minVoteAge()); votes != nil {
		// The peer still runs, since it has voted, so logs and metrics give a broken link as the cause of this eviction.
		return zkmeta.Eviction{Member: p.MemberID, By: m.self.Broker, Votes: votes, BrokenLink: true}, true
	}
	return zkmeta.Eviction{}, false
}

// outageQuorum returns the votes which say that a peer cannot be reached now. It returns nil unless they are a quorum, and this broker's
// own probes of the peer fail or are late too.
func (m *Machine) outageQuorum(p *peer) []zkmeta.Vote {
	if !p.isInDoubt() {
		return nil
	}
	return m.ballot.quorumAgainst(p.MemberID, standingVote.isOutage)
}
