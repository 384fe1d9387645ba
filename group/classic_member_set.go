package group

import (
	"slices"
	"time"
)

// memberSet holds the members of a classic group with their indexes and their waiting requests. It knows nothing of states and
// generations. The zero value is empty.
//
// The maps are set to nil when no member (or no pending id) is left. This saves memory, because Go
// never shrinks a map, and a cluster that has run for long has mostly empty groups.
type memberSet struct {
	list         []*classicMember // in the order in which they joined
	byID         map[string]*classicMember
	static       map[string]*classicMember // by group.instance.id
	pending      map[string]time.Time      // new member ids that no client has joined with yet, and when they expire
	leader       string                    // the member id of the leader; "" without members
	awaitingJoin int                       // the number of members whose join waits for the rebalance
	memory       memorySize                // the memory of the members and of the pending member ids
}

// findSender returns the member that sends a join, or nil if it is new. A static member that has
// restarted has no member id, but is not new.
func (s *memberSet) findSender(r *JoinRequest) *classicMember {
	if r.MemberID == "" && r.InstanceID != nil {
		return s.static[*r.InstanceID]
	}
	return s.byID[r.MemberID]
}

func (s *memberSet) filter(keep func(*classicMember) bool) (list []*classicMember) {
	for _, m := range s.list {
		if keep(m) {
			list = append(list, m)
		}
	}
	return list
}

// update calls f, which changes the member m, and adjusts s.memory to the member's new size.
func (s *memberSet) update(m *classicMember, f func()) {
	s.memory -= m.size()
	f()
	s.memory += m.size()
}

// addPending remembers a new member id until the client joins with it.
func (s *memberSet) addPending(id string, expires time.Time) {
	if s.pending == nil {
		s.pending = map[string]time.Time{}
	}
	s.pending[id] = expires
	s.memory += pendingMemberSize(id)
}

// insert adds a member. The first member becomes the leader.
func (s *memberSet) insert(m *classicMember) {
	if len(s.list) == 0 {
		s.byID = map[string]*classicMember{}
		s.static = map[string]*classicMember{}
	}
	s.memory += m.size()
	s.list = append(s.list, m)
	s.byID[m.id] = m
	if m.instanceID != nil {
		s.static[*m.instanceID] = m
	}
	if s.leader == "" {
		s.leader = m.id
	}
}

// remove removes a member and responds to its waiting requests.
func (s *memberSet) remove(m *classicMember, fx *effects) {
	s.finishJoin(m, JoinResult{Err: errUnknownMember, Generation: NoGeneration}, fx)
	s.finishSync(m, SyncResult{Err: errUnknownMember}, fx)
	s.memory -= m.size()
	s.list = slices.DeleteFunc(s.list, func(other *classicMember) bool { return other == m })
	delete(s.byID, m.id)
	if m.instanceID != nil {
		delete(s.static, *m.instanceID)
	}
	if s.leader == m.id {
		s.leader = ""
		if len(s.list) > 0 {
			s.leader = s.list[0].id
		}
	}
	if len(s.list) == 0 {
		s.list = nil
		s.byID = nil
		s.static = nil
	}
}

// holdJoin keeps a join request waiting until the join phase ends. If an earlier join of the same
// member is still waiting, it is answered now, because the client has abandoned it.
func (s *memberSet) holdJoin(m *classicMember, respond func(JoinResult), fx *effects) {
	s.finishJoin(m, JoinResult{Err: errRebalancing, MemberID: m.id, Generation: NoGeneration}, fx)
	m.respondJoin = respond
	s.awaitingJoin++
}

// finishJoin responds to the member's waiting join, if there is one.
func (s *memberSet) finishJoin(m *classicMember, result JoinResult, fx *effects) {
	if m.hasWaitingJoin() {
		fx.Do(joinResponse{m.respondJoin, result})
		m.respondJoin = nil
		s.awaitingJoin--
	}
}

// finishSync responds to the member's waiting SyncGroup, and reports whether there was one.
func (s *memberSet) finishSync(m *classicMember, result SyncResult, fx *effects) bool {
	if m.respondSync == nil {
		return false
	}
	fx.Do(syncResponse{m.respondSync, result})
	m.respondSync = nil
	return true
}

// validate finds the member that sends a request. It returns errFenced if the instance id now belongs to another
// member id, which happens when a static member has restarted.
func (s *memberSet) validate(id string, instanceID *string) (*classicMember, error) {
	m := s.byID[id]
	if instanceID != nil {
		holder := s.static[*instanceID]
		switch {
		case holder == nil:
			return nil, errUnknownMember
		case holder.id != id:
			return nil, errFenced
		}
	}
	if m == nil {
		return nil, errUnknownMember
	}
	return m, nil
}

// changeID gives a member another member id. A static member gets a new one at each restart.
func (s *memberSet) changeID(m *classicMember, id string) {
	delete(s.byID, m.id)
	if s.leader == m.id {
		s.leader = id
	}
	m.id = id
	s.byID[id] = m
}

// removePending removes a pending member id, and reports whether it existed.
func (s *memberSet) removePending(id string) bool {
	_, ok := s.pending[id]
	if ok {
		delete(s.pending, id)
		s.memory -= pendingMemberSize(id)
	}
	if len(s.pending) == 0 {
		s.pending = nil
	}
	return ok
}

// electLeader makes sure that the leader is a member that has rejoined. It prefers the current
// leader, and returns false if no member has rejoined.
func (s *memberSet) electLeader() bool {
	if m := s.byID[s.leader]; m != nil && m.hasWaitingJoin() {
		return true
	}
	for _, m := range s.list {
		if m.hasWaitingJoin() {
			s.leader = m.id
			return true
		}
	}
	return false
}

// maxRebalanceTimeout is the longest rebalance timeout of all members.
func (s *memberSet) maxRebalanceTimeout() (longest time.Duration) {
	for _, m := range s.list {
		longest = max(longest, m.rebalanceTimeout)
	}
	return longest
}

// joinGrowth is how much a join adds to the group's memory.
func (s *memberSet) joinGrowth(r *JoinRequest) memorySize {
	m := s.findSender(r)
	listed := protocolsSize(r.Protocols)
	switch {
	case m != nil: // a known member only replaces its protocols
		return listed - protocolsSize(m.protocols)
	case r.MemberID == "" && r.InstanceID == nil && r.RequireKnownMemberID:
		// This join only gets a pending member id, with which the client joins again (KIP-394). The id begins with the client id.
		return pendingMemberSize(r.ClientID)
	}
	return memberBytes + memorySize(len(r.ClientID)+len(r.ClientHost)) + listed
}

// syncGrowth is how much new assignments add to the group's memory.
func (s *memberSet) syncGrowth(assignments []Assignment) (n memorySize) {
	for _, a := range assignments {
		n += memorySize(len(a.Assignment))
	}
	for _, m := range s.list {
		n -= memorySize(len(m.assignment))
	}
	return n
}
