package group

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/coordinator"
)

// classicMembership is the membership of the classic protocol: the members join a generation, and
// their leader computes the assignments.
//
// It has no timers. It stores deadlines, and nextTick is when the coordinator must call the method tick.
type classicMembership struct {
	groupID string
	limits  *Limits

	state   State // never Dead
	stateMS int64 // time of the last transition, in ms since 1970; −1 if it is not known

	protocolType     string // "" until the group has had a member
	protocol         string // the protocol selected for this generation; only valid if there are members
	generation       int32
	subscribedTopics topicSet
	members          memberSet

	joinPhase             joinPhase      // only valid in PreparingRebalance
	pendingSyncDeadline   time.Time      // members that have not sent a SyncGroup by then are removed; zero if there are none
	pendingAssignment     *metadataWrite // the assignments that are being written to the log, or nil
	pendingAssignmentSize memorySize
	nextTick              time.Time // zero means that no deadline is set
}

func newClassicMembership(groupID string, limits *Limits, now time.Time) *classicMembership {
	return &classicMembership{groupID: groupID, limits: limits, stateMS: now.UnixMilli()}
}

// classic returns the membership for a request that only members of the classic protocol send.
// Errors are kerr.CoordinatorNotAvailable and UnknownMemberID.
func (g *group) classic() (*classicMembership, error) {
	c, ok := g.membership.(*classicMembership)
	switch {
	case g.dead:
		return nil, errNotAvailable
	case !ok: // the group uses another protocol
		return nil, errUnknownMember
	}
	return c, nil
}

func (c *classicMembership) transition(to State, now time.Time) {
	c.state = to
	c.stateMS = now.UnixMilli()
}

// setDeadline sets the deadline field d, and schedules a tick for it.
func (c *classicMembership) setDeadline(d *time.Time, at time.Time) {
	*d = at
	c.tickAt(at)
}

// tickAt makes sure that tick is called no later than the given time. It ignores the zero time.
func (c *classicMembership) tickAt(at time.Time) { c.nextTick = earlier(c.nextTick, at) }

// supportsProtocols reports whether a member with these protocols can join the group: all present members must support one
// of them. As in Kafka, a member that rejoins counts as a present member too, with its old protocols.
func (c *classicMembership) supportsProtocols(protocolType string, protocols []Protocol) bool {
	if c.state == Empty {
		return protocolType != "" && len(protocols) > 0
	}
	if protocolType != c.protocolType {
		return false
	}
	return slices.ContainsFunc(protocols, func(p Protocol) bool { return c.members.allSupport(p.Name) })
}

// restartSession gives the member a full session timeout from now on.
func (c *classicMembership) restartSession(m *classicMember, now time.Time) {
	c.setDeadline(&m.sessionDeadline, now.Add(m.sessionTimeout))
}

// describe returns the group for DescribeGroups. The protocol and the assignments are shown only while no rebalance can change them.
func (c *classicMembership) describe() DescribedGroup {
	d := DescribedGroup{State: c.state, ProtocolType: c.protocolType}
	stable := c.state == Stable
	if stable {
		d.Protocol = c.protocol
	}
	for _, m := range c.members.list {
		shown := DescribedMember{ID: m.id, InstanceID: m.instanceID, ClientID: m.clientID, ClientHost: m.clientHost}
		if stable {
			shown.Metadata = m.metadata(c.protocol)
			shown.Assignment = m.assignment
		}
		d.Members = append(d.Members, shown)
	}
	return d
}

// checkCommit returns nil if the sender is allowed to commit offsets. Normally it must be a member of the present generation.
func (c *classicMembership) checkCommit(r *Commit) error {
	noGeneration := r.Generation < 0 // the client is not in the group
	anonymous := noGeneration && r.MemberID == "" && r.InstanceID == nil
	transactional := r.Producer != nil
	switch {
	case noGeneration && c.state == Empty: // such a client is allowed to commit while the group has no members
		return nil
	case anonymous && transactional: // old clients do not send their member id in a transaction
		return nil
	case anonymous:
		return errUnknownMember
	}
	_, err := c.members.validate(r.MemberID, r.InstanceID)
	switch {
	case err != nil:
		return err
	case r.Generation != c.generation:
		return errIllegalGeneration
	case c.state == CompletingRebalance && !transactional:
		// The member has the new generation, but not yet its new assignment. As in Kafka, a transaction may commit anyway.
		return errRebalancing
	}
	return nil
}

// commitAccepted counts a member's commit as a heartbeat, unless a producer has sent it in a transaction.
func (c *classicMembership) commitAccepted(now time.Time, r *Commit) {
	if m := c.members.byID[r.MemberID]; m != nil && r.Producer == nil {
		c.restartSession(m, now)
	}
}

// subscribed reports whether a member subscribes to the topic, which keeps the topic's offsets from expiring. It is also true if
// the members' subscriptions are not known.
func (c *classicMembership) subscribed(topic string) bool {
	return c.state != Empty && c.subscribedTopics.contains(topic)
}

// retentionStart returns the time at which the retention period of the group's offsets begins. NoTime means that it begins for each
// offset at its commit. If running is false, no offset expires.
func (c *classicMembership) retentionStart() (ms int64, running bool) {
	hadMembers := c.protocolType != ""
	stateTimeKnown := c.stateMS >= 0
	switch {
	case c.state == Empty && hadMembers && stateTimeKnown: // the period began when the group became empty
		return c.stateMS, true
	case c.state == Empty || c.state == Stable:
		return NoTime, true
	}
	return NoTime, false // a rebalance is in progress
}

func (c *classicMembership) status() status {
	return status{state: c.state, protocolType: c.protocolType, members: len(c.members.list)}
}

func (c *classicMembership) size() memorySize {
	return classicBytes + c.members.memory + c.pendingAssignmentSize
}

// setPendingAssignment sets the assignments that are being written, or nil.
func (c *classicMembership) setPendingAssignment(w *metadataWrite) {
	c.pendingAssignment = w
	c.pendingAssignmentSize = w.assignmentsSize()
}

// loaded is called after the group was read from the log. It rebalances a group that is larger than group.max.size, because that
// setting may have been lowered since the members joined.
func (c *classicMembership) loaded(now time.Time, fx *effects) {
	if len(c.members.list) > c.limits.MaxSize {
		c.prepareRebalance(now, cause{reason: reasonTooLarge}, fx)
		c.maybeCompleteJoin(now, fx)
	}
}

// written handles the result of a write to the log. Only a metadataWrite, which stores the members and their assignments,
// matters here.
func (c *classicMembership) written(now time.Time, w coordinator.Write, err error, fx *effects) {
	if w, ok := w.(*metadataWrite); ok {
		// membershipError translates err for the members that wait. A timeout becomes errRebalancing, so that they join again.
		c.metadataWritten(now, w, membershipError(err, errRebalancing), fx)
	}
}

func (c *classicMembership) nextDeadline() time.Time { return c.nextTick }

// close responds with err to all JoinGroup and SyncGroup requests that wait.
func (c *classicMembership) close(err error, fx *effects) {
	for _, m := range c.members.list {
		c.members.finishJoin(m, JoinResult{Err: err, MemberID: m.id, Generation: NoGeneration}, fx)
		c.members.finishSync(m, SyncResult{Err: err}, fx)
	}
	c.setPendingAssignment(nil)
}
