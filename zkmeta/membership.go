package zkmeta

import (
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// FailoverPath has the latest evictions as its data, and members and votes as its ephemeral children. It lies below
// /brokers, so whatever protects the registrations also protects it.
const FailoverPath = "/brokers/gracchus_failover"

// The names of the children of FailoverPath.
const (
	memberName = "member-%d-%d"             // broker id and broker epoch
	voteName   = "vote-%d-%d-against-%d-%d" // those of the voter and of the suspect
)

// MemberID names one registration of a broker.
type MemberID struct {
	Broker int32 `json:"broker"`
	Epoch  int64 `json:"epoch"`
}

func (id MemberID) path() string {
	return FailoverPath + "/" + fmt.Sprintf(memberName, id.Broker, id.Epoch)
}

// Member is a broker that takes part in fail-over. Its node has version 0 until it is evicted.
type Member struct {
	MemberID
	Session session.ID
	Evicted bool
}

// Evidence is the reason for a vote.
type Evidence string

// The kinds of evidence.
const (
	Refused Evidence = "connection refused"
	Silent  Evidence = "no response"
)

// Vote says that one member cannot reach another.
type Vote struct {
	Voter    MemberID `json:"voter"`
	Suspect  MemberID `json:"suspect"`
	Evidence Evidence `json:"evidence"`
}

func (v Vote) path() string {
	return FailoverPath + "/" + fmt.Sprintf(voteName, v.Voter.Broker, v.Voter.Epoch, v.Suspect.Broker, v.Suspect.Epoch)
}

func (v Vote) String() string {
	return fmt.Sprintf("broker %d cannot reach broker %d: %s", v.Voter.Broker, v.Suspect.Broker, v.Evidence)
}

// Eviction ends the registration of a member before its session ends.
type Eviction struct {
	Member MemberID `json:"member"`
	By     int32    `json:"by"`
	Votes  []Vote   `json:"votes"`
	// BrokenLink means that the votes are no majority. The member is one end of their links.
	BrokenLink  bool  `json:"brokenLink,omitempty"`
	TimestampMS int64 `json:"timestamp"`
}

// Membership is what ZooKeeper knows about fail-over. It is immutable. Its parts are read one after the other, so
// an eviction checks again what it relies on.
type Membership struct {
	Session    session.ID // in which it was read
	Brokers    []LiveBroker
	Unreadable bool  // Brokers lacks a registration that cannot be parsed
	AsOf       int64 // Brokers reflects all transactions up to this one
	Controller int32 // -1 if there is none
	Members    []Member
	Votes      []Vote
	Evictions  []Eviction // the latest ones, oldest first

	version, controllerEpochVersion int32
}

// Registration returns the registration with this broker id and epoch.
func (m *Membership) Registration(id MemberID) (LiveBroker, bool) {
	for _, b := range m.Brokers {
		if b.ID == id.Broker && b.Epoch == id.Epoch {
			return b, true
		}
	}
	return LiveBroker{}, false
}

// HasEnded reports whether a registration is certainly gone. One that is newer than m has not ended.
func (m *Membership) HasEnded(id MemberID) bool {
	_, registered := m.Registration(id)
	return !registered && !m.Unreadable && id.Epoch > 0 && id.Epoch <= m.AsOf
}

// Active returns the members that are registered and not evicted.
func (m *Membership) Active() []Member {
	return slices.DeleteFunc(slices.Clone(m.Members), func(member Member) bool {
		b, registered := m.Registration(member.MemberID)
		return member.Evicted || !registered || b.Session != member.Session
	})
}

// add adds a child of FailoverPath. It ignores other names, which a later release may use.
func (m *Membership) add(name string, node session.Result) {
	var id MemberID
	if _, err := fmt.Sscanf(name, memberName, &id.Broker, &id.Epoch); err == nil && id.path() == FailoverPath+"/"+name {
		m.Members = append(m.Members, Member{id, session.ID(node.Stat.EphemeralOwner), node.Stat.Version > 0})
	}
	v := Vote{Evidence: Evidence(node.Data)}
	_, err := fmt.Sscanf(name, voteName, &v.Voter.Broker, &v.Voter.Epoch, &v.Suspect.Broker, &v.Suspect.Epoch)
	if err == nil && v.path() == FailoverPath+"/"+name {
		m.Votes = append(m.Votes, v)
	}
}
