package group

import "time"

// A rebalance of a classic group has two phases. In the join phase, the members send JoinGroup. In the second phase
// (CompletingRebalance), they send SyncGroup to get their assignments.

// joinPhase is the part of a rebalance in which the group waits for its members to join. The group
// is in PreparingRebalance meanwhile.
type joinPhase struct {
	deadline time.Time
	// initial is set for the first rebalance of a group that was empty. Such a rebalance waits for
	// more members, even if all known members have joined (KIP-134).
	initial   bool
	extend    bool          // a member has joined since the deadline was set, so an initial phase is extended
	wait      time.Duration // the length of the wait that ends at deadline
	remaining time.Duration // by how much an initial phase may still be extended
}

// extendInitial sets p.wait to another delay, if members are still arriving in an initial phase, and time is left.
func (p *joinPhase) extendInitial(delay time.Duration) (extended bool) {
	if !p.initial || !p.extend || p.remaining <= 0 {
		return false
	}
	endedWait := p.wait
	p.extend = false
	p.wait = min(delay, p.remaining)
	p.remaining = max(p.remaining-endedWait, 0) // as in Kafka, subtract the wait that has just ended, and not the new one
	return true
}

// prepareRebalance begins a rebalance, unless the group is already in PreparingRebalance.
func (c *classicMembership) prepareRebalance(now time.Time, why cause, fx *effects) {
	if c.state == PreparingRebalance {
		return
	}
	fx.Do(rebalanceStarted{epoch: groupEpoch{Classic, c.generation}, cause: why})
	if c.state == CompletingRebalance {
		c.failSyncs(now, errRebalancing, fx) // the members that wait for their assignments must join again
	}
	c.pendingSyncDeadline = time.Time{}
	timeout := c.members.maxRebalanceTimeout()
	if c.state == Empty {
		// Wait for the initial delay. New members extend the wait, until the rebalance timeout is used up.
		delay := c.limits.InitialRebalanceDelay
		c.joinPhase = joinPhase{initial: true, wait: delay, remaining: max(timeout-delay, 0)}
	} else {
		c.joinPhase = joinPhase{wait: timeout}
	}
	c.transition(PreparingRebalance, now)
	c.setDeadline(&c.joinPhase.deadline, now.Add(c.joinPhase.wait))
}

// maybeCompleteJoin ends the join phase if all members have joined or the deadline has passed.
// Every step that may fulfil one of these conditions must call it last.
func (c *classicMembership) maybeCompleteJoin(now time.Time, fx *effects) {
	// completeJoin may set a new deadline instead of ending the phase, so check again after it.
	for c.state == PreparingRebalance {
		// members.pending has the member ids that were handed out, but with which no client has joined yet.
		allJoined := c.members.awaitingJoin == len(c.members.list) && len(c.members.pending) == 0
		endsEarly := allJoined && !c.joinPhase.initial
		if !endsEarly && now.Before(c.joinPhase.deadline) {
			return
		}
		c.completeJoin(now, fx)
	}
}

// completeJoin ends the join phase and begins the next generation, or extends the phase if the
// group must wait longer.
func (c *classicMembership) completeJoin(now time.Time, fx *effects) {
	if extended := c.joinPhase.extendInitial(c.limits.InitialRebalanceDelay); extended {
		c.setDeadline(&c.joinPhase.deadline, now.Add(c.joinPhase.wait))
		return
	}
	// Dynamic members that have not rejoined are removed. Static ones stay until their sessions end.
	for _, m := range c.members.filter(func(m *classicMember) bool { return !m.hasWaitingJoin() && m.instanceID == nil }) {
		c.removeMember(now, m, m.cause(reasonNotRejoined, noClientReason), fx)
	}
	hasLeader := c.members.electLeader() // only a member that has rejoined can lead
	if !hasLeader && len(c.members.list) > 0 {
		// There are only static members, and none has rejoined. Wait until one does, or until
		// their sessions end. The wait must not be 0, or the loop in maybeCompleteJoin would never end.
		c.joinPhase = joinPhase{wait: max(c.members.maxRebalanceTimeout(), time.Millisecond)}
		c.setDeadline(&c.joinPhase.deadline, now.Add(c.joinPhase.wait))
		return
	}
	c.nextGeneration(now, fx)
}

// nextGeneration begins the next generation. A group without members becomes Empty. Otherwise the
// members get their JoinGroup responses, and must now send SyncGroup.
func (c *classicMembership) nextGeneration(now time.Time, fx *effects) {
	c.generation++
	if len(c.members.list) == 0 {
		c.protocol = ""
		c.subscribedTopics = c.members.subscriptions(c.protocolType, c.protocol)
		c.transition(Empty, now)
		var noAssignments map[string][]byte
		fx.Write(c.metadataWrite(now, noAssignments))
		fx.Do(rebalanceCompleted{epoch: groupEpoch{Classic, c.generation}})
		return
	}
	c.protocol = c.members.selectProtocol()
	c.subscribedTopics = c.members.subscriptions(c.protocolType, c.protocol)
	c.transition(CompletingRebalance, now)
	c.setDeadline(&c.pendingSyncDeadline, now.Add(c.members.maxRebalanceTimeout()))
	for _, m := range c.members.list {
		// Expect a SyncGroup only from the members that have rejoined. This differs from Kafka, which also
		// expects one from an absent static member, and then removes that member although its session goes on.
		m.pendingSync = m.hasWaitingJoin()
		m.isNew = false
		c.restartSession(m, now)
		if m.hasWaitingJoin() {
			c.members.finishJoin(m, c.joinResult(m), fx)
		}
	}
}

// removePendingSync removes the members that have joined the generation but have not sent a
// SyncGroup in time (KAFKA-12890).
func (c *classicMembership) removePendingSync(now time.Time, fx *effects) {
	c.pendingSyncDeadline = time.Time{}
	late := c.members.filter(func(m *classicMember) bool { return m.pendingSync })
	if len(late) == 0 {
		return
	}
	// Remove all of them first, so that their rebalance timeouts do not lengthen the rebalance.
	for _, m := range late {
		c.members.remove(m, fx)
	}
	c.prepareRebalance(now, late[0].cause(reasonNotSynced, noClientReason), fx)
	// The first member is logged as the cause of the rebalance. Log the removal of the others separately.
	for _, m := range late[1:] {
		fx.Do(memberRemoved{groupEpoch{Classic, c.generation}, m.cause(reasonNotSynced, noClientReason)})
	}
}

// removeMember removes a member, and begins a rebalance unless the group is already in
// PreparingRebalance.
func (c *classicMembership) removeMember(now time.Time, m *classicMember, why cause, fx *effects) {
	c.members.remove(m, fx)
	if c.state == PreparingRebalance {
		fx.Do(memberRemoved{groupEpoch{Classic, c.generation}, why})
		return
	}
	c.prepareRebalance(now, why, fx)
}
