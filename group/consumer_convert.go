package group

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// This file converts a group from the classic protocol to the consumer protocol, and back, while it has members.

// upgradeClassic returns a new consumer group with the members of a classic group. It does not change classic. The
// generation becomes the epoch, and each member keeps its partitions. The error wraps kerr.GroupIDNotFound.
//
// The new group has no hash of its topics yet. Its first check of the topics therefore finds a change, and raises the epoch.
func upgradeClassic(classic *classicMembership, now time.Time) (*consumerMembership, error) {
	refuse := func(why string) (*consumerMembership, error) {
		return nil, apierror.New(kerr.GroupIDNotFound, "Cannot upgrade classic group %s to consumer group because %s.", classic.groupID, why)
	}
	env := classic.limits.Env
	switch {
	case !env.Broker.Consumer.Upgrade:
		return refuse("group.consumer.migration.policy does not allow it")
	case classic.protocolType != consumerProtocolType:
		return refuse("its members are not consumers")
	case len(classic.members.list) > int(env.Broker.Consumer.MaxSize):
		return refuse("it has more members than group.consumer.max.size")
	}
	consumer := newConsumerMembership(classic.groupID, classic.limits, max(classic.generation, firstGroupEpoch))
	// A member "claims" the partitions that it reported as its own when it last joined.
	claims := make([]assignment, len(classic.members.list)) // in the order of the members
	for i, m := range classic.members.list {
		profile, claimed, profileOK := m.consumerProfile(classic.groupID, env)
		assigned, hasUserData, assignmentOK := parseClassicAssignment(m.assignment, env.Cluster())
		switch {
		case !profileOK || !assignmentOK || int(profile.size())+len(m.id) > env.recordLimit(classic.groupID):
			return refuse("the subscription or assignment of a member is malformed or too large")
		case hasUserData:
			return refuse("its assignor adds user data to the assignments. Change to one of the client's default assignors first")
		}
		added := &consumerMember{assignee: newAssignee[partitionID](m.id), memberProfile: profile}
		added.memberProgress = memberProgress[partitionID]{
			epoch:         classic.generation,
			previousEpoch: classic.generation,
			assigned:      assigned.withEpoch(classic.generation),
		}
		consumer.add(now, added)
		// The member already has the assignment that it should reach, its target. A target stores no epochs for its partitions.
		added.target = added.assigned.withEpoch(noItemEpoch)
		claims[i] = claimed
	}
	for i, m := range classic.members.list {
		consumer.holdUnassignedClaims(now, consumer.members.byID[m.id], claims[i])
	}
	consumer.reservedItems = consumer.members.heldCount // the memory limit counts the items (partitions) that the members already have
	return consumer, nil
}

// holdUnassignedClaims makes a member revoke the partitions that it claims, but that are in no assignment. In a cooperative
// rebalance, these are the partitions that it is giving up. Another member must not get them before that is done.
func (c *consumerMembership) holdUnassignedClaims(now time.Time, m *consumerMember, claimed assignment) {
	unassigned := claimed.filter(c.held.isFree)
	if len(unassigned) == 0 {
		return
	}
	progress := m.memberProgress
	progress.state = mustRevoke
	progress.revoking = unassigned
	c.members.setProgress(m, progress)
	m.revokeDeadline = now.Add(m.revocationTimeout())
	c.restartSession(m, now) // also schedules a tick for the new deadline
}

// downgradeDue reports whether the group has only classic members and may become a classic group.
func (c *consumerMembership) downgradeDue() bool {
	n := len(c.members.byID)
	allClassic := n > 0 && c.classicCount >= n
	if !allClassic || n > c.limits.MaxSize || !c.limits.Env.Broker.Consumer.Downgrade {
		return false
	}
	// A classic group needs a protocol that all members support. If there is one, it is among the protocols of any member.
	var candidates []Protocol
	for _, m := range c.members.byID {
		candidates = m.classic.protocols
		break
	}
	return c.haveInCommon(candidates)
}

// maybeDowngrade makes a consumer group a classic one if that is due. It does nothing while the group is busy, for example with
// unwritten records. In the log, those would come after the classic group's record, which is not allowed.
func (g *group) maybeDowngrade(now time.Time, fx *effects) {
	consumer, ok := g.membership.(*consumerMembership)
	if !ok || consumer.status().busy || !consumer.downgradeDue() {
		return
	}
	classic := consumer.toClassic(now)
	// The tombstones delete the consumer group's records.
	w := &downgradeWrite{
		tombstones: tombstones{groupID: g.id, membershipKeys: g.takeRecordKeys(), timeMS: now.UnixMilli()},
		metadata:   classic.metadataWrite(now, nil), // nil: the members keep their assignments
	}
	// A downgrade follows when the last member with the consumer protocol has gone. The stored assignments usually lack the
	// partitions of that member. If another coordinator loads this record, all members must therefore rejoin. To force that, store a
	// generation that no member can have. If the members have generation 5, the rebalance below gives them 6, so store 7.
	generationAfterRebalance := classic.generation + 1
	w.metadata.value.generation = generationAfterRebalance + 1
	g.membership = classic
	fx.Write(w)
	fx.Do(protocolChanged{from: Consumer, to: Classic, members: len(classic.members.list)})
	classic.prepareRebalance(now, cause{reason: reasonDowngraded}, fx)
}

// toClassic returns a stable classic membership with the members and assignments of c. It does not change c.
func (c *consumerMembership) toClassic(now time.Time) *classicMembership {
	classic := newClassicMembership(c.groupID, c.limits, now)
	classic.state = Stable
	classic.protocolType = consumerProtocolType
	classic.generation = c.members.targetEpoch
	snapshot := c.limits.Env.Cluster()
	for _, m := range c.members.sorted() {
		added := &classicMember{
			id: m.id, instanceID: nilIfEmpty(m.instanceID), clientID: m.clientID, clientHost: m.clientHost,
			rebalanceTimeout: m.rebalanceTimeout(), sessionTimeout: time.Duration(m.classic.sessionTimeoutMS) * time.Millisecond,
			protocols: m.classic.protocols, assignment: m.classicAssignment(snapshot),
		}
		classic.members.insert(added)
		classic.restartSession(added, now)
	}
	classic.protocol = classic.members.selectProtocol()
	classic.subscribedTopics = classic.members.subscriptions(classic.protocolType, classic.protocol)
	return classic
}

// downgradeWrite replaces the records of a consumer group by that of a classic group, in one batch.
type downgradeWrite struct {
	tombstones
	metadata *metadataWrite
}

func (w *downgradeWrite) Size() int { return w.tombstones.Size() + w.metadata.Size() }

func (w *downgradeWrite) AppendTo(b *coordinator.BatchBuilder) {
	w.tombstones.AppendTo(b)
	w.metadata.AppendTo(b)
}
