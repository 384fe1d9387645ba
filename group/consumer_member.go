package group

import (
	"slices"
	"time"
)

// consumerMember is a member of a consumer group.
type consumerMember struct {
	assignee[partitionID] // its id, session, target and progress
	memberProfile
	subscription *sharedSubscription // the profile's topic names and pattern, shared by all members with the same ones

	// A classic member must rejoin in time when it is told to, and sync in time after a join.
	joinDeadline, syncDeadline time.Time
}

// memberProfile is what a member has said about itself. Its slices are immutable.
type memberProfile struct {
	instanceID, rack     string // "" stands for null, here and in the field assignor
	clientID, clientHost string
	topicNames           []string // the subscribed topics, sorted
	pattern              string   // the regular expression for further topics, or ""
	rebalanceTimeoutMS   int32
	assignor             string
	classic              *classicProfile // nil for a member with the consumer protocol
}

// classicProfile is the part of a profile that only members with the classic protocol have.
type classicProfile struct {
	sessionTimeoutMS int32
	protocols        []Protocol // at least one
}

func (p *memberProfile) equal(q *memberProfile) bool {
	sameClient := p.instanceID == q.instanceID && p.rack == q.rack && p.clientID == q.clientID && p.clientHost == q.clientHost
	sameOptions := p.rebalanceTimeoutMS == q.rebalanceTimeoutMS && p.assignor == q.assignor
	return sameClient && sameOptions && p.sameSubscription(q) && p.classic.equal(q.classic)
}

func (p *memberProfile) sameSubscription(q *memberProfile) bool {
	return p.pattern == q.pattern && sameNames(p.topicNames, q.topicNames)
}

// sameNames compares two lists. Members often share one slice of names, which needs no comparison of its elements.
func sameNames(a, b []string) bool {
	if len(a) != len(b) {
		return false
	}
	isSameSlice := len(a) > 0 && &a[0] == &b[0]
	return isSameSlice || slices.Equal(a, b)
}

// sortedNames returns a sorted copy without duplicates.
func sortedNames(names []string) []string {
	names = slices.Clone(names)
	slices.Sort(names)
	return slices.Compact(names)
}

func (p *classicProfile) equal(q *classicProfile) bool {
	if p == nil || q == nil {
		return p == q
	}
	return p.sessionTimeoutMS == q.sessionTimeoutMS && slices.EqualFunc(p.protocols, q.protocols, Protocol.equal)
}

// size is an upper bound of the profile's size in a record. Members share their topic names in
// memory, but the names count for each member, because records and descriptions repeat them.
func (p *memberProfile) size() memorySize {
	const lengths = 32   // allowance for length prefixes and numeric fields
	const nameLength = 3 // allowance for the length prefix of a topic's name
	n := memorySize(lengths + len(p.instanceID) + len(p.rack) + len(p.clientID) + len(p.clientHost) + len(p.pattern) + len(p.assignor))
	for _, name := range p.topicNames {
		n += memorySize(len(name) + nameLength)
	}
	if p.classic != nil {
		n += protocolsSize(p.classic.protocols)
	}
	return n
}

// rebalanceTimeout is the time within which the member must give up partitions.
func (p *memberProfile) rebalanceTimeout() time.Duration {
	return time.Duration(p.rebalanceTimeoutMS) * time.Millisecond
}

func (m *consumerMember) isClassic() bool        { return m.classic != nil }
func (m *consumerMember) memory() memorySize     { return consumerMemberSize(m.id, &m.memberProfile) }
func (m *consumerMember) encodeProfile() []byte  { return encodeConsumerProfile(&m.memberProfile) }
func (m *consumerMember) encodeTarget() []byte   { return encodeConsumerTarget(m.target) }
func (m *consumerMember) encodeProgress() []byte { return encodeConsumerProgress(&m.memberProgress) }

// revocationTimeout is how long the group waits for the member to confirm that it has given up partitions.
func (m *consumerMember) revocationTimeout() time.Duration {
	if m.classic != nil {
		// A classic member learns of the revocation in SyncGroup, and confirms it in its next JoinGroup. Each request gets one timeout.
		return 2 * m.rebalanceTimeout()
	}
	return m.rebalanceTimeout()
}

// nextTimeout returns the member's earliest deadline, and the reason to log if the member misses it.
func (m *consumerMember) nextTimeout() (at time.Time, reason string) {
	at, reason = m.assignee.nextTimeout()
	if isSetAndNotAfter(m.joinDeadline, at) {
		at = m.joinDeadline
		reason = reasonNotRejoined
	}
	if isSetAndNotAfter(m.syncDeadline, at) {
		at = m.syncDeadline
		reason = reasonNotSynced
	}
	return at, reason
}

// cause describes, for the log, a rebalance or a removal that is about this member. clientReason is the client's own text.
func (m *consumerMember) cause(reason, clientReason string) cause {
	return cause{reason: reason, memberID: m.id, instanceID: nilIfEmpty(m.instanceID), clientHost: m.clientHost, clientReason: clientReason}
}

func nilIfEmpty(s string) *string {
	if s == "" {
		return nil
	}
	copied := s // taking the address of s itself would allocate for "" too
	return &copied
}

func consumerMemberSize(id string, p *memberProfile) memorySize {
	return consumerMemberBytes + memorySize(len(id)) + p.size()
}
