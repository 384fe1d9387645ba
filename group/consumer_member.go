package group

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// The epochs with which a member of a consumer group joins and leaves.
const (
	joinEpoch        int32 = 0
	leaveEpoch       int32 = -1
	staticLeaveEpoch int32 = -2 // a static member leaves, and keeps its partitions for its return
)

// reconciliation says how far a member is on the way to its target. The values are those of the log.
type reconciliation int8

const (
	reconciled reconciliation = iota // the member has all of its target at its epoch
	unrevoked                        // it must give up partitions before it gets the next epoch
	unreleased                       // other members still have partitions of its target
)

// consumerMember is a member of a consumer group.
type consumerMember struct {
	id string
	memberProfile
	subscription *sharedSubscription // has the names and the pattern of the profile
	target       assignment
	memberProgress

	position   journalPosition // of its newest record
	connection uint64          // of its last response; 0 if it has had none from this coordinator

	loadedTargetEpoch int32 // the epoch of the targets at the load; 0 once the progress has changed

	sessionDeadline time.Time
	revokeDeadline  time.Time // zero unless it is unrevoked
	// A classic member must rejoin in time when it is told to, and sync in time after a join.
	joinDeadline, syncDeadline time.Time
}

// memberProfile is what a member has said about itself. Its slices are immutable.
type memberProfile struct {
	instanceID, rack     string // "" stands for null, as in assignor
	clientID, clientHost string
	names                []string // of topics, sorted
	pattern              string
	rebalanceTimeoutMS   int32
	assignor             string
	classic              *classicProfile // nil for a member with the consumer protocol
}

// classicProfile is the part of a profile that only members with the classic protocol have.
type classicProfile struct {
	sessionTimeoutMS int32
	protocols        []Protocol // at least one
}

// memberProgress is what a member has been given.
type memberProgress struct {
	epoch, previousEpoch int32
	state                reconciliation
	assigned, revoking   assignment
}

func (p *memberProfile) equal(q *memberProfile) bool {
	return p.instanceID == q.instanceID && p.rack == q.rack && p.clientID == q.clientID && p.clientHost == q.clientHost &&
		p.rebalanceTimeoutMS == q.rebalanceTimeoutMS && p.assignor == q.assignor && p.sameSubscription(q) && p.classic.equal(q.classic)
}

func (p *memberProfile) sameSubscription(q *memberProfile) bool {
	return p.pattern == q.pattern && sameNames(p.names, q.names)
}

// sameNames compares two lists. It takes no time if they are the same slice.
func sameNames(a, b []string) bool {
	return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0] || slices.Equal(a, b))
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

// size is at least what the profile takes in a record. The names count for each member although members
// share them, because records and descriptions repeat them.
func (p *memberProfile) size() memorySize {
	const lengths = 32 // and numbers
	n := memorySize(lengths + len(p.instanceID) + len(p.rack) + len(p.clientID) + len(p.clientHost) + len(p.pattern) + len(p.assignor))
	for _, name := range p.names {
		n += memorySize(len(name) + 3)
	}
	if p.classic != nil {
		n += protocolsSize(p.classic.protocols)
	}
	return n
}

// rebalanceTimeout is how long the member may take to give up partitions.
func (p *memberProfile) rebalanceTimeout() time.Duration {
	return time.Duration(p.rebalanceTimeoutMS) * time.Millisecond
}

// startRevocation sets the time by which the member must have given up its partitions.
func (m *consumerMember) startRevocation(now time.Time) {
	timeout := m.rebalanceTimeout()
	if m.classic != nil {
		timeout *= 2 // it syncs first, and then rejoins
	}
	m.revokeDeadline = now.Add(timeout)
}

// nextTimeout returns the member's earliest deadline, and why it is removed then.
func (m *consumerMember) nextTimeout() (at time.Time, reason string) {
	at, reason = m.sessionDeadline, reasonSessionTimeout
	if isDue(m.revokeDeadline, at) {
		at, reason = m.revokeDeadline, reasonNotRevoked
	}
	if isDue(m.joinDeadline, at) {
		at, reason = m.joinDeadline, reasonNotRejoined
	}
	if isDue(m.syncDeadline, at) {
		at, reason = m.syncDeadline, reasonNotSynced
	}
	return at, reason
}

func (m *consumerMember) cause(reason, clientReason string) cause {
	return cause{reason: reason, memberID: m.id, instanceID: nilIfEmpty(m.instanceID), clientHost: m.clientHost, clientReason: clientReason}
}

func nilIfEmpty(s string) *string {
	if s == "" {
		return nil
	}
	copied := s // only this case allocates
	return &copied
}

// consumerMembers holds the members of a consumer group, and knows which partitions they have.
type consumerMembers struct {
	byID   map[string]*consumerMember
	static map[string]*consumerMember // by instance id
	// held has the partitions that a member is assigned or has yet to give up. No other member gets them.
	held    map[partitionID]struct{}
	classic int // members with the classic protocol
	// settled counts the members that are reconciled at targetEpoch, the epoch of their targets.
	settled     int
	targetEpoch int32
	memory      memorySize // without partitions
}

