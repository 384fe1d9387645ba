package group

import (
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// ServesConsumerGroups reports whether the broker's settings allow the consumer protocol.
func (c *Coordinator) ServesConsumerGroups() bool {
	return c.settings.Env != nil && c.settings.Env.Broker.Consumer.Enabled
}

// ConsumerHeartbeat handles a ConsumerGroupHeartbeat request. Call it only if ServesConsumerGroups
// is true. It can modify r. It calls respond when everything in the response is durable in the log. The one exception is a new
// member epoch, which may be written after the response; see memberJournal.writeProgressLater.
//
// Errors are kerr.CoordinatorNotAvailable, InvalidRequest, UnsupportedAssignor, CoordinatorLoadInProgress,
// NotCoordinator, UnsupportedVersion (a broker lacks the feature), GroupIDNotFound, GroupMaxSizeReached,
// UnknownMemberID, UnreleasedInstanceID, FencedInstanceID, FencedMemberEpoch, InvalidRegularExpression
// and UnknownServerError.
func (c *Coordinator) ConsumerHeartbeat(r *ConsumerHeartbeatRequest, respond func(ConsumerHeartbeatResult)) {
	e, err := c.getForConsumer(r)
	if err != nil {
		respond(ConsumerHeartbeatResult{Err: err})
		return
	}
	var result ConsumerHeartbeatResult
	// If the result is ready at once, consumerHeartbeat returns it, which saves allocations. Otherwise the group keeps respond,
	// and calls it later.
	var ready bool
	c.heartbeatStep(e, func(g *group, now time.Time, fx *effects) { result, ready = g.consumerHeartbeat(now, r, respond, fx) })
	if ready {
		respond(result)
	}
}

// getForConsumer checks and completes a heartbeat, and finds its group. It creates the group for a join.
func (c *Coordinator) getForConsumer(r *ConsumerHeartbeatRequest) (*groupEntry, error) {
	if !c.groups.Running() {
		return nil, errNotAvailable
	}
	if problem := r.findProblem(); problem != "" {
		return nil, apierror.New(kerr.InvalidRequest, "%s", problem)
	}
	if known := c.settings.Env.Broker.Consumer.Assignors; r.Assignor != nil && !slices.Contains(known, *r.Assignor) {
		return nil, apierror.New(kerr.UnsupportedAssignor,
			"ServerAssignor %.100s is not supported. Supported assignors: %s.", *r.Assignor, strings.Join(known, ", "))
	}
	if r.Pattern != nil && *r.Pattern != "" {
		// Check the pattern before the group is locked. The group returns the error only if the pattern is new to the member.
		r.patternErr = checkPattern(*r.Pattern)
	}
	if r.Epoch == joinEpoch && r.MemberID == "" {
		r.MemberID = protocol.TopicID(protocol.NewUUID()).String() // TopicID only formats the UUID in Kafka's way
	}
	return c.getForHeartbeat(r.Group, r.Epoch)
}

// findProblem returns what is wrong with the request itself, or "". The epoch says what the member does: it joins (0), leaves (−1),
// leaves as a static member (−2), or stays. Other fields are nil or −1 if absent. isTooLong is false for nil.
func (r *ConsumerHeartbeatRequest) findProblem() string {
	joins := r.Epoch == joinEpoch
	// Version 0 needs no member id for a join, where the coordinator chooses the id, or when a static member leaves.
	stays := r.Epoch > joinEpoch
	needsMemberID := r.Version > 0 || stays || r.Epoch == leaveEpoch
	switch {
	case isGivenButBlank(&r.MemberID) && needsMemberID:
		return problemNoMemberID
	case isGivenButBlank(&r.Group):
		return problemNoGroupID
	case isGivenButBlank(r.InstanceID):
		return "InstanceId can't be empty."
	case isGivenButBlank(r.Rack):
		return problemNoRack
	case joins && r.RebalanceTimeoutMS == -1:
		return problemNoTimeout
	case joins && (r.Owned == nil || len(r.Owned) > 0): // the list of owned partitions must be present, and empty
		return "TopicPartitions must be empty when (re-)joining."
	case joins && r.Topics == nil && r.Pattern == nil:
		return "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining."
	case r.Epoch == staticLeaveEpoch && r.InstanceID == nil:
		return problemNoInstanceID
	case r.Epoch < staticLeaveEpoch:
		return "MemberEpoch is invalid."
	case isTooLong(&r.Group), isTooLong(&r.MemberID), isTooLong(r.InstanceID), isTooLong(r.Rack), isTooLong(&r.ClientID),
		slices.ContainsFunc(r.Topics, func(name string) bool { return len(name) > maxName }):
		return problemLongName
	}
	return ""
}

// DescribedConsumerGroup is a group in ConsumerGroupDescribe.
type DescribedConsumerGroup struct {
	State              State
	Epoch, TargetEpoch int32
	Assignor           string
	Members            []DescribedConsumer // sorted by id
}

// DescribedConsumer is a member of a DescribedConsumerGroup.
type DescribedConsumer struct {
	ID                   string
	InstanceID, Rack     *string
	Epoch                int32
	ClientID, ClientHost string
	Topics               []string // shared, must not be changed
	Pattern              string
	Assignment           []TopicPartitions // includes the partitions that the member has yet to revoke
	Target               []TopicPartitions // may be the same slice as Assignment
	Classic              bool              // it uses the classic protocol
}

// DescribeConsumerGroup handles a ConsumerGroupDescribe request for one group. Errors are
// kerr.InvalidGroupID, CoordinatorNotAvailable, CoordinatorLoadInProgress, NotCoordinator, GroupIDNotFound.
func (c *Coordinator) DescribeConsumerGroup(group string) (DescribedConsumerGroup, error) {
	consumers, lockedEntry, err := lockAs[*consumerMembership](c, group, Consumer) // fails if the group is of another type
	if err != nil {
		return DescribedConsumerGroup{}, err
	}
	d := DescribedConsumerGroup{
		State:       consumers.state(),
		Epoch:       consumers.epoch,
		TargetEpoch: consumers.members.targetEpoch,
		Assignor:    consumers.preferredAssignor(),
	}
	members := copyMembers(consumers.members.byID) // so that the rest can run without the lock
	lockedEntry.Unlock()

	snapshot := c.settings.Env.Cluster()
	d.Members = slices.Grow(d.Members, len(members))
	for i := range members {
		m := &members[i]
		current := m.assigned.with(m.revoking)
		assigned := byTopicName(current, snapshot)
		target := assigned
		if !current.sameItems(m.target) {
			target = byTopicName(m.target, snapshot)
		}
		d.Members = append(d.Members, DescribedConsumer{
			ID:         m.id,
			InstanceID: nilIfEmpty(m.instanceID),
			Rack:       nilIfEmpty(m.rack),
			Epoch:      m.epoch,
			ClientID:   m.clientID,
			ClientHost: m.clientHost,
			Topics:     m.topicNames,
			Pattern:    m.pattern,
			Classic:    m.classic != nil,
			Assignment: assigned,
			Target:     target,
		})
	}
	slices.SortFunc(d.Members, func(a, b DescribedConsumer) int { return strings.Compare(a.ID, b.ID) })
	return d, nil
}
