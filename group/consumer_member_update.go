package group

import (
	"time"
)

// update adds a member if m is nil, or gives m another id or profile. It reports whether the subscription
// has changed.
func (c *consumerMembership) update(
	now time.Time, m *consumerMember, id string, p *memberProfile, clientReason string, fx *effects,
) (_ *consumerMember, resubscribed bool) {
	if m != nil && m.id == id && m.equal(p) {
		return m, false
	}
	var before memberProfile
	reason := reasonMetadataChanged
	if m == nil {
		m = &consumerMember{assignee: newAssignee[partitionID](id), memberProfile: *p}
		reason = reasonJoined
		c.add(now, m)
		c.journal.writeProfile(m)
	} else {
		before = m.memberProfile
		c.change(m, id, p)
	}
	// A changed subscription raises the group epoch, which starts a new assignment. There is one exception: the member only adds a
	// pattern, and that pattern is not yet resolved. Then the epoch is raised after the matching.
	onlyAddsPattern := before.pattern == "" && m.pattern != "" && sameNames(before.topicNames, m.topicNames) // m has the profile p by now
	awaitsMatching := onlyAddsPattern && m.subscription.hasUnresolvedPattern()
	resubscribed = !before.sameSubscription(p)
	if resubscribed && !awaitsMatching {
		c.raiseEpoch(m.cause(reason, clientReason), fx)
	}
	return m, resubscribed
}

// change gives a member another profile. If id differs from the member's id, a static member has
// restarted. The member keeps its target assignment and its partitions.
func (c *consumerMembership) change(m *consumerMember, id string, p *memberProfile) {
	restarted := m.id != id
	oldSubscription := m.subscription
	if restarted {
		c.journal.deleteMember(m.id)
	}
	// The indexes depend on the id and the profile, so take the member out of them during the change.
	c.members.unindex(m)
	c.unindexProfile(m)
	m.id = id
	m.memberProfile = *p
	m.subscription = c.subscriptions.add(&m.memberProfile)
	c.members.index(m)
	c.indexProfile(m)
	c.journal.writeProfile(m)
	c.unsubscribe(oldSubscription)
	if m.classic == nil { // only members of the classic protocol have these deadlines
		m.joinDeadline = time.Time{}
		m.syncDeadline = time.Time{}
	}
	if restarted {
		c.journal.writeTarget(m)
		c.staticProcessEnded(m, joinEpoch)
	}
}

// staticProcessEnded records that a static member's process has ended. The member keeps its assigned partitions, and no longer has
// any to revoke. The next process begins again at joinEpoch, so the partitions count as assigned since that epoch.
//
// newEpoch is staticLeaveEpoch if the member has announced its restart, and joinEpoch if the next process has joined.
func (c *consumerMembership) staticProcessEnded(m *consumerMember, newEpoch int32) {
	c.members.setProgress(m, memberProgress[partitionID]{epoch: newEpoch, assigned: m.assigned.withEpoch(joinEpoch)})
	m.revokeDeadline = time.Time{}
	c.journal.writeProgress(m)
}
