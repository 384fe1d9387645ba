package machine

import (
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// judge concludes from the votes and this broker's probes who has failed, and who should be the controller. It changes nothing.
type judge struct {
	self       zkmeta.MemberID
	membership *zkmeta.Membership
	peers      *peers
	ballot     *ballot
}

// judge returns a judge that is valid until the next input.
func (m *Machine) judge() judge {
	return judge{self: m.self, membership: m.membership, peers: &m.peers, ballot: &m.ballot}
}

// The votes allow an eviction in two ways:
//
//   - A broker that has crashed is evicted directly, by any member that notices it (actOnVotes).
//   - Any other eviction is only proposed to the controller, which carries it out unless a partition needs the broker (proposedEviction).

// actOnVotes returns the write that evicts a broker whose process has ended, or that replaces a controller which cannot
// work. It returns nil if neither is needed. All other faults are handled by the controller.
func (j judge) actOnVotes(now Time) Write {
	if len(j.ballot.votes) == 0 || !j.peers.reachesMajority(now) {
		return nil
	}
	for _, p := range j.peers.probed {
		if votes := j.crashVotes(p); votes != nil {
			return Evict{Member: p.MemberID, By: j.self.Broker, Votes: votes}
		}
	}
	// A controller must reach all brokers, so it resigns if the votes show that another member has fewer broken links. Votes that are
	// younger than minVoteAge are ignored, because further votes may be on their way.
	if j.membership.Controller == j.self.Broker && j.hasBetterCandidate(j.minVoteAge()) {
		return ReplaceController{} // without votes, it means a resignation
	}
	// Replace another broker as the controller if a quorum cannot reach it, or if it has voted against itself.
	if controller := j.peers.byBroker[j.membership.Controller]; controller != nil {
		if votes := j.outageQuorum(controller); votes != nil {
			return ReplaceController{Votes: votes}
		}
		if votes := j.ballot.cutOffVotes(controller.MemberID, j.minVoteAge()); votes != nil {
			return ReplaceController{Votes: votes}
		}
	}
	return nil
}

// crashVotes returns the votes that allow this broker to evict a crashed peer, or nil. A peer counts as crashed if it refuses
// connections. It then serves no partition, so its eviction cannot make any unavailable.
func (j judge) crashVotes(p *peer) []zkmeta.Vote {
	if p.failure != Refused || !j.mayEvict() {
		return nil
	}
	return j.ballot.quorumAgainst(p.MemberID, func(v standingVote) bool { return v.Evidence == zkmeta.Refused })
}

// mayEvict reports whether more than half of all members would still be registered after one more eviction.
func (j judge) mayEvict() bool {
	registered := len(j.ballot.active)
	all := len(j.membership.Members) // an evicted broker stays a member
	return registered-1 > all/2
}

// proposedEviction returns the eviction to propose to the controller, if any. That takes a quorum, or the peer's cut-off vote.
// A peer that has lost only its link to the controller is not evicted, because it would register again at once.
func (j judge) proposedEviction(p *peer) (eviction zkmeta.Eviction, ok bool) {
	if !j.mayEvict() {
		return zkmeta.Eviction{}, false
	}
	if votes := j.outageQuorum(p); votes != nil {
		return zkmeta.Eviction{Member: p.MemberID, By: j.self.Broker, Votes: votes}, true
	}
	if votes := j.ballot.cutOffVotes(p.MemberID, j.minVoteAge()); votes != nil {
		// The peer still runs, since it has voted, so logs and metrics give a broken link as the cause of this eviction.
		return zkmeta.Eviction{Member: p.MemberID, By: j.self.Broker, Votes: votes, BrokenLink: true}, true
	}
	return zkmeta.Eviction{}, false
}

// outageQuorum returns the votes which say that a peer cannot be reached now. It returns nil unless they are a quorum, and this broker's
// own probes of the peer fail or are late too.
func (j judge) outageQuorum(p *peer) []zkmeta.Vote {
	if !p.isInDoubt() {
		return nil
	}
	return j.ballot.quorumAgainst(p.MemberID, standingVote.isOutage)
}
