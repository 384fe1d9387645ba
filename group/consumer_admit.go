package group

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// admit checks a heartbeat, without changing the group. It returns the member, or nil for a new one, and
// the profile (subscription and metadata) that the member has after the request. If a static member has restarted, m is the old
// member with that instance id, so m.id differs from r.MemberID. fx only records a refusal for lack of memory.
func (c *consumerMembership) admit(
	r *ConsumerHeartbeatRequest, free freeMemory, fx *effects,
) (m *consumerMember, p memberProfile, err error) {
	if m, err = c.findSender(r.MemberID, r.InstanceID, r.Epoch == joinEpoch); err != nil {
		return nil, p, err
	}
	if m != nil {
		if err := m.checkSender(r); err != nil {
			return nil, p, err
		}
		p = m.memberProfile
	}
	if r.patternErr != nil && *r.Pattern != p.pattern { // a pattern that the member already has is not refused
		return nil, p, r.patternErr
	}
	r.applyTo(&p)
	err = c.checkProfile(m, r.MemberID, &p, free, fx)
	return m, p, err
}

// findSender finds the member that sends a heartbeat or a JoinGroup. joins says that the request is a join. For the join of a new
// member, the result is nil. For the join of a restarted static member, it is the member that holds the instance id.
func (c *consumerMembership) findSender(id string, instanceID *string, joins bool) (*consumerMember, error) {
	m := c.members.byID[id]
	if instanceID != nil && joins {
		holder := c.static[*instanceID]
		if holder != nil && m == nil { // a static member has restarted, and has a new member id
			return holder, nil
		}
		if holder != nil && holder != m { // an existing member claims the instance id of another
			return nil, errFenced
		}
	}
	// As in Kafka, a full group refuses every unknown member id with GROUP_MAX_SIZE_REACHED, even if the request is no join.
	if m == nil {
		if err := c.checkCapacity(c.limits.Env.Broker.Consumer.MaxSize); err != nil {
			return nil, err
		}
	}
	if joins {
		return m, nil
	}
	return c.find(id, instanceID)
}

// checkSender checks that the sender of a heartbeat is allowed to act as the member m. Its epoch must be one that m accepts.
//
// A sender can take over m's instance id only after m has left for a restart (staticLeaveEpoch). A member with the classic
// protocol cannot announce a restart, so its instance id can be taken over at any time.
func (m *consumerMember) checkSender(r *ConsumerHeartbeatRequest) error {
	takesOver := r.Epoch == joinEpoch && m.id != r.MemberID
	if takesOver && m.classic == nil && m.epoch != staticLeaveEpoch {
		return apierror.New(kerr.UnreleasedInstanceID,
			"Member %s still has the instance id %s. Stop it, or wait until its session ends.", m.id, m.instanceID)
	}
	if report := r.report(); m.acceptsEpoch(&report) {
		return nil
	}
	return apierror.New(kerr.FencedMemberEpoch,
		"The member has epoch %d, but the coordinator has %d. It must give up its partitions and rejoin.", r.Epoch, m.epoch)
}

// report returns what the request says about the member's progress: its epoch, and the partitions that it owns.
func (r *ConsumerHeartbeatRequest) report() memberReport[partitionID] {
	report := memberReport[partitionID]{epoch: r.Epoch, connection: r.Connection}
	if r.Owned != nil {
		report.owned = (*ownedPartitions)(&r.Owned)
	}
	return report
}

// applyTo copies the fields that the request has into a profile.
func (r *ConsumerHeartbeatRequest) applyTo(p *memberProfile) {
	setIfGiven(&p.instanceID, r.InstanceID)
	setIfGiven(&p.rack, r.Rack)
	setIfGiven(&p.pattern, r.Pattern)
	setIfGiven(&p.assignor, r.Assignor)
	p.clientID = r.ClientID
	p.clientHost = r.ClientHost
	p.classic = nil // the member uses the consumer protocol from now on
	if r.RebalanceTimeoutMS != -1 {
		p.rebalanceTimeoutMS = r.RebalanceTimeoutMS
	}
	if r.Topics != nil && !slices.Equal(r.Topics, p.topicNames) {
		p.topicNames = sortedNames(r.Topics)
	}
}

// checkProfile checks that a member's new profile fits into a record and into the memory. m is nil for a
// new member.
func (c *consumerMembership) checkProfile(m *consumerMember, id string, p *memberProfile, free freeMemory, fx *effects) error {
	if m != nil && m.id == id && m.equal(p) {
		return nil // nothing changes
	}
	if limit := c.limits.Env.recordLimit(c.groupID); int(p.size())+len(id) > limit {
		return apierror.New(kerr.InvalidRequest,
			"The member's subscription has %d bytes, but max.message.bytes of __consumer_offsets leaves room for %d.", p.size(), limit)
	}
	growth := consumerMemberSize(id, p)
	if m != nil {
		growth -= m.memory()
	}
	growth += c.subscriptions.growth(p)
	return c.checkGrowth(c.size(), growth, free, fx)
}
