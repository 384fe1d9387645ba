package group

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/group/topology"
)

// shutdown is a member's request that the whole streams application stop. It is not stored in the log.
//
// The responses to their heartbeats tell all members to stop. Members that join later are told too, but only until the members
// from the time of the request have all left. This differs from Kafka, which tells new members to stop until the group is empty.
// If a supervisor restarts the stopped instances, the group may never be empty, and the application would never run again.
type shutdown struct {
	requester string // the id of the member that made the request
	remaining int    // how many members from the time of the request are still in the group
}

// stopOrder says whether a member is told to stop.
type stopOrder int8

const (
	keepsRunning     stopOrder = iota
	stopsAsPresent             // it was a member at the time of the request
	stopsAsLatecomer           // it joined after the request
)

func (m *streamsMember) isToldToStop() bool { return m.stop != keepsRunning }

// noteShutdown begins a shutdown if the heartbeat requests one. It ignores a request from a member
// that was already told to stop.
func (s *streamsMembership) noteShutdown(m *streamsMember, r *StreamsHeartbeatRequest, fx *effects) {
	if !r.Shutdown || m.isToldToStop() {
		return
	}
	s.shutdown = shutdown{requester: m.id, remaining: len(s.members.byID)}
	for _, member := range s.members.byID {
		member.stop = stopsAsPresent
	}
	fx.Do(shutdownRequested{m.cause(reasonFatalError, noClientReason)})
}

func (s *shutdown) memberAdded(m *streamsMember) {
	if s.remaining > 0 { // a shutdown is under way
		m.stop = stopsAsLatecomer
	}
}

func (s *shutdown) memberRemoved(m *streamsMember) {
	if m.stop == stopsAsPresent {
		s.remaining--
	}
}

// status returns the status that tells a member to stop, for the response to its heartbeat.
func (s *shutdown) status() topology.Status {
	const text = "Streams group member %s encountered a fatal error and requested a shutdown for the entire application."
	return topology.Status{Code: topology.ShutdownApplication, Detail: fmt.Sprintf(text, s.requester)}
}
