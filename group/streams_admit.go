package group

import (
	"bytes"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// admission is the result of checking a streams member's heartbeat. It holds the changes that the
// heartbeat will make.
type admission struct {
	member  *streamsMember // nil for a new one
	profile streamsProfile // the member's profile after the request
	// layout is set only for the first member of an empty group. That member's topology becomes the
	// group's topology.
	layout *topicLayout
}

func (a *admission) isFromMember() bool    { return a.member != nil }
func (a *admission) joinsEmptyGroup() bool { return a.layout != nil }

// admit checks a heartbeat that is not a leave. r.checked is its validated topology, or nil if it has none. admit writes no record, but
// may refresh the layout, which is only in memory. Even with an error, a.member is set if the sender was identified as a member.
func (s *streamsMembership) admit(r *StreamsHeartbeatRequest, free freeMemory, fx *effects) (a admission, err error) {
	a.member, err = s.findSender(r)
	if err != nil {
		return a, err
	}
	if err := s.checkAvailable(); err != nil {
		return a, err
	}
	var topologyGrowth memorySize // 0 unless the sender is the first member
	if len(s.members.byID) == 0 {
		a.layout, topologyGrowth, err = s.admitTopology(r.checked)
	} else {
		s.updateLayout(fx)
		err = s.checkAgainstTopology(a.member, r)
	}
	if err != nil {
		return a, err
	}
	if a.isFromMember() {
		a.profile = a.member.streamsProfile
	}
	r.applyTo(&a.profile)
	if a.isFromMember() && a.member.streamsProfile.equal(&a.profile) {
		return a, nil // neither the topology nor the profile changes, so the group does not grow
	}
	profileGrowth, err := s.admitProfile(r.MemberID, &a)
	if err != nil {
		return a, err
	}
	return a, s.checkGrowth(s.size(), topologyGrowth+profileGrowth, free, fx)
}

// admitProfile checks that a new or changed profile fits into one record of __consumer_offsets. growth is the memory that it adds.
func (s *streamsMembership) admitProfile(memberID string, a *admission) (growth memorySize, err error) {
	size := int(a.profile.size()) + len(memberID)
	if limit := s.limits.Env.recordLimit(s.groupID); size > limit {
		return 0, apierror.New(kerr.InvalidRequest,
			"The member's ids and tags have %d bytes, but max.message.bytes of __consumer_offsets leaves room for %d.", size, limit)
	}
	growth = streamsMemberSize(memberID, &a.profile)
	if a.isFromMember() {
		growth -= a.member.memory()
	}
	return growth, nil
}

// findSender finds the member that sends a heartbeat, including one that leaves. For a join it returns nil if the member is new.
func (s *streamsMembership) findSender(r *StreamsHeartbeatRequest) (*streamsMember, error) {
	m := s.members.byID[r.MemberID]
	switch {
	case m == nil && r.Epoch == joinEpoch:
		return nil, s.checkCapacity(s.limits.Env.Broker.Streams.MaxSize)
	case m == nil:
		return nil, apierror.New(kerr.UnknownMemberID, "Member %s is not a member of group %s.", r.MemberID, s.groupID)
	case r.Epoch == leaveEpoch: // a leave does not name the member's epoch
		return m, nil
	}
	// The previous epoch is accepted too, if the reported tasks suggest that a response was lost.
	if report := r.report(); m.acceptsEpoch(&report) {
		return m, nil
	}
	relation := "smaller"
	if r.Epoch > m.epoch {
		relation = "greater"
	}
	return nil, apierror.New(kerr.FencedMemberEpoch, "The streams group member has a %s member epoch (%d) than the one known by the "+
		"group coordinator (%d). The member must abandon all its partitions and rejoin.", relation, r.Epoch, m.epoch)
}

// admitTopology checks the topology of an empty group's first member. Unlike Kafka, it accepts a
// topology that differs from the group's previous one. growth is the memory that the topology and
// its tasks add.
func (s *streamsMembership) admitTopology(t *checkedTopology) (l *topicLayout, growth memorySize, err error) {
	// The new layout reflects all topic changes so far, so mark them as seen. This is harmless if the join is
	// refused later: the group then stays empty, and the next join computes a layout again.
	s.seenTopicChanges = s.limits.Env.topicChanges().count
	l = s.layOut(t)
	maxTasks := l.maxTasks(s.wantedStandbys()) // the active and standby tasks of all members
	growth = t.memory + memorySize(maxTasks)*assignedTaskBytes
	if s.topology != nil {
		growth -= s.topology.memory
	}
	return l, growth, l.errTooLarge // nil unless the layout is too large
}

// checkAgainstTopology checks the topology and the tasks of a request to a group with members. m is nil for a new member.
func (s *streamsMembership) checkAgainstTopology(m *streamsMember, r *StreamsHeartbeatRequest) error {
	// A member with an older topology epoch is not refused. With the same or a newer one, it must have the group's topology.
	if r.checked != nil && r.checked.Epoch >= s.topology.Epoch && !bytes.Equal(r.checked.value, s.topology.value) {
		return apierror.New(kerr.InvalidRequest, "Topology updates are supported only in an empty group. Stop all instances that run the "+
			"other topology, and wait until the group has no members. It keeps its offsets.")
	}
	if m == nil || r.Owned == nil {
		return nil // the member is new, or reports no tasks
	}
	if !s.layout.ready() {
		return nil // the tasks of the topology cannot run yet, so there is nothing to compare with
	}
	return s.checkOwned(m, r.Owned)
}

// checkOwned checks that the topology has the tasks that a member reports.
func (s *streamsMembership) checkOwned(m *streamsMember, owned *StreamsTasks) error {
	for t := range owned.all() {
		i, found := s.topology.indexes[t.subtopology]
		switch {
		case m.assigned.has(t), m.revoking.has(t):
			// This task was assigned to the member. It is valid even if the layout lacks it now: its topic might have had more partitions.
		case !found:
			return apierror.New(kerr.InvalidRequest, "Subtopology %.100s does not exist in the topology.", t.subtopology)
		case t.partition < 0 || t.partition >= s.layout.Tasks[i]:
			return apierror.New(kerr.InvalidRequest, "Task %d for subtopology %s is invalid. Number of tasks for this subtopology: %d",
				t.partition, t.subtopology, s.layout.Tasks[i])
		}
	}
	return nil
}

// report returns what the request says about the member's progress towards its target.
func (r *StreamsHeartbeatRequest) report() memberReport[task] {
	report := memberReport[task]{epoch: r.Epoch, connection: r.Connection}
	if r.Owned != nil { // owned is an interface, which a nil pointer would make non-nil
		report.owned = r.Owned
	}
	return report
}

// applyTo copies the fields that the request has into a profile.
func (r *StreamsHeartbeatRequest) applyTo(p *streamsProfile) {
	setIfGiven(&p.rack, r.Rack)
	setIfGiven(&p.process, r.Process)
	p.clientID = r.ClientID
	p.clientHost = r.ClientHost
	if r.RebalanceTimeoutMS != -1 {
		p.rebalanceTimeoutMS = r.RebalanceTimeoutMS
	}
	if r.Topology != nil {
		p.topologyEpoch = r.Topology.Epoch
	}
	if r.Endpoint != nil || r.Epoch == joinEpoch { // in a join, nil means that the member has no endpoint
		p.endpoint = r.Endpoint
	}
	if r.Tags != nil {
		p.tags = r.Tags
	}
}
