package group

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// ConsumerHeartbeatRequest is a ConsumerGroupHeartbeat request. A field that is nil or −1 has not changed
// since the member's last request. The caller must not reuse the slice Owned before the response.
type ConsumerHeartbeatRequest struct {
	Group    string
	MemberID string // "" asks for an id, which is allowed only in version 0
	Epoch    int32  // 0 joins, −1 leaves, and −2 is a static member that leaves and will return

	InstanceID, Rack   *string
	RebalanceTimeoutMS int32
	Topics             []string
	Pattern            *string
	Assignor           *string
	Owned              []TopicPartitions

	Version              int16
	Connection           uint64 // the number of the request's connection at this broker, from 1
	ClientID, ClientHost string
	Subject              acl.Subject // the sender; Pattern matches only the topics that the sender is allowed to describe

	patternErr error // the result of parsing Pattern, which happens before the group is locked
}

// ConsumerHeartbeatResult is the result of a heartbeat. With an error, nothing else is set.
type ConsumerHeartbeatResult struct {
	Err        error
	MemberID   string
	Epoch      int32
	Interval   time.Duration
	Assignment []TopicPartitions // nil if it has not changed
}

// consumerResponse responds to a heartbeat that has to wait for the log, and perhaps for the assignor.
type consumerResponse struct {
	respond func(ConsumerHeartbeatResult)
	result  ConsumerHeartbeatResult
}

func (a *consumerResponse) run(*Coordinator, *groupEntry) { a.respond(a.result) }
func (a *consumerResponse) fail(err error)                { a.result = ConsumerHeartbeatResult{Err: err} }

// consumerHeartbeat handles a heartbeat. If ready is true, the caller must send the returned result itself.
// Otherwise the function respond is called later. Returning the result directly saves allocations for a heartbeat that changes nothing.
func (g *group) consumerHeartbeat(
	now time.Time, r *ConsumerHeartbeatRequest, respond func(ConsumerHeartbeatResult), fx *effects,
) (result ConsumerHeartbeatResult, ready bool) {
	c, isConsumer := g.membership.(*consumerMembership)
	switch {
	case g.dead: // the group was deleted or has moved; the client tries again
		return ConsumerHeartbeatResult{Err: errNotAvailable}, true
	case isConsumer && r.Epoch < joinEpoch: // the negative epochs mean that the member leaves
		return c.leave(now, r, respond, fx)
	case !isConsumer:
		var err error
		if c, err = g.becomeConsumerGroup(now, r, fx); err != nil {
			g.endIfUnused(now, fx) // the group may have been created just for this refused join
			return ConsumerHeartbeatResult{Err: err}, true
		}
	}
	result, ready = c.heartbeat(now, r, g.freeMemory, respond, fx)
	c.endStep(now, fx)
	return result, ready
}

// heartbeat handles the heartbeat of a member that joins or stays. Its results are those of group.consumerHeartbeat.
func (c *consumerMembership) heartbeat(
	now time.Time, r *ConsumerHeartbeatRequest, free freeMemory, respond func(ConsumerHeartbeatResult), fx *effects,
) (ConsumerHeartbeatResult, bool) {
	m, profile, err := c.admit(r, free, fx) // only checks; m is nil for a new member
	if err != nil {
		return ConsumerHeartbeatResult{Err: err}, true
	}
	if err := c.checkAvailable(); err != nil { // for example, a write has failed, or too many records are unwritten
		if m != nil && m.id == r.MemberID { // the ids differ if a static member returns with a new id
			c.restartSession(m, now) // the request is refused, but it shows that the member is alive
		}
		return ConsumerHeartbeatResult{Err: err}, true
	}
	if m != nil {
		// If only a member's epoch changes, its record may be written after the response. So the previous coordinator may have given
		// the member an epoch that is not in the log.
		c.adoptEpoch(m, r.Epoch)
	}
	m, resubscribed := c.update(now, m, r.MemberID, &profile, noClientReason, fx)
	input := reconcileInput{report: r.report(), resubscribed: resubscribed}
	if m.pattern != "" {
		c.resolvePatterns(now, r.Subject, free, fx)
	}
	forceAssignment := r.needsAssignment(m)
	assignsInBackground := c.updateTargets(now, free, fx)
	if assignsInBackground {
		c.restartSession(m, now)
		c.advanceAfterJob(m, input, forceAssignment, respond)
		return ConsumerHeartbeatResult{}, false
	}
	result := c.advance(now, m, &input, forceAssignment)
	if c.journal.isDurable(m.awaitedPosition) { // all records of the member are in the log
		return result, true
	}
	c.journal.runWhenDurable(m.awaitedPosition, &consumerResponse{respond: respond, result: result}, fx)
	return ConsumerHeartbeatResult{}, false
}

