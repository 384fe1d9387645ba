package group

import "time"

// NoGeneration is the generation of a client that is not a member of a generation.
const NoGeneration int32 = -1

// maxPendingMembers limits the member ids that a group has handed out (KIP-394) and with which no
// client has joined yet. Kafka has no such limit.
const maxPendingMembers = 10_000

// JoinRequest is a JoinGroup request. The group copies what it keeps.
type JoinRequest struct {
	Group      string
	MemberID   string  // "" for a new member
	InstanceID *string // for a static member (KIP-345)

	ClientID   string
	ClientHost string // in Kafka's form: "/127.0.0.1"

	SessionTimeout   time.Duration
	RebalanceTimeout time.Duration // version 0 has none and takes the session timeout

	ProtocolType string
	Protocols    []Protocol
	Reason       string // why the client joins, for the broker's log (KIP-800)

	// RequireKnownMemberID makes a new dynamic member join a second time, with the id that the
	// first response gives it (KIP-394). It is set from version 4 on.
	RequireKnownMemberID bool
	// SupportSkippingAssignment means that a rejoining static leader can be told that it is the
	// leader but must not compute a new assignment (KIP-814). It is set from version 9 on.
	SupportSkippingAssignment bool
}

// JoinResult is the result of a join. With an error, it has at most the MemberID, and NoGeneration. The exception is a
// static member whose new id could not be stored: its result has the group's generation, protocol and leader.
type JoinResult struct {
	Err            error
	MemberID       string
	Generation     int32
	ProtocolType   string // "" is sent as null
	Protocol       string // sent as null if ProtocolType is "" and the version allows it
	Leader         string
	SkipAssignment bool
	Members        []JoinedMember // only for the leader; shared, must not be changed
}

// JoinedMember describes a member in the leader's JoinGroup response.
type JoinedMember struct {
	ID         string
	InstanceID *string
	Metadata   []byte
}

// join handles a JoinGroup request. newID is the id to use if the sender is a new member. An empty
// consumer group or streams group becomes a classic group.
func (g *group) join(now time.Time, r *JoinRequest, newID string, respond func(JoinResult), fx *effects) {
	c, isClassic := g.membership.(*classicMembership)
	consumers, isConsumer := g.membership.(*consumerMembership)
	switch {
	case g.dead:
		refuseJoin(respond, r.MemberID, errNotAvailable, fx)
	case isClassic:
		c.join(now, r, newID, g.freeMemory, respond, fx)
	case isConsumer && consumers.state() != Empty:
		// A consumer group also takes members that speak the classic protocol.
		classicAdapter{consumers}.join(now, r, newID, g.freeMemory, respond, fx)
	case g.status().state != Empty, g.status().kind == Share:
		// Only an empty group can become a classic group, and a share group never can.
		refuseJoin(respond, r.MemberID, errInconsistent, fx)
	case g.status().busy: // the old membership has records to write before it can be replaced; the error makes the client retry
		refuseJoin(respond, r.MemberID, errLoading, fx)
	case !g.freeMemory.admitGrowth(classicBytes, fx): // there is no memory for a new membership; the refusal is reported in fx
		refuseJoin(respond, r.MemberID, errNotAvailable, fx)
	default:
		c = newClassicMembership(g.id, g.limits, now)
		g.setMembership(now, c, fx)
		c.join(now, r, newID, g.freeMemory-classicBytes, respond, fx)
	}
}

func refuseJoin(respond func(JoinResult), memberID string, err error, fx *effects) {
	fx.Do(joinResponse{respond, JoinResult{Err: err, MemberID: memberID, Generation: NoGeneration}})
}

func (c *classicMembership) join(now time.Time, r *JoinRequest, newID string, free freeMemory, respond func(JoinResult), fx *effects) {
	switch {
	case !c.acceptsJoin(r):
		// The group is full. If the sender is a member already, it is removed. If it was only given an id to join with, that id is dropped.
		c.members.removePending(r.MemberID)
		if m := c.members.byID[r.MemberID]; m != nil {
			c.removeMember(now, m, m.cause(reasonTooLarge, noClientReason), fx)
		}
		refuseJoin(respond, "", errSizeReached, fx)
	case !c.supportsProtocols(r.ProtocolType, r.Protocols):
		refuseJoin(respond, r.MemberID, errInconsistent, fx)
	case !free.admitGrowth(c.members.joinGrowth(r), fx):
		refuseJoin(respond, r.MemberID, errNotAvailable, fx)
	case r.MemberID == "":
		c.joinNewMember(now, r, newID, respond, fx)
	default:
		c.joinExistingMember(now, r, respond, fx)
	}
	c.maybeCompleteJoin(now, fx)
}