func newConsumerMembers(targetEpoch int32) consumerMembers {
	return consumerMembers{
		byID: map[string]*consumerMember{}, static: map[string]*consumerMember{}, held: map[partitionID]struct{}{}, targetEpoch: targetEpoch,
	}
}

func consumerMemberSize(id string, p *memberProfile) memorySize {
	return consumerMemberBytes + memorySize(len(id)) + p.size()
}

// sorted returns the members by id.
func (s *consumerMembers) sorted() []*consumerMember {
	return slices.SortedFunc(maps.Values(s.byID), byMemberID)
}

func byMemberID(a, b *consumerMember) int { return strings.Compare(a.id, b.id) }

// contains reports whether m is still a member.
func (s *consumerMembers) contains(m *consumerMember) bool { return s.byID[m.id] == m }

// insert adds a member. It drops those of its partitions and its instance id that others have, which
// only a damaged log or a wrong classic assignor can cause.
func (s *consumerMembers) insert(m *consumerMember) {
	if s.static[m.instanceID] != nil {
		m.instanceID = ""
	}
	s.index(m)
	progress := m.memberProgress
	progress.assigned = progress.assigned.filter(s.free)
	progress.revoking = progress.revoking.filter(s.free).without(progress.assigned)
	m.memberProgress = memberProgress{state: unreleased}
	s.setProgress(m, progress)
}

// remove removes a member and frees its partitions.
func (s *consumerMembers) remove(m *consumerMember) {
	s.setProgress(m, memberProgress{state: unreleased})
	s.unindex(m)
	if len(s.byID) == 0 {
		*s = newConsumerMembers(s.targetEpoch) // maps do not shrink
	}
}

// index and unindex enclose each change of a member's id or profile.
func (s *consumerMembers) index(m *consumerMember) {
	s.byID[m.id] = m
	if m.instanceID != "" {
		s.static[m.instanceID] = m
	}
	if m.classic != nil {
		s.classic++
	}
	s.memory += consumerMemberSize(m.id, &m.memberProfile)
}

func (s *consumerMembers) unindex(m *consumerMember) {
	delete(s.byID, m.id)
	delete(s.static, m.instanceID)
	if m.classic != nil {
		s.classic--
	}
	s.memory -= consumerMemberSize(m.id, &m.memberProfile)
}

// free reports whether no member has a partition.
func (s *consumerMembers) free(id partitionID) bool {
	_, held := s.held[id]
	return !held
}

func (s *consumerMembers) isSettled(m *consumerMember) bool {
	return m.state == reconciled && m.epoch == s.targetEpoch
}

// setProgress changes what a member has. New partitions must be free.
func (s *consumerMembers) setProgress(m *consumerMember, next memberProgress) {
	if s.isSettled(m) {
		s.settled--
	}
	if !slices.Equal(m.assigned, next.assigned) || !slices.Equal(m.revoking, next.revoking) {
		for _, list := range [...]assignment{m.assigned, m.revoking} {
			for _, p := range list {
				delete(s.held, p.partitionID)
			}
		}
		for _, list := range [...]assignment{next.assigned, next.revoking} {
			for _, p := range list {
				s.held[p.partitionID] = struct{}{}
			}
		}
	}
	m.loadedTargetEpoch = 0
	if m.memberProgress = next; s.isSettled(m) {
		s.settled++
	}
}

// setTargetEpoch sets the epoch of new targets.
func (s *consumerMembers) setTargetEpoch(epoch int32) {
	s.targetEpoch, s.settled = epoch, 0
	for _, m := range s.byID {
		if s.isSettled(m) {
			s.settled++
		}
	}
}

// find returns the sender of a request. Errors are kerr.UnknownMemberID and FencedInstanceID.
func (s *consumerMembers) find(id string, instanceID *string) (*consumerMember, error) {
	m := s.byID[id]
	if instanceID != nil {
		m = s.static[*instanceID]
	}
	switch {
	case m == nil:
		return nil, errUnknownMember
	case m.id != id:
		return nil, errFenced
	}
	return m, nil
}

// haveInCommon reports whether all classic members support one of the protocols. It looks at each protocol
// of a member once.
func (s *consumerMembers) haveInCommon(protocols []Protocol) bool {
	supporters := make(map[string]int, len(protocols)) // how many members support it before the first that does not
	for _, p := range protocols {
		supporters[p.Name] = 0
	}
	seen := 0
	for _, m := range s.byID {
		if m.classic == nil {
			continue
		}
		common := false
		for _, p := range m.classic.protocols {
			if n, asked := supporters[p.Name]; asked && n == seen {
				supporters[p.Name], common = seen+1, true
			}
		}
		if !common {
			return false
		}
		seen++
	}
	return len(protocols) > 0
}
