package machine

import (
	"maps"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
)

// This file makes the report from which the controller moves leaderships and evicts brokers.
//
// A single vote makes one link broken. The report also lists brokers, in three degrees:
//
//   - Faulty: all its links count as broken. That takes a quorum of votes (a majority, but at most three), or its cut-off vote, or
//     the controller's own vote that the link to it is down.
//   - Unreachable: it is faulty, and the controller cannot reach it.
//   - Down: it is unreachable, and has probably stopped working.

// minVoteAge returns how old a vote must be before it counts as a broken link. The delay gives further votes time to arrive.
// In a large cluster, the voter needs one more timeout to find out whether it is cut off itself.
func (j judge) minVoteAge() time.Duration {
	patience := j.peers.strictPatience() // how long a peer may be silent, allowing for this process's own delays
	if j.peers.areAllNeighbours() {
		return patience
	}
	return patience + j.peers.timeout
}

// Report returns the faults for the controller. The report is empty unless this broker is the controller. The second result is
// false if this broker cannot judge the faults now. The last report then stays in force.
func (m *Machine) Report() (cluster.LinkReport, bool) {
	now := m.lastTick
	j := m.judge()
	wasJustIsolated := now < m.abstainUntil // a moment ago, it reached neither ZooKeeper nor enough brokers
	switch {
	case !m.On() || !m.isController():
		return cluster.LinkReport{}, true
	case len(m.ballot.votes) == 0:
		return cluster.LinkReport{}, true
	case wasJustIsolated || !m.peers.reachesMajority(now): // the fault may be this broker's own
		return cluster.LinkReport{}, false
	case j.hasBetterCandidate(j.minVoteAge()): // another broker has fewer broken links, so this controller is about to resign
		return cluster.LinkReport{}, false
	}
	return j.listFaults(), true
}

func (j judge) listFaults() cluster.LinkReport {
	report := cluster.LinkReport{Links: j.ballot.links(j.minVoteAge()), Unreachable: map[int32]bool{}, Down: map[int32]bool{}}
	// While there are votes, the controller probes all peers.
	for _, p := range j.peers.probed {
		if j.crashVotes(p) != nil { // p has crashed; actOnVotes evicts it, so the report need not
			continue
		}
		if j.isDown(p) {
			report.Down[p.Broker] = true
		}
		if j.isUnreachable(p) {
			report.Links.Faulty[p.Broker] = true
			report.Unreachable[p.Broker] = true
		}
		if eviction, ok := j.proposedEviction(p); ok {
			report.Evictions = append(report.Evictions, eviction)
			report.Membership = j.membership
		}
	}
	// The loop may have found further faulty brokers. All their links count as broken, and are not listed singly.
	maps.DeleteFunc(report.Links.Broken, func(l cluster.Link, _ bool) bool {
		return report.Links.Faulty[l.Low] || report.Links.Faulty[l.High]
	})
	return report
}

// isUnreachable reports whether this broker, the controller, cannot reach a peer. Votes must back its failing probes.
func (j judge) isUnreachable(p *peer) bool {
	quorumCannotReach := j.outageQuorum(p) != nil
	if quorumCannotReach {
		return true
	}
	probesFailOrAreLate := p.isInDoubt()
	if probesFailOrAreLate && j.ballot.cutOffVotes(p.MemberID, j.minVoteAge()) != nil {
		return true
	}
	ownVote, hasVoted := j.ballot.find(j.self, p.MemberID)
	votesThatLinkIsDown := hasVoted && ownVote.isOutage()
	return votesThatLinkIsDown && ownVote.hasStood(j.minVoteAge())
}

// isDown reports whether a peer has probably stopped working: a quorum cannot reach it, and it has cast no cut-off vote, which would
// show that it still runs. To give a cut-off vote time to arrive, one of the votes against the peer must have stood for minVoteAge.
func (j judge) isDown(p *peer) bool {
	if j.outageQuorum(p) == nil || j.ballot.isCutOff(p.MemberID) {
		return false
	}
	isOld := func(v standingVote) bool { return v.hasStood(j.minVoteAge()) }
	return j.ballot.against(p.MemberID, isOld) != nil
}