// acceptsJoin reports whether group.max.size allows the join. During a rebalance, only the members
// that have already rejoined count. A group that is too large therefore loses the members that
// rejoin last. A static member that restarts keeps its place, whereas Kafka refuses it if the group
// is full.
func (c *classicMembership) acceptsJoin(r *JoinRequest) bool {
	m := c.members.findSender(r)
	switch c.state {
	case PreparingRebalance:
		hasRejoined := m != nil && m.hasWaitingJoin()
		return hasRejoined || c.members.awaitingJoin < c.limits.MaxSize
	case CompletingRebalance, Stable:
		return m != nil || len(c.members.list) < c.limits.MaxSize
	}
	return true // in the other states, the group has no members
}

// joinNewMember handles a join without a member id. With RequireKnownMemberID, a dynamic member only gets its id now. That id is
// "pending" until the client joins with it, or until the session timeout has passed.
func (c *classicMembership) joinNewMember(now time.Time, r *JoinRequest, newID string, respond func(JoinResult), fx *effects) {
	if r.InstanceID != nil {
		if m := c.members.static[*r.InstanceID]; m != nil {
			c.replaceStaticMember(now, m, r, newID, respond, fx)
			return
		}
	} else if r.RequireKnownMemberID {
		if len(c.members.pending) >= maxPendingMembers {
			refuseJoin(respond, "", errSizeReached, fx)
			return
		}
		expires := now.Add(r.SessionTimeout)
		c.members.addPending(newID, expires)
		c.tickAt(expires)
		refuseJoin(respond, newID, errMemberIDRequired, fx)
		return
	}
	c.addMember(now, r, newID, respond, fx)
}

// joinExistingMember handles a join with the id of a member, or with a pending id.
func (c *classicMembership) joinExistingMember(now time.Time, r *JoinRequest, respond func(JoinResult), fx *effects) {
	if _, pending := c.members.pending[r.MemberID]; pending {
		if r.InstanceID != nil { // static members are never given an id to join with
			refuseJoin(respond, "", errUnknownServerError, fx)
			return
		}
		c.addMember(now, r, r.MemberID, respond, fx)
		return
	}
	m, err := c.members.validate(r.MemberID, r.InstanceID)
	if err != nil {
		refuseJoin(respond, r.MemberID, err, fx)
		return
	}
	switch {
	case c.state == CompletingRebalance && m.sameProtocols(r.Protocols):
		// The member may have missed the response to its join.
		fx.Do(joinResponse{respond, c.joinResult(m)})
	case c.state == Stable && m.id != c.members.leader && m.sameProtocols(r.Protocols):
		// Nothing has changed, so the member gets the current generation without a rebalance.
		fx.Do(joinResponse{respond, c.joinResult(m)})
	default: // PreparingRebalance, or the protocols change, or the leader wants a new assignment
		reason := reasonMetadataChanged
		if m.sameProtocols(r.Protocols) {
			reason = reasonLeaderRejoined
		}
		applyRequest := func() { m.update(r) }
		c.members.update(m, applyRequest)  // runs applyRequest, and counts the change of the member's memory
		c.members.holdJoin(m, respond, fx) // the response waits until the rebalance has collected the joins
		c.prepareRebalance(now, m.cause(reason, r.Reason), fx)
	}
}

// addMember adds a member. The response to its join waits until the rebalance has collected the joins of all members.
func (c *classicMembership) addMember(now time.Time, r *JoinRequest, id string, respond func(JoinResult), fx *effects) {
	c.members.removePending(id)
	m := &classicMember{id: id, clientID: r.ClientID, clientHost: r.ClientHost, isNew: true}
	if r.InstanceID != nil {
		m.instanceID = new(*r.InstanceID)
	}
	m.update(r)
	if c.state == PreparingRebalance && c.generation == 0 {
		c.joinPhase.extend = true // the first rebalance waits longer while members keep arriving (KIP-134)
	}
	if len(c.members.list) == 0 {
		c.protocolType = r.ProtocolType
	}
	c.members.insert(m)
	c.members.holdJoin(m, respond, fx)
	// A member cannot send heartbeats before it has the response, so its own session timeout does not apply yet.
	c.setDeadline(&m.sessionDeadline, now.Add(newMemberTimeout))
	c.prepareRebalance(now, m.cause(reasonJoined, r.Reason), fx)
}

// joinResult returns a member's JoinGroup response for the current generation.
func (c *classicMembership) joinResult(m *classicMember) JoinResult {
	result := JoinResult{
		MemberID:     m.id,
		Generation:   c.generation,
		ProtocolType: c.protocolType,
		Protocol:     c.protocol,
		Leader:       c.members.leader,
	}
	if m.id == c.members.leader {
		result.Members = c.members.joinedMembers(c.protocol)
	}
	return result
}
