package machine

import (
	"slices"

	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file decides what one broker does next in ZooKeeper for fail-over. m.self is this broker's registration, and m.membership is
// what it has read last.

// Write is an operation in ZooKeeper that the caller must perform. It is one of the types below. All but Confirm change ZooKeeper.
type Write any

type (
	Join     struct{} // create the member node of this broker's registration, and delete its older ones
	Remove   struct{} // delete all member nodes of this broker
	Register struct{} // give up the old registration, register again, and call Machine.RecordRegistration
	// Vote stores a vote, and Withdraw deletes one. Evict deletes another broker's registration.
	Vote     zkmeta.Vote
	Withdraw zkmeta.Vote
	Evict    zkmeta.Eviction
	// ReplaceController ends the controller's term. Votes is empty if the controller itself resigns.
	ReplaceController struct{ Votes []zkmeta.Vote }
	// Confirm reads ZooKeeper, to make sure that this broker has not been evicted (see confirm.go). The caller catches up with
	// ZooKeeper, and calls Machine.Observe and Machine.Confirmed. If Roles is set, the caller first gives up the leadership of each
	// partition for which ZooKeeper names another leader.
	Confirm struct{ Roles bool }
)

// Next returns the next write, or nil. After the write, even a failed one, the caller reads ZooKeeper and calls Observe.
func (m *Machine) Next() Write {
	wanted := m.wantedVotes()
	if v, found := m.obsoleteVote(wanted); found {
		return Withdraw(v)
	}
	// A broker needs a registration and a member node before it can vote.
	switch {
	case m.state == Returning: // its registration has ended, and it is ready for a new one
		return Register{}
	case m.state == Starting:
		return nil
	case m.state == Fenced || !m.seesOwnRegistration():
		return nil
	case !m.On() && m.hasMemberNode():
		return Remove{}
	case m.On() && !m.ballot.isActive(m.self):
		return Join{}
	}
	for _, v := range wanted {
		if !slices.Contains(m.membership.Votes, v) {
			return Vote(v)
		}
	}
	if m.takesPart() {
		if w := m.judge().actOnVotes(m.lastTick); w != nil {
			return w
		}
	}
	return m.nextConfirm()
}

// obsoleteVote finds a stored vote that this broker no longer wants. It may be from an earlier registration.
func (m *Machine) obsoleteVote(wanted []zkmeta.Vote) (_ zkmeta.Vote, found bool) {
	for _, v := range m.membership.Votes {
		isOwn := v.Voter.Broker == m.self.Broker && v.Voter.Epoch <= m.self.Epoch
		sameLink := func(w zkmeta.Vote) bool { return w.Voter == v.Voter && w.Suspect == v.Suspect }
		if isOwn && !slices.ContainsFunc(wanted, sameLink) {
			return v, true
		}
	}
	return zkmeta.Vote{}, false
}
