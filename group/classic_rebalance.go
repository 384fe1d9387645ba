package group

import "time"

// joinPhase is the time in PreparingRebalance in which the group waits for its members to join.
type joinPhase struct {
	deadline time.Time
	// initial is set for the first rebalance of a group that was empty. It waits for more
	// members, even if all existing ones have joined (KIP-134).
	initial   bool
	extend    bool          // a member has joined since the deadline was set
	wait      time.Duration // the time before the deadline
	remaining time.Duration // how much longer the group may wait for more members
}

// prepareRebalance begins a rebalance, unless the group prepares one already.
func (c *classicMembership) prepareRebalance(now time.Time, why cause, fx *effects) {
	if c.state == PreparingRebalance {
		return
	}
	fx.Do(rebalanceStarted{epoch: groupEpoch{Classic, c.generation}, cause: why})
	if c.state == CompletingRebalance {
		c.failSyncs(now, errRebalancing, fx)
	}
	c.pendingSyncDeadline = time.Time{}
	c.joinPhase = joinPhase{wait: c.members.maxRebalanceTimeout()}
	if c.state == Empty {
		delay := c.limits.InitialRebalanceDelay
		c.joinPhase = joinPhase{initial: true, wait: delay, remaining: max(c.joinPhase.wait-delay, 0)}
	}
	c.transition(PreparingRebalance, now)
	c.setDeadline(&c.joinPhase.deadline, now.Add(c.joinPhase.wait))
}

// maybeCompleteJoin ends the join phase if all members have joined or the deadline has passed.
// Each step that may change this calls it at its end.
func (c *classicMembership) maybeCompleteJoin(now time.Time, fx *effects) {
	for c.state == PreparingRebalance {
		allJoined := !c.joinPhase.initial && c.members.awaitingJoin == len(c.members.list) && len(c.members.pending) == 0
		if !allJoined && c.joinPhase.deadline.After(now) {
			return
		}
		c.completeJoin(now, fx)
	}
}

func (c *classicMembership) completeJoin(now time.Time, fx *effects) {
	if b := &c.joinPhase; b.initial && b.extend && b.remaining > 0 {
		next := min(c.limits.InitialRebalanceDelay, b.remaining)
		b.extend, b.wait, b.remaining = false, next, max(b.remaining-b.wait, 0)
		c.setDeadline(&b.deadline, now.Add(next))
		return
	}
	// Dynamic members that have not rejoined are removed. Static ones stay until their sessions end.
	for _, m := range c.members.filter(func(m *member) bool { return m.respondJoin == nil && m.instanceID == nil }) {
		c.removeMember(now, m, m.cause(reasonNotRejoined, ""), fx)
	}
	if !c.members.electLeader() && len(c.members.list) > 0 {
		// There are only static members, and none has rejoined. Wait until one does, or until
		// their sessions end.
		c.joinPhase = joinPhase{wait: max(c.members.maxRebalanceTimeout(), time.Millisecond)}
		c.setDeadline(&c.joinPhase.deadline, now.Add(c.joinPhase.wait))
		return
	}
	c.nextGeneration(now, fx)
}

func (c *classicMembership) nextGeneration(now time.Time, fx *effects) {
	c.generation++
	if len(c.members.list) == 0 {
		c.protocol = ""
		c.subscribedTopics = c.members.subscriptions(c.protocolType, c.protocol)
		c.transition(Empty, now)
		fx.Write(c.metadataWrite(now, nil))
		fx.Do(rebalanceCompleted{epoch: groupEpoch{Classic, c.generation}})
		return
	}
	c.protocol = c.members.selectProtocol()
	c.subscribedTopics = c.members.subscriptions(c.protocolType, c.protocol)
	c.transition(CompletingRebalance, now)
	c.setDeadline(&c.pendingSyncDeadline, now.Add(c.members.maxRebalanceTimeout()))
	for _, m := range c.members.list {
		// A static member that has not rejoined cannot sync. Kafka waits for its SyncGroup
		// nevertheless, and then removes it although its session goes on.
		m.pendingSync = m.respondJoin != nil
		m.isNew = false
		c.restartSession(m, now)
		if m.respondJoin != nil {
			c.members.finishJoin(m, c.joinResult(m), fx)
		}
	}
}

// removePendingSync removes the members that have joined the generation but have not sent a
// SyncGroup in time (KAFKA-12890).
func (c *classicMembership) removePendingSync(now time.Time, fx *effects) {
	c.pendingSyncDeadline = time.Time{}
	late := c.members.filter(func(m *member) bool { return m.pendingSync })
	if len(late) == 0 {
		return
	}
	for _, m := range late { // all first, so that their timeouts do not count for the rebalance
		c.members.remove(m, fx)
	}
	c.prepareRebalance(now, late[0].cause(reasonNotSynced, ""), fx)
	for _, m := range late[1:] {
		fx.Do(memberRemoved{groupEpoch{Classic, c.generation}, m.cause(reasonNotSynced, "")})
	}
}

// removeMember removes a member, and begins a rebalance unless the group prepares one already.
func (c *classicMembership) removeMember(now time.Time, m *member, why cause, fx *effects) {
	c.members.remove(m, fx)
	if c.state == PreparingRebalance {
		fx.Do(memberRemoved{groupEpoch{Classic, c.generation}, why})
		return
	}
	c.prepareRebalance(now, why, fx)
}
