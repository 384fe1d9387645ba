package group

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/internal/text"
)

// join handles a JoinGroup request. newID is the id of a new member.
func (c classicAdapter) join(now time.Time, r *JoinRequest, newID string, free freeMemory, respond func(JoinResult), fx *effects) {
	id := r.MemberID
	if id == "" {
		id = newID
	}
	join, err := c.admitJoin(r, id, free, fx)
	if err == errMemberIDRequired {
		refuseJoin(respond, id, err, fx) // the client joins again with this id
		return
	}
	if err != nil {
		refuseJoin(respond, "", err, fx) // as in Kafka 4.3, other refusals of a consumer group have no member id
		return
	}
	m, resubscribed := c.update(now, join.member, id, &join.profile, r.Reason, fx)
	c.updateTargets(now, free, fx)
	report := memberReport[partitionID]{owned: &join.owned}
	c.reconcile(now, m, &reconcileInput{report: report, resubscribed: resubscribed})
	// The member has joined, and must now send its SyncGroup in time.
	m.joinDeadline = time.Time{}
	m.syncDeadline = now.Add(m.rebalanceTimeout())
	c.restartSession(m, now)
	result := JoinResult{MemberID: m.id, Generation: m.epoch, ProtocolType: consumerProtocolType, Protocol: r.Protocols[0].Name}
	c.journal.runWhenDurable(m.awaitedPosition, &pendingJoin{joinResponse{respond, result}}, fx)
	c.endStep(now, fx)
}

// pendingJoin is a response that waits until the member's records are durable. If their write fails, the journal calls fail.
type pendingJoin struct{ joinResponse }

func (a *pendingJoin) fail(err error) {
	a.result = JoinResult{Err: err, MemberID: a.result.MemberID, Generation: NoGeneration}
}

// admittedJoin is a JoinGroup request that has passed all checks.
type admittedJoin struct {
	member  *consumerMember // nil for a new one
	profile memberProfile   // the member's subscription and metadata after the join
	owned   ownedPartitions // the partitions that the client says it has
}

// admitJoin checks a join. It leaves the group as it is, and uses fx only to report a refusal for lack of memory.
func (c classicAdapter) admitJoin(r *JoinRequest, id string, free freeMemory, fx *effects) (*admittedJoin, error) {
	// With group.consumer.migration.policy=disabled, classic members may not join a consumer group.
	if policy := &c.limits.Env.Broker.Consumer; !policy.Upgrade && !policy.Downgrade {
		return nil, errInconsistent
	}
	instanceID := r.InstanceID
	if instanceID != nil && *instanceID == "" {
		instanceID = nil
	}
	// A static member that sends its member id must already be in the group. Any other sender may be new.
	mayBeNew := instanceID == nil || r.MemberID == ""
	m, err := c.findSender(id, instanceID, mayBeNew)
	if err != nil {
		return nil, err
	}
	if r.ProtocolType != consumerProtocolType || !c.haveInCommon(r.Protocols) {
		return nil, errInconsistent
	}
	if r.MemberID == "" && instanceID == nil && r.RequireKnownMemberID {
		return nil, errMemberIDRequired
	}
	if err := checkNameLength(r.MemberID); err != nil {
		return nil, err
	}
	if err := c.checkAvailable(); err != nil {
		return nil, err
	}
	// Describe the sender as a member of a classic group, and convert that to a profile.
	sender := classicMember{instanceID: instanceID, clientID: r.ClientID, clientHost: r.ClientHost}
	sender.update(r)                   // copies the protocols and the timeouts
	if m != nil && instanceID == nil { // a static member stays static, even if the request has no instance id
		sender.instanceID = nilIfEmpty(m.instanceID)
	}
	profile, owned, ok := sender.consumerProfile(c.groupID, c.limits.Env)
	if !ok {
		return nil, errInconsistent
	}
	if err := c.checkProfile(m, id, &profile, free, fx); err != nil {
		return nil, err
	}
	return &admittedJoin{member: m, profile: profile, owned: byTopic(owned)}, nil
}

// consumerProfile returns the profile that a classic member has in a consumer group, and the partitions
// that it owned when it joined. It returns false if the metadata are malformed or too large for a record.
func (m *classicMember) consumerProfile(groupID string, env *Environment) (p memberProfile, owned assignment, ok bool) {
	if len(m.protocols) == 0 || int(protocolsSize(m.protocols)) > env.recordLimit(groupID) {
		return p, nil, false
	}
	sub, ok := parseClassicSubscription(m.protocols[0].Metadata, env.Cluster())
	p = memberProfile{
		rack: sub.rack, clientID: m.clientID, clientHost: m.clientHost, topicNames: sub.topicNames,
		rebalanceTimeoutMS: int32(m.rebalanceTimeout.Milliseconds()),
		classic:            &classicProfile{int32(m.sessionTimeout.Milliseconds()), m.protocols},
	}
	p.instanceID = text.OrEmpty(m.instanceID)
	return p, sub.owned, ok
}

// haveInCommon reports whether at least one of the protocols is supported by all classic members.
func (c *consumerMembership) haveInCommon(protocols []Protocol) bool {
	candidates := make(map[string]bool, len(protocols)) // the protocols that all members so far support
	for _, p := range protocols {
		candidates[p.Name] = true
	}
	var previous []Protocol // the protocols of the last member that was checked
	for _, m := range c.members.byID {
		if m.classic == nil {
			continue
		}
		if slices.EqualFunc(m.classic.protocols, previous, sameProtocolName) {
			continue // most members have the same protocols, so this one rules out no further candidate
		}
		remaining := map[string]bool{}
		for _, p := range m.classic.protocols {
			if candidates[p.Name] {
				remaining[p.Name] = true
			}
		}
		if len(remaining) == 0 {
			return false
		}
		candidates = remaining
		previous = m.classic.protocols
	}
	return len(candidates) > 0
}

func sameProtocolName(a, b Protocol) bool {
	return a.Name == b.Name
}
