package group

import "time"

// staticReplacement describes a static member that rejoined a stable group and got a new member id.
// It has what is needed to respond when the new id is stored, or to undo the change if the write
// fails.
type staticReplacement struct {
	m          *classicMember
	newID      string
	oldID      string
	generation int32
	oldLeader  string
	canSkip    bool          // the client supports SkipAssignment (KIP-814)
	before     classicMember // the member before the join
}

// replaceStaticMember gives a new member id to a static member that has restarted. The member keeps its assignment. A stable
// group does not rebalance, unless another protocol has to be selected (KIP-345).
func (c *classicMembership) replaceStaticMember(
	now time.Time, m *classicMember, r *JoinRequest, newID string, respond func(JoinResult), fx *effects,
) {
	x := &staticReplacement{
		m:          m,
		newID:      newID,
		oldID:      m.id,
		generation: c.generation,
		oldLeader:  c.members.leader,
		canSkip:    r.SupportSkippingAssignment,
		before:     *m,
	}
	// Fence the former instance: refuse its JoinGroup and its SyncGroup, if they still wait for a response.
	c.members.finishJoin(m, JoinResult{Err: errFenced, MemberID: m.id, Generation: NoGeneration}, fx)
	c.members.finishSync(m, SyncResult{Err: errFenced}, fx)
	c.members.update(m, func() {
		c.members.changeID(m, newID)
		m.update(r)
	})
	c.restartSession(m, now)
	m.pendingSync = false              // the expected SyncGroup belonged to the former id
	c.members.holdJoin(m, respond, fx) // the response waits for a rebalance, or for the write below
	// In the state PreparingRebalance nothing is left to do, because the rebalance that is under way answers the join.
	switch {
	case c.state == CompletingRebalance: // the leader may be computing an assignment for the former id
		c.prepareRebalance(now, m.cause(reasonStaticRejoined, r.Reason), fx)
	case c.state == Stable && c.members.selectProtocol() != c.protocol:
		c.prepareRebalance(now, m.cause(reasonStaticProtocol, r.Reason), fx)
	case c.state == Stable:
		w := c.metadataWrite(now, nil) // nil: all members keep their assignments
		w.replacement = x
		fx.Write(w)
	}
}

// staticReplacementWritten responds to a restarted static member after the write of its new id. It
// does nothing in two cases. If a rebalance has begun meanwhile, the rebalance answers the join. If
// the member has rejoined once more or was removed, the join has been answered already.
func (c *classicMembership) staticReplacementWritten(now time.Time, w *metadataWrite, err error, fx *effects) {
	x := w.replacement
	m := x.m
	rebalanced := c.state != Stable || c.generation != x.generation
	answered := c.members.byID[x.newID] != m || m.respondJoin == nil
	if rebalanced || answered {
		return
	}
	if err != nil { // the new id is not stored, so refuse the join and undo the change
		refusal := JoinResult{Err: err, Generation: c.generation, ProtocolType: c.protocolType, Protocol: c.protocol, Leader: x.oldLeader}
		c.members.finishJoin(m, refusal, fx)
		c.members.update(m, func() {
			c.members.changeID(m, x.oldID)
			m.protocols = x.before.protocols
			m.sessionTimeout = x.before.sessionTimeout
			m.rebalanceTimeout = x.before.rebalanceTimeout
		})
		c.restartSession(m, now)
		return
	}
	result := c.joinResult(m)
	switch {
	case !x.canSkip:
		// An older client must not be told that it is the leader. It would compute an assignment, which the stable group
		// would ignore. If it is the leader, oldLeader is its former id, so it believes that another member leads.
		result.Members = nil
		result.Leader = x.oldLeader
	case m.id == c.members.leader: // a newer client learns that it leads, but that the assignment stays
		result.SkipAssignment = true
	}
	c.members.finishJoin(m, result, fx)
	c.restartSession(m, now)
}
