package zkmeta

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// FailoverPath has the latest evictions as its data, and members and votes as its ephemeral children. It lies below
// /brokers, so whatever protects the registrations also protects it.
const FailoverPath = "/brokers/gracchus_failover"

// The names of the children of FailoverPath.
const (
	memberName = "member-%d-%d"                // broker id and broker epoch
	voteName   = "vote-%d-%d-against-%d-%d-%s" // id and epoch of the voter, id and epoch of the suspect, and the evidence
)

// MemberID names one registration of a broker.
type MemberID struct {
	Broker int32 `json:"broker"`
	Epoch  int64 `json:"epoch"`
}

func (id MemberID) path() string {
	return FailoverPath + "/" + fmt.Sprintf(memberName, id.Broker, id.Epoch)
}

func (id MemberID) compare(other MemberID) int {
	return cmp.Or(cmp.Compare(id.Broker, other.Broker), cmp.Compare(id.Epoch, other.Epoch))
}

// Member is a broker that takes part in fail-over, as its znode below FailoverPath shows it.
type Member struct {
	MemberID
	Session session.ID // the session that owns the znode
	Evicted bool       // an eviction has marked the znode, by raising its version above 0
}

// Evidence is the reason for a vote.
type Evidence string

// The kinds of evidence.
const (
	Refused    Evidence = "connection refused"
	Silent     Evidence = "no response"
	Unreliable Evidence = "repeated interruptions" // the link may work at this moment
	CutOff     Evidence = "cut off"                // a member says about itself that it lacks links to most others
)

// evidenceWords has the words that stand for the evidence in the names of votes.
var evidenceWords = map[Evidence]string{Refused: "refused", Silent: "silent", Unreliable: "unreliable", CutOff: "cutoff"}

// Vote says that one member cannot reach another. A member that is cut off votes against itself.
type Vote struct {
	Voter    MemberID `json:"voter"`
	Suspect  MemberID `json:"suspect"`
	Evidence Evidence `json:"evidence"`
}

func (v Vote) path() string {
	name := fmt.Sprintf(voteName, v.Voter.Broker, v.Voter.Epoch, v.Suspect.Broker, v.Suspect.Epoch, evidenceWords[v.Evidence])
	return FailoverPath + "/" + name
}

func (v Vote) String() string {
	if v.Evidence == CutOff {
		return fmt.Sprintf("broker %d is cut off from most other brokers", v.Voter.Broker)
	}
	return fmt.Sprintf("broker %d cannot reach broker %d: %s", v.Voter.Broker, v.Suspect.Broker, v.Evidence)
}

// Eviction ends the registration of a member before its session ends.
type Eviction struct {
	Member MemberID `json:"member"`
	By     int32    `json:"by"` // the broker that has carried it out
	Votes  []Vote   `json:"votes"`
	// BrokenLink means that no quorum of votes has caused the eviction. Instead, the member has voted against itself, because its
	// links to other members are broken.
	BrokenLink  bool  `json:"brokenLink,omitempty"`
	TimestampMS int64 `json:"timestamp"`
}

// Membership is what ZooKeeper knows about fail-over. It is immutable. Its parts are read one after the other, so they may not
// be from the same moment. The ZooKeeper transaction of an eviction therefore checks again what it relies on.
type Membership struct {
	Session    session.ID   // the session in which it was read
	Brokers    []LiveBroker // ordered by id
	Unreadable bool         // Brokers lacks a registration that cannot be parsed
	AsOf       int64        // Brokers reflects all of ZooKeeper's transactions up to this zxid
	Controller int32        // -1 if there is none
	Members    []Member
	Votes      []Vote
	Evictions  []Eviction // the latest ones, oldest first

	version                int32 // the version of the znode FailoverPath
	controllerEpochVersion int32 // the version of the znode ControllerEpochPath
}

// Registration returns the registration with this broker id and epoch.
func (m *Membership) Registration(id MemberID) (LiveBroker, bool) {
	i, found := slices.BinarySearchFunc(m.Brokers, id.Broker, func(b LiveBroker, id int32) int { return cmp.Compare(b.ID, id) })
	if !found || m.Brokers[i].Epoch != id.Epoch {
		return LiveBroker{}, false
	}
	return m.Brokers[i], true
}

// HasEnded reports whether a registration is certainly gone. It is not enough that m lacks it: the broker may have registered after
// m was read, or its registration may be the unreadable one.
func (m *Membership) HasEnded(id MemberID) bool {
	_, registered := m.Registration(id)
	// A broker epoch is the zxid that has created the registration. An epoch of 0 or less is no zxid, and so proves nothing.
	existedEarlier := id.Epoch > 0 && id.Epoch <= m.AsOf
	return existedEarlier && !registered && !m.Unreadable
}

// Active returns the members that are not evicted, and whose session also owns their registration.
func (m *Membership) Active() []Member {
	return slices.DeleteFunc(slices.Clone(m.Members), func(member Member) bool {
		b, registered := m.Registration(member.MemberID)
		return member.Evicted || !registered || b.Session != member.Session
	})
}

// parseFailoverChildren parses the children of FailoverPath. It ignores names that are neither a member's nor a vote's, because
// other releases may add such children.
func parseFailoverChildren(names []string) (members []MemberID, votes []Vote) {
	slices.Sort(names)
	for _, name := range names {
		if id, ok := parseMember(name); ok {
			members = append(members, id)
		} else if v, ok := parseVote(name); ok {
			votes = append(votes, v)
		}
	}
	return members, votes
}

// parseMember parses the name of a member's znode. Sscanf also accepts names with further text at the end. So the result counts
// only if formatting it gives the same name again.
func parseMember(name string) (id MemberID, ok bool) {
	_, err := fmt.Sscanf(name, memberName, &id.Broker, &id.Epoch)
	return id, err == nil && id.path() == FailoverPath+"/"+name
}

// parseVote is like parseMember, for the name of a vote.
func parseVote(name string) (v Vote, ok bool) {
	var word string
	_, err := fmt.Sscanf(name, voteName, &v.Voter.Broker, &v.Voter.Epoch, &v.Suspect.Broker, &v.Suspect.Epoch, &word)
	for evidence, evidenceWord := range evidenceWords {
		if evidenceWord == word {
			v.Evidence = evidence
		}
	}
	return v, err == nil && v.path() == FailoverPath+"/"+name
}
