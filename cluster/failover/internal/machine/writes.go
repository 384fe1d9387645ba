package machine

import (
	"slices"

	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Write is a write to ZooKeeper. It is one of the types below.
type Write any

// The writes.
type (
	Join     struct{} // create the member node of Self, and delete older ones
	Remove   struct{} // delete all member nodes of this broker
	Register struct{} // leave as Self, register again, and call Machine.Registered
	Vote     zkmeta.Vote
	Withdraw zkmeta.Vote
	Evict    zkmeta.Eviction
)

// brokenLinkTimeouts is how long a vote without a majority stands before the controller acts.
const brokenLinkTimeouts = 3

// Next returns the next write, or nil. Whatever its result, the caller then reads ZooKeeper and calls Observe.
func (m *Machine) Next() Write {
	voting := m.On() && m.isActive(m.self) && m.lastTick >= m.abstainUntil
	for _, v := range m.zk.Votes {
		if v.Voter.Broker != m.self.Broker || v.Voter.Epoch > m.self.Epoch {
			continue
		}
		if p := m.peer(v.Suspect); !voting || v.Voter != m.self || p == nil || !m.suspects(p) {
			return Withdraw(v)
		}
	}
	switch {
	case m.state == Returning:
		return Register{}
	case m.state == Starting || m.state == Fenced || !m.isRegistered():
		return nil
	case !m.On() && m.hasMemberNode():
		return Remove{}
	case !m.On():
		return nil
	case !m.isActive(m.self):
		return Join{}
	case !voting:
		return nil
	case len(m.peers) < m.majority():
		return nil // the others would be no majority after an eviction
	}
	if w := m.voteOrEvict(); w != nil {
		return w
	}
	return m.evictForBrokenLink()
}

// voteOrEvict acts on this broker's own suspicions.
func (m *Machine) voteOrEvict() Write {
	for _, p := range m.peers {
		if !m.suspects(p) {
			continue
		}
		against := m.selectVotes(func(v zkmeta.Vote) bool { return v.Suspect == p.MemberID })
		if !slices.ContainsFunc(against, func(v zkmeta.Vote) bool { return v.Voter == m.self }) {
			return Vote{Voter: m.self, Suspect: p.MemberID, Evidence: m.evidence(p)}
		}
		if len(against) >= m.majority() {
			return Evict{Member: p.MemberID, By: m.self.Broker, Votes: against}
		}
	}
	return nil
}

// evictForBrokenLink acts on votes that stand for long and get no majority. A broker that reaches no majority is
// probably the cause itself, and does nothing.
func (m *Machine) evictForBrokenLink() Write {
	standing := m.selectVotes(func(v zkmeta.Vote) bool { return m.votes[v] >= max(brokenLinkTimeouts*m.Timeout(), m.patience()) })
	if len(standing) == 0 || len(m.active) < len(m.zk.Members) || 1+m.count((*peer).responds) < m.majority() {
		return nil
	}
	if m.zk.Controller == m.self.Broker {
		return m.evictOneEnd()
	}
	// A controller that reaches no majority cannot do its work, even if all others reach it.
	own := slices.DeleteFunc(standing, func(v zkmeta.Vote) bool { return v.Voter.Broker != m.zk.Controller })
	if len(m.active)-len(own) < m.majority() {
		return Evict{Member: own[0].Voter, By: m.self.Broker, Votes: own, BrokenLink: true}
	}
	return nil
}

// evictOneEnd chooses the peer that is an end of the most broken links. Among equals, a suspect comes before a voter.
func (m *Machine) evictOneEnd() Write {
	var chosen Write
	var highest []int
	for _, p := range m.peers {
		against := m.selectVotes(func(v zkmeta.Vote) bool { return v.Suspect == p.MemberID })
		votes := append(against, m.selectVotes(func(v zkmeta.Vote) bool { return v.Voter == p.MemberID })...)
		links := len(votes)
		if m.evidence(p) != "" && !m.suspects(p) { // this link has never worked, and has no vote yet
			links++
		}
		if rank := []int{links, len(against)}; len(votes) > 0 && slices.Compare(rank, highest) > 0 {
			chosen, highest = Evict{Member: p.MemberID, By: m.self.Broker, Votes: votes, BrokenLink: true}, rank
		}
	}
	return chosen
}

// selectVotes returns those votes between active members that fit.
func (m *Machine) selectVotes(fits func(zkmeta.Vote) bool) (votes []zkmeta.Vote) {
	for _, v := range m.zk.Votes {
		if _, valid := m.votes[v]; valid && fits(v) {
			votes = append(votes, v)
		}
	}
	return votes
}
