package group

import (
	"bytes"
	"slices"
	"time"
)

// newMemberTimeout is how long the first join of a member may wait for its response. The member's
// session begins only with that response, because the member cannot send heartbeats earlier.
const newMemberTimeout = 5 * time.Minute

// Protocol is a protocol that a member supports. For consumers it is an assignor, and the
// metadata are the subscription.
type Protocol struct {
	Name     string
	Metadata []byte
}

func (p Protocol) equal(q Protocol) bool {
	return p.Name == q.Name && bytes.Equal(p.Metadata, q.Metadata)
}

// classicMember is a member of a classic group.
type classicMember struct {
	id              string
	instanceID      *string // nil for a dynamic member
	clientID        string
	clientHost      string
	sessionDeadline time.Time // when the session ends; zero while a request of the member waits

	rebalanceTimeout time.Duration
	sessionTimeout   time.Duration
	protocols        []Protocol // the preferred one first
	assignment       []byte

	isNew       bool             // its first join has no response yet
	pendingSync bool             // it joined this generation and has not sent a SyncGroup yet
	respondJoin func(JoinResult) // responds to the waiting join; nil if there is none
	respondSync func(SyncResult) // responds to the waiting SyncGroup; nil if there is none
}

// hasWaitingJoin reports whether the member has joined the current rebalance, and waits for its response.
func (m *classicMember) hasWaitingJoin() bool { return m.respondJoin != nil }

func (m *classicMember) supports(protocol string) bool {
	return slices.ContainsFunc(m.protocols, func(p Protocol) bool { return p.Name == protocol })
}

// metadata returns the member's metadata for a protocol, or nil.
func (m *classicMember) metadata(protocol string) []byte {
	for _, p := range m.protocols {
		if p.Name == protocol {
			return p.Metadata
		}
	}
	return nil
}

// sameProtocols reports whether a join has the protocols that the member has already.
func (m *classicMember) sameProtocols(protocols []Protocol) bool {
	return slices.EqualFunc(m.protocols, protocols, Protocol.equal)
}

// update copies the protocols and timeouts from a join request.
func (m *classicMember) update(r *JoinRequest) {
	m.protocols = make([]Protocol, len(r.Protocols))
	for i, p := range r.Protocols {
		m.protocols[i] = Protocol{p.Name, bytes.Clone(p.Metadata)}
	}
	m.sessionTimeout = r.SessionTimeout
	m.rebalanceTimeout = r.RebalanceTimeout
	if m.rebalanceTimeout <= 0 {
		// The member would have no time to rejoin, so each rebalance would remove it. Use the session timeout instead.
		m.rebalanceTimeout = m.sessionTimeout
	}
}

// cause describes, for the log, why this member has caused a rebalance or was removed. reason is the coordinator's text, and
// clientReason is the one that the client has sent.
func (m *classicMember) cause(reason, clientReason string) cause {
	return cause{reason: reason, memberID: m.id, instanceID: m.instanceID, clientHost: m.clientHost, clientReason: clientReason}
}
