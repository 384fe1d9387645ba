package machine

import (
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file decides against which peers this broker votes. m.self is this broker's registration, m.ballot has the stored votes, and
// m.lastTick is the current time.

func (m *Machine) wantedVotes() (votes []zkmeta.Vote) {
	if !m.takesPart() {
		return nil
	}
	// A broker that cannot reach most peers, or to which the peers cannot connect, is probably the cause itself. It
	// must not accuse the others, and votes against itself instead.
	if m.peers.suspectsTooMany(m.lastTick) || m.getsNoProbes() {
		return []zkmeta.Vote{{Voter: m.self, Suspect: m.self, Evidence: zkmeta.CutOff}}
	}
	for _, p := range m.peers.probed {
		if evidence := m.evidenceForVote(p); evidence != "" {
			votes = append(votes, zkmeta.Vote{Voter: m.self, Suspect: p.MemberID, Evidence: evidence})
		}
	}
	return votes
}

// takesPart reports whether this broker votes, and acts on votes. After it was isolated from the others, it abstains for a while.
func (m *Machine) takesPart() bool {
	return m.On() && m.ballot.isActive(m.self) && m.lastTick >= m.abstainUntil
}

// evidenceForVote returns the evidence of this broker's vote against a peer, or "" for no vote.
func (m *Machine) evidenceForVote(p *peer) zkmeta.Evidence {
	if !p.isWatched { // this broker probes the peer too rarely to judge it
		return ""
	}
	linkIsDown := m.peers.suspects(m.lastTick, p)
	if !linkIsDown {
		if p.isUnreliable(m.lastTick) {
			return zkmeta.Unreliable
		}
		return ""
	}
	ownVote, hasVoted := m.ballot.find(m.self, p.MemberID)
	if hasVoted && ownVote.isOutage() {
		return ownVote.Evidence // keep the first evidence: a firewall may silence old connections and then refuse new ones
	}
	// Each new vote makes all brokers read ZooKeeper, so avoid needless ones. This broker votes only if it has a vote to update, if it
	// is one of the few neighbours that always probe the peer, or if the votes against the peer are no quorum yet.
	if hasVoted || p.isNeighbour || !m.ballot.hasOutageQuorum(p.MemberID) {
		return m.peers.evidence(p)
	}
	return ""
}
