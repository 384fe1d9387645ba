package group

import (
	"time"
)

// classicAdapter serves the members of a consumer group that use the classic protocol. The coordinator plays the part of their
// group leader, and computes their target assignments. A member's generation is its member epoch.
type classicAdapter struct{ *consumerMembership }

// asConsumerGroup returns false unless the group is a live consumer group.
func (g *group) asConsumerGroup() (classicAdapter, bool) {
	c, ok := g.membership.(*consumerMembership)
	return classicAdapter{c}, ok && !g.dead
}

// findClassic returns the classic member that sends a request with its generation.
func (c classicAdapter) findClassic(id string, instanceID *string, generation int32) (*consumerMember, error) {
	if instanceID != nil && *instanceID == "" {
		instanceID = nil
	}
	m, err := c.find(id, instanceID)
	switch {
	case err != nil:
		return nil, err
	case m.classic == nil:
		return nil, errUnknownMember
	case m.epoch != generation:
		return nil, errIllegalGeneration
	}
	return m, nil
}

// askToRejoin returns kerr.RebalanceInProgress, and starts the time in which the member must rejoin.
func (c classicAdapter) askToRejoin(m *consumerMember, now time.Time) error {
	if m.joinDeadline.IsZero() {
		m.joinDeadline = now.Add(m.rebalanceTimeout())
	}
	c.restartSession(m, now)
	return errRebalancing
}

// sync handles a SyncGroup request. It adds no records to the journal, and so needs no endStep, which would write them.
func (c classicAdapter) sync(now time.Time, r *SyncRequest, respond func(SyncResult), fx *effects) {
	refuse := func(err error) { fx.Do(syncResponse{respond, SyncResult{Err: err}}) }
	m, err := c.findClassic(r.MemberID, r.InstanceID, r.Generation)
	if err != nil {
		refuse(err)
		return
	}
	protocolName := m.classic.protocols[0].Name
	hasOtherType := r.ProtocolType != nil && *r.ProtocolType != consumerProtocolType
	hasOtherProtocol := r.Protocol != nil && *r.Protocol != protocolName
	if hasOtherType || hasOtherProtocol {
		refuse(errInconsistent)
		return
	}
	m.syncDeadline = time.Time{}
	// The response must name the member's topics. The group has only their ids, so it needs the cluster's topics.
	snapshot, topicsKnown := c.limits.Env.topics()
	// A member that must revoke partitions keeps its old epoch until it has done so. Any other member with an old epoch has
	// joined before the latest change of the targets.
	missedNewTargets := m.state != mustRevoke && m.epoch != c.members.targetEpoch
	if !topicsKnown || missedNewTargets {
		refuse(c.askToRejoin(m, now))
		return
	}
	c.restartSession(m, now)
	result := SyncResult{ProtocolType: consumerProtocolType, Protocol: protocolName, Assignment: m.classicAssignment(snapshot)}
	c.journal.runWhenDurable(m.awaitedPosition, &pendingSync{syncResponse{respond, result}}, fx)
}

// pendingSync is a response that waits until the member's records are durable. If their write fails, the journal calls fail.
type pendingSync struct{ syncResponse }

func (a *pendingSync) fail(err error) { a.result = SyncResult{Err: err} }

// heartbeat handles a Heartbeat request. It tells the member to rejoin if a rejoin would change its
// epoch or its partitions.
func (c classicAdapter) heartbeat(now time.Time, r *HeartbeatRequest, free freeMemory, fx *effects) error {
	m, err := c.findClassic(r.MemberID, r.InstanceID, r.Generation)
	if err != nil {
		return err
	}
	c.restartSession(m, now)
	if c.checkAvailable() != nil {
		return nil // the group cannot take changes now, so a rejoin would be refused
	}
	c.updateTargets(now, free, fx)
	c.endStep(now, fx)
	if c.members.nothingToReconcile(m) {
		return nil
	}
	return c.askToRejoin(m, now)
}

// leave handles a LeaveGroup request. Administrators use the same request to remove members of the
// consumer protocol. leave stores the result for each member in its LeavingMember.Err.
func (c classicAdapter) leave(now time.Time, leaving []LeavingMember, fx *effects) {
	var list []*consumerMember
	var causes []cause
	seen := map[*consumerMember]bool{}
	for i := range leaving {
		l := &leaving[i]
		id, reason := l.MemberID, reasonLeft
		// An administrator names a static member by its instance id alone.
		if id == "" && l.InstanceID != nil && c.static[*l.InstanceID] != nil {
			id = c.static[*l.InstanceID].id
			reason = reasonRemovedByAdmin
		}
		m, err := c.find(id, l.InstanceID)
		l.Err = err
		if err == nil && !seen[m] {
			seen[m] = true
			list = append(list, m)
			causes = append(causes, m.cause(reason, l.Reason))
		}
	}
	c.removeAll(list, causes, fx)
	c.endStep(now, fx)
}
