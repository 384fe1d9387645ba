package machine

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// maxQuorum is the number of votes that make a broker faulty in a large cluster. It is a majority of the neighbours that probe
// a broker.
const maxQuorum = neighboursPerSide + 1

// ballot holds the active members, and their votes against each other.
type ballot struct {
	active   map[int32]zkmeta.MemberID
	votes    []standingVote
	allLinks cluster.Links // the broken links according to all votes, whatever their age
}

// standingVote is a vote with its age. A change of the vote's evidence does not reset the age.
type standingVote struct {
	zkmeta.Vote
	age time.Duration
}

// isOutage reports whether a vote says that the link from the voter to the suspect is down now.
func (v standingVote) isOutage() bool {
	return v.Evidence == zkmeta.Refused || v.Evidence == zkmeta.Silent
}

// hasStood reports whether a vote is at least minAge old. A vote about an unreliable link needs only a quarter of that age,
// because it is already based on a longer observation.
func (v standingVote) hasStood(minAge time.Duration) bool {
	return v.age >= minAge || (v.Evidence == zkmeta.Unreliable && v.age >= minAge/4)
}

// update takes the members and votes from ZooKeeper. Votes that were known before keep their age.
func (b *ballot) update(zk *zkmeta.Membership) {
	b.active = make(map[int32]zkmeta.MemberID, len(zk.Members))
	for _, m := range zk.Active() {
		b.active[m.Broker] = m.MemberID
	}
	var votes []standingVote
	for _, v := range zk.Votes {
		if b.isActive(v.Voter) && b.isActive(v.Suspect) {
			old, _ := b.find(v.Voter, v.Suspect)
			votes = append(votes, standingVote{Vote: v, age: old.age})
		}
	}
	b.votes = votes
	const anyAge = 0
	b.allLinks = b.links(anyAge)
}

func (b *ballot) elapse(d time.Duration) {
	for i := range b.votes {
		b.votes[i].age += d
	}
}

func (b *ballot) isActive(id zkmeta.MemberID) bool {
	active, ok := b.active[id.Broker]
	return ok && active == id
}

func (b *ballot) quorum() int { return min(len(b.active)/2+1, maxQuorum) }

func (b *ballot) find(voter, suspect zkmeta.MemberID) (standingVote, bool) {
	i := slices.IndexFunc(b.votes, func(v standingVote) bool { return v.Voter == voter && v.Suspect == suspect })
	if i < 0 {
		return standingVote{}, false
	}
	return b.votes[i], true
}

func (b *ballot) hasVotesAgainst(id zkmeta.MemberID) bool {
	return slices.ContainsFunc(b.votes, func(v standingVote) bool { return v.Suspect == id })
}

func (b *ballot) against(id zkmeta.MemberID, fits func(standingVote) bool) (votes []zkmeta.Vote) {
	for _, v := range b.votes {
		if v.Suspect == id && fits(v) {
			votes = append(votes, v.Vote)
		}
	}
	return votes
}

// quorumAgainst is like the method against, but returns nil if the votes are fewer than a quorum.
func (b *ballot) quorumAgainst(id zkmeta.MemberID, fits func(standingVote) bool) []zkmeta.Vote {
	if votes := b.against(id, fits); len(votes) >= b.quorum() {
		return votes
	}
	return nil
}

func (b *ballot) hasOutageQuorum(id zkmeta.MemberID) bool {
	return b.quorumAgainst(id, standingVote.isOutage) != nil
}

func (b *ballot) isCutOff(id zkmeta.MemberID) bool {
	const anyAge = 0
	return b.cutOffVotes(id, anyAge) != nil
}

// cutOffVotes returns a list with a member's vote against itself, if that vote is at least minAge old. Otherwise it returns nil.
func (b *ballot) cutOffVotes(id zkmeta.MemberID, minAge time.Duration) []zkmeta.Vote {
	return b.against(id, func(v standingVote) bool { return v.Evidence == zkmeta.CutOff && v.age >= minAge })
}

// links returns the broken links and the faulty brokers, according to the votes that have stood for minAge.
func (b *ballot) links(minAge time.Duration) cluster.Links {
	if len(b.votes) == 0 {
		return cluster.Links{}
	}
	// First find the brokers that are themselves the cause of their broken links: those that are cut off, and those with a quorum
	// against them. Votes of any age count for this.
	isCause := map[int32]bool{}
	counts := map[int32]int{}
	for _, v := range b.votes {
		counts[v.Suspect.Broker]++
		if v.Evidence == zkmeta.CutOff || counts[v.Suspect.Broker] >= b.quorum() {
			isCause[v.Suspect.Broker] = true
		}
	}
	links := cluster.Links{Broken: map[cluster.Link]bool{}, Faulty: map[int32]bool{}}
	for _, v := range b.votes {
		switch {
		case !v.hasStood(minAge): // too young
		case isCause[v.Suspect.Broker]:
			links.Faulty[v.Suspect.Broker] = true
		case isCause[v.Voter.Broker]: // the voter is to blame, and not the link
		default:
			links.Broken[cluster.LinkBetween(v.Voter.Broker, v.Suspect.Broker)] = true
		}
	}
	return links
}