// needsAssignment reports whether the client needs even an unchanged assignment: its epoch is outdated, it joins, or it has had
// an error. After an error, a client sends all fields again.
func (r *ConsumerHeartbeatRequest) needsAssignment(m *consumerMember) bool {
	hasAllFields := r.RebalanceTimeoutMS != -1 && (r.Topics != nil || r.Pattern != nil) && r.Owned != nil
	return r.Epoch != m.epoch || r.Epoch == joinEpoch || hasAllFields
}

// advance moves a member towards its target and returns its response. The response has the
// assignment if that has changed, or if forceAssignment is true. The first response on a new connection has it
// too: the previous response may have been lost, and librdkafka does not ask for the assignment
// again after a timeout.
func (c *consumerMembership) advance(
	now time.Time, m *consumerMember, input *reconcileInput, forceAssignment bool,
) ConsumerHeartbeatResult {
	changed := c.reconcile(now, m, input)
	c.restartSession(m, now)
	result := ConsumerHeartbeatResult{MemberID: m.id, Epoch: m.epoch, Interval: c.membershipConfig().HeartbeatInterval}
	if changed || forceAssignment || input.report.connection != m.confirmedConnection {
		result.Assignment = byTopic(m.assigned)
	}
	m.confirmedConnection = input.report.connection // further responses on this connection need not repeat the assignment
	return result
}

// advanceAfterJob makes a heartbeat wait for the assignor's job in the background. When the job ends, the member
// advances, and the response is sent once the member's records are durable.
func (c *consumerMembership) advanceAfterJob(
	m *consumerMember, input reconcileInput, forceAssignment bool, respond func(ConsumerHeartbeatResult),
) {
	response := &consumerResponse{respond: respond}
	c.awaitJob(m, response, func(now time.Time) journalPosition {
		response.result = c.advance(now, m, &input, forceAssignment)
		return m.awaitedPosition
	})
}

// leave handles the heartbeat with which a member leaves. Its results are those of group.consumerHeartbeat.
func (c *consumerMembership) leave(
	now time.Time, r *ConsumerHeartbeatRequest, respond func(ConsumerHeartbeatResult), fx *effects,
) (ConsumerHeartbeatResult, bool) {
	m, err := c.find(r.MemberID, r.InstanceID)
	switch {
	case err != nil:
		return ConsumerHeartbeatResult{Err: err}, true
	case r.Epoch == leaveEpoch:
		c.removeAll([]*consumerMember{m}, []cause{m.cause(reasonLeft, noClientReason)}, fx)
	case m.epoch == staticLeaveEpoch: // the static member has left already, so this is a repeated request
	default: // a static member leaves, and will return
		c.staticProcessEnded(m, staticLeaveEpoch)
	}
	response := &consumerResponse{respond: respond, result: ConsumerHeartbeatResult{MemberID: r.MemberID, Epoch: r.Epoch}}
	c.journal.runWhenDurable(c.journal.end(), response, fx)
	c.endStep(now, fx)
	return ConsumerHeartbeatResult{}, false
}

// becomeConsumerGroup turns the group into a consumer group, because a member joins with the consumer protocol. It changes
// nothing if the join would be refused.
func (g *group) becomeConsumerGroup(now time.Time, r *ConsumerHeartbeatRequest, fx *effects) (*consumerMembership, error) {
	if err := g.checkConversion(Consumer, r.Epoch); err != nil { // only a join may convert, and only a classic group
		return nil, err
	}
	if !g.limits.Env.enabled(feature.Group) {
		return nil, apierror.New(kerr.UnsupportedVersion,
			"The consumer group protocol is off until all brokers of the cluster support it. Use group.protocol=classic.")
	}
	oldStatus := g.status()
	c, err := g.buildConsumerMembership(now)
	if err != nil {
		return nil, err
	}
	// Try the join on the new membership before that replaces the old one. The conversion itself takes memory too.
	conversionBytes := max(c.size()-g.membership.size(), 0)
	free := g.freeMemory - freeMemory(conversionBytes)
	if _, _, err := c.admit(r, free, fx); err != nil {
		return nil, err
	}
	g.freeMemory = free
	g.setJournaledMembership(c, c.journal.add, fx) // queues tombstones for the old membership's records in c.journal
	if oldStatus.members > 0 {
		c.writeAll() // the converted members need records in the new format
		fx.Do(protocolChanged{from: Classic, to: Consumer, members: oldStatus.members})
	}
	return c, nil
}

// buildConsumerMembership returns a membership with the group's classic members, if it has any. It does not change the group.
func (g *group) buildConsumerMembership(now time.Time) (*consumerMembership, error) {
	empty := newConsumerMembership(g.id, g.limits, firstGroupEpoch)
	if err := empty.checkAvailable(); err != nil { // for example, the broker does not know the cluster's topics yet
		return nil, err
	}
	if classic, ok := g.membership.(*classicMembership); ok && g.status().members > 0 {
		return upgradeClassic(classic, now)
	}
	return empty, nil
}
