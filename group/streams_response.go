package group

import (
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/group/topology"
)

// This file builds the response to a heartbeat of a streams group.
//
// A response has the member's tasks only if they are news to it. But a response can get lost when a connection breaks. So each member
// has a confirmedConnection: the connection on which it was last known to have its tasks.

// advance moves a member towards its target assignment. It returns the member's response, and the journal
// position that must be durable before the response is sent.
func (s *streamsMembership) advance(
	now time.Time, m *streamsMember, r *StreamsHeartbeatRequest,
) (StreamsHeartbeatResult, journalPosition) {
	report := r.report()
	tasksChanged := false
	if !s.staysUnchanged(m, &report) { // the member can take a step towards its target
		next := s.members.nextProgress(m, m.target, &report)
		tasksChanged = s.moveTo(now, m, next, &report)
	}
	s.restartSession(m, now)
	result := StreamsHeartbeatResult{
		Epoch:         m.epoch,
		Interval:      s.membershipConfig().HeartbeatInterval,
		Status:        s.statusFor(now, m),
		EndpointEpoch: r.EndpointEpoch,
		MissingTopics: s.layout.creatable(s.limits.Env),
	}
	sendsTasks := tasksChanged || r.Epoch == joinEpoch || s.mustResendTasks(m, r)
	if sendsTasks {
		result.Tasks = new(bySubtopology(m.assigned))
	}
	// A member that lacks some tasks does not get them now if new targets are due anyway. Its connection then stays unconfirmed, so
	// that its next heartbeat is checked again.
	stillLacksTasks := !sendsTasks && r.showsWrongTaskCount(m)
	if !stillLacksTasks {
		m.confirmedConnection = r.Connection
	}
	table := s.currentEndpoints() // says which member's endpoint serves which partitions; nil if it is not available yet
	if table == nil || table.isKnownTo(r) {
		return result, m.awaitedPosition
	}
	result.EndpointEpoch = table.epoch
	result.Endpoints = table.encoded
	return result, max(m.awaitedPosition, table.position)
}

// mustResendTasks reports whether a member must be sent its tasks again although they have not
// changed. The last response on its previous connection may have been lost, and Kafka Streams does
// not ask for that response again. If the member merely lacks some tasks and new targets are due anyway, it
// can wait for the new targets.
func (s *streamsMembership) mustResendTasks(m *streamsMember, r *StreamsHeartbeatRequest) bool {
	switch {
	case r.Connection == m.confirmedConnection: // no response can have been lost
		return false
	case r.Owned == nil: // the request does not say which tasks the member has
		return true
	case !m.assigned.containsAll(r.Owned.all()): // the member still runs a task that it should give up
		return true
	}
	targetsAreCurrent := s.epoch == s.members.targetEpoch
	return r.showsWrongTaskCount(m) && targetsAreCurrent
}

// showsWrongTaskCount reports whether the request lists the member's tasks, and their number is not that of its assigned tasks.
func (r *StreamsHeartbeatRequest) showsWrongTaskCount(m *streamsMember) bool {
	return r.Owned != nil && r.Owned.count() != len(m.assigned)
}

// statusFor returns all reasons that keep a member from working, in Kafka's order.
func (s *streamsMembership) statusFor(now time.Time, m *streamsMember) (list []topology.Status) {
	if m.topologyEpoch < s.topology.Epoch {
		detail := fmt.Sprintf("The member's topology epoch %d is behind the group's topology epoch %d.", m.topologyEpoch, s.topology.Epoch)
		list = append(list, topology.Status{Code: topology.StaleTopology, Detail: detail})
	}
	if detail := s.delayFor(now, m); detail != "" {
		list = append(list, topology.Status{Code: topology.AssignmentDelayed, Detail: detail})
	}
	if !s.layout.ready() {
		list = append(list, s.layout.problemWithRestoreHint(s.limits.Env))
	}
	if m.isToldToStop() {
		list = append(list, s.shutdown.status())
	}
	return list
}

// delayFor returns why a member must wait for new targets, or "".
func (s *streamsMembership) delayFor(now time.Time, m *streamsMember) string {
	switch {
	case s.epoch == s.members.targetEpoch: // the targets are up to date
		return ""
	case now.Before(s.delayedUntil):
		return "Assignment delayed due to the configured initial rebalance delay."
	case s.assignmentDue(now) && s.lacksMemoryForTasks():
		return "Assignment delayed, because the tasks do not fit into gracchus.group.memory.bytes."
	case len(m.target) > 0:
		// Do not tell a member with tasks about the assignment interval. It keeps working anyway, and would answer each change of
		// its status with an extra heartbeat.
		return ""
	}
	return "Assignment delayed due to the configured assignment interval."
}

// lacksMemoryForTasks reports whether the group has reserved memory for fewer tasks than it needs. The group reserves that memory
// before the assignor runs, and the reservation fails if it would exceed the limit.
func (s *streamsMembership) lacksMemoryForTasks() bool {
	return s.reservedItems < s.layout.maxTasks(s.standbys)
}
