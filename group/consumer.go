package group

import (
	"maps"
	"time"
)

// consumerMembership is the membership of the consumer protocol (KIP-848).
type consumerMembership struct {
	reconciler[partitionID, *consumerMember] // has the fields members, epoch, topicsHash, limits and journal

	held          *heldPartitions            // the partitions that some member is assigned or has yet to give up
	static        map[string]*consumerMember // by instance id
	classicCount  int                        // the number of members that use the classic protocol
	partitions    int                        // the number of partitions of the subscribed topics
	subscriptions subscriptions
	resolution    patternResolution // when the patterns must be resolved
}

func newConsumerMembership(groupID string, limits *Limits, epoch int32) *consumerMembership {
	held := &heldPartitions{}
	return &consumerMembership{
		reconciler:    newReconciler(Consumer, groupID, limits, epoch, held),
		held:          held,
		static:        map[string]*consumerMember{},
		subscriptions: newSubscriptions(),
	}
}

// add adds a member and starts its timers. It writes nothing. The new member loses its instance id, or
// any of its partitions, if another member has them already. Only a damaged log or a faulty
// classic assignor can cause that.
func (c *consumerMembership) add(now time.Time, m *consumerMember) {
	if c.static[m.instanceID] != nil {
		m.instanceID = ""
	}
	m.assigned = m.assigned.filter(c.held.isFree)
	m.revoking = m.revoking.filter(c.held.isFree).without(m.assigned)
	m.subscription = c.subscriptions.add(&m.memberProfile)
	c.addMember(now, m)
	c.indexProfile(m)
	c.restartSession(m, now)
}

// indexProfile adds a member to c.static and c.classicCount. Call unindexProfile before each change of a
// member's profile, and indexProfile after it.
func (c *consumerMembership) indexProfile(m *consumerMember) {
	if m.instanceID != "" {
		c.static[m.instanceID] = m
	}
	if m.classic != nil {
		c.classicCount++
	}
}

func (c *consumerMembership) unindexProfile(m *consumerMember) {
	delete(c.static, m.instanceID)
	if m.classic != nil {
		c.classicCount--
	}
}

// unsubscribe removes one member from a subscription. Members with the same topics share one subscription. If a pattern loses its
// last subscriber, the stored list of its topics is deleted.
func (c *consumerMembership) unsubscribe(sub *sharedSubscription) {
	if unusedPattern := c.subscriptions.remove(sub); unusedPattern != "" {
		c.deletePattern(unusedPattern)
	}
	if c.subscriptions.unresolved == 0 {
		c.resolution.blocksAssignment = false // the assignment has no pattern left to wait for
	}
}

// removeAll removes several members, and raises the group epoch once. causes has the reason for each removal, which is logged.
func (c *consumerMembership) removeAll(list []*consumerMember, causes []cause, fx *effects) {
	if len(list) == 0 {
		return
	}
	for _, m := range list {
		c.removeMember(m)
		c.unindexProfile(m)
		c.unsubscribe(m.subscription)
	}
	if len(c.members.byID) == 0 {
		c.static = map[string]*consumerMember{} // maps do not shrink
	}
	c.logRemovals(causes, fx)
	c.raiseEpoch(causes[0], fx)
}

// find returns the sender of a request. Errors are kerr.UnknownMemberID and FencedInstanceID.
func (c *consumerMembership) find(id string, instanceID *string) (*consumerMember, error) {
	m := c.members.byID[id]
	if instanceID != nil {
		m = c.static[*instanceID]
	}
	switch {
	case m == nil:
		return nil, errUnknownMember
	case m.id != id: // another member has taken over the instance id
		return nil, errFenced
	}
	return m, nil
}

// restartSession gives a member its whole session timeout again. A classic member chooses its own
// timeout, and other members use the group's setting.
func (c *consumerMembership) restartSession(m *consumerMember, now time.Time) {
	if m.classic != nil {
		c.extendSession(m, now.Add(time.Duration(m.classic.sessionTimeoutMS)*time.Millisecond))
	} else {
		c.extendSession(m, now.Add(c.membershipConfig().SessionTimeout))
	}
}

// refreshTopicsHash updates the hash and the partition count of the subscribed topics, and reports
// whether the hash has changed. A changed hash means that the group needs new targets.
func (c *consumerMembership) refreshTopicsHash() (changed bool) {
	s := &c.subscriptions
	isSubscribed := func(topic string) bool { return s.topics[topic] > 0 }
	if c.pollTopicChanges(isSubscribed) {
		s.hashStale = true
	}
	if !s.hashStale {
		return false
	}
	if c.resolution.blocksAssignment { // s.topics still lacks the topics of a pattern, so the assignment must not change yet
		return false
	}
	snapshot, ready := c.limits.Env.topics()
	if !ready {
		return false
	}
	before := c.topicsHash
	c.topicsHash, c.partitions = hashTopics(snapshot, maps.Keys(s.topics))
	s.hashStale = false
	return c.topicsHash != before
}

// raiseEpoch increments and stores the group epoch, which means that the group needs new targets.
func (c *consumerMembership) raiseEpoch(why cause, fx *effects) {
	c.refreshTopicsHash() // the record below needs the current hash
	c.nextEpoch(why, fx)
	c.journal.writeGroup(encodeEpoch(c.epoch, c.topicsHash))
}

// endStep logs the end of a rebalance and flushes the journal. Every step that may have changed
// something must call it last.
func (c *consumerMembership) endStep(now time.Time, fx *effects) {
	c.logRebalanceEnd(c.state(), c.preferredAssignor, fx)
	c.journal.flush(now, fx)
}

// The following methods belong to the interface membership, which each type of group implements.

// checkCommit checks that the sender may commit offsets. A member with an older epoch may commit only for the partitions that it
// has had ever since that epoch.
func (c *consumerMembership) checkCommit(r *Commit) error {
	return c.checkCommitter(r, func(m *consumerMember, o *CommitOffset) bool {
		topic, exists := c.limits.Env.Cluster().Topic(o.Topic)
		return exists && m.hasHadSince(partitionID{topic.ID, o.Partition}, r.Generation)
	})
}

// subscribed reports whether the group may consume a topic. While a pattern is unresolved, any topic could match it.
func (c *consumerMembership) subscribed(topic string) bool {
	return c.subscriptions.topics[topic] > 0 || c.subscriptions.unresolved > 0
}

func (c *consumerMembership) size() memorySize {
	return consumerBytes + c.members.memory + c.subscriptions.memory + c.itemsSize(assignedPartitionBytes) + c.journal.memory
}

// tick removes the members that have timed out. Its flush of the journal also repeats a failed write.
func (c *consumerMembership) tick(now time.Time, fx *effects) {
	late, causes := c.lateMembers(now)
	c.removeAll(late, causes, fx)
	c.endStep(now, fx)
}
