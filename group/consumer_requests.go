package group

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// ServesConsumerGroups reports whether the broker's settings allow the consumer protocol.
func (c *Coordinator) ServesConsumerGroups() bool {
	return c.settings.Env != nil && c.settings.Env.Broker.Consumer.Enabled
}

// ConsumerHeartbeat handles a ConsumerGroupHeartbeat request, if ServesConsumerGroups is true. It responds
// when the log has all that the response tells. It may change r.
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
	fx, _ := c.effects.Get().(*effects)
	if fx == nil {
		fx = &effects{}
	}
	g, now := e.Begin()
	result, ready := g.consumerHeartbeat(now, r, respond, fx)
	e.End(fx)
	*fx = effects{}
	c.effects.Put(fx)
	if ready {
		respond(result)
	}
}

// getForConsumer checks and completes a heartbeat, and finds its group. It creates the group for a join.
func (c *Coordinator) getForConsumer(r *ConsumerHeartbeatRequest) (*groupEntry, error) {
	if !c.groups.Running() {
		return nil, errNotAvailable
	}
	if problem := r.problem(); problem != "" {
		return nil, apierror.New(kerr.InvalidRequest, "%s", problem)
	}
	if known := c.settings.Env.Broker.Consumer.Assignors; r.Assignor != nil && !slices.Contains(known, *r.Assignor) {
		return nil, apierror.New(kerr.UnsupportedAssignor, "ServerAssignor %.100s is not supported. Supported assignors: %s.", *r.Assignor, strings.Join(known, ", "))
	}
	if r.Pattern != nil && *r.Pattern != "" {
		r.patternErr = checkPattern(*r.Pattern)
	}
	if r.Epoch == joinEpoch {
		if r.MemberID == "" {
			r.MemberID = protocol.TopicID(protocol.NewUUID()).String()
		}
		return c.groups.GetOrCreate(r.Group)
	}
	e, err := c.groups.Get(r.Group)
	switch {
	case e != nil || err != nil:
		return e, err
	case r.Epoch > joinEpoch:
		return nil, errUnknownMember // see becomeConsumerGroup
	}
	return nil, errNoGroup(r.Group)
}

// problem returns what is wrong with the request itself, or "".
func (r *ConsumerHeartbeatRequest) problem() string {
	blank := func(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
	long := func(s *string) bool { return s != nil && len(*s) > maxName }
	joins := r.Epoch == joinEpoch
	switch {
	case blank(&r.MemberID) && (r.Version > 0 || r.Epoch > joinEpoch || r.Epoch == leaveEpoch):
		return "MemberId can't be empty."
	case blank(&r.Group):
		return "GroupId can't be empty."
	case blank(r.InstanceID):
		return "InstanceId can't be empty."
	case blank(r.Rack):
		return "RackId can't be empty."
	case joins && r.RebalanceTimeoutMS == -1:
		return "RebalanceTimeoutMs must be provided in first request."
	case joins && (r.Owned == nil || len(r.Owned) > 0):
		return "TopicPartitions must be empty when (re-)joining."
	case joins && r.Topics == nil && r.Pattern == nil:
		return "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining."
	case r.Epoch == staticLeaveEpoch && r.InstanceID == nil:
		return "InstanceId can't be null."
	case r.Epoch < staticLeaveEpoch:
		return "MemberEpoch is invalid."
	case long(&r.Group), long(&r.MemberID), long(r.InstanceID), long(r.Rack), long(&r.ClientID),
		slices.ContainsFunc(r.Topics, func(name string) bool { return len(name) > maxName }):
		return "An id or a name is too long to be stored."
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
	Assignment           []TopicPartitions // with those that it has yet to give up
	Target               []TopicPartitions // may be the same slice
	Classic              bool              // it uses the classic protocol
}

// DescribeConsumerGroup handles a ConsumerGroupDescribe request for one group. Errors are
// kerr.InvalidGroupID, CoordinatorNotAvailable, CoordinatorLoadInProgress, NotCoordinator, GroupIDNotFound.
func (c *Coordinator) DescribeConsumerGroup(group string) (DescribedConsumerGroup, error) {
	if group == "" {
		return DescribedConsumerGroup{}, kerr.InvalidGroupID
	}
	e, err := c.getOr(group, errNoGroup(group))
	if err != nil {
		return DescribedConsumerGroup{}, err
	}
	g := e.Lock()
	m, ok := g.membership.(*consumerMembership)
	if !ok || g.dead {
		e.Unlock()
		return DescribedConsumerGroup{}, apierror.New(kerr.GroupIDNotFound, "Group %s is not a consumer group.", group)
	}
	d := DescribedConsumerGroup{State: m.state(), Epoch: m.epoch, TargetEpoch: m.members.targetEpoch, Assignor: m.members.preferredAssignor(m.limits.Env.Broker.Consumer.Assignors)}
	members := make([]consumerMember, 0, len(m.members.byID))
	for _, member := range m.members.byID {
		members = append(members, *member)
	}
	e.Unlock()

	snapshot := c.settings.Env.Cluster()
	d.Members = slices.Grow(d.Members, len(members))
	for i := range members {
		m := &members[i]
		has := m.assigned.with(m.revoking)
		assigned := has.named(snapshot)
		target := assigned
		if !slices.EqualFunc(has, m.target, func(a, b memberPartition) bool { return a.partitionID == b.partitionID }) {
			target = m.target.named(snapshot)
		}
		d.Members = append(d.Members, DescribedConsumer{
			ID: m.id, InstanceID: nilIfEmpty(m.instanceID), Rack: nilIfEmpty(m.rack), Epoch: m.epoch, ClientID: m.clientID, ClientHost: m.clientHost,
			Topics: m.names, Pattern: m.pattern, Classic: m.classic != nil,
			Assignment: assigned, Target: target,
		})
	}
	slices.SortFunc(d.Members, func(a, b DescribedConsumer) int { return strings.Compare(a.ID, b.ID) })
	return d, nil
}
