package group

import (
	"bytes"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/group/topology"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// This file handles the heartbeats of a streams group. A heartbeat changes the group in memory, and adds records to the journal,
// which writes them to __consumer_offsets. A response waits until the changes that it reveals are durable.

// StreamsHeartbeatRequest is a StreamsGroupHeartbeat request. A field that is nil or −1 has not changed since the
// member's last request. The group may keep what the fields point to.
type StreamsHeartbeatRequest struct {
	Group, MemberID string
	Epoch           int32 // 0 joins, −1 leaves
	EndpointEpoch   int32 // the epoch of the table of endpoints that the member knows

	Rack, Process      *string
	RebalanceTimeoutMS int32
	Topology           *topology.Topology // only in a join
	Owned              *StreamsTasks
	Endpoint           *Endpoint
	Tags               []ClientTag
	Shutdown           bool // all members of the application should stop

	Connection           uint64 // the number of the request's connection at this broker, from 1
	ClientID, ClientHost string

	checked *checkedTopology // the result of checking Topology, which happens before the group is locked
}

// StreamsHeartbeatResult is the result of a heartbeat. With an error, nothing else is set. Endpoints and MissingTopics are
// shared, and must not be changed.
type StreamsHeartbeatResult struct {
	Err      error
	Epoch    int32
	Interval time.Duration
	Status   []topology.Status
	Tasks    *StreamsTasks // nil if the member knows them

	EndpointEpoch int32
	Endpoints     []byte // the array PartitionsByUserEndpoint, encoded; nil if the member knows it

	// MissingTopics are the internal topics that the caller should create, with the rights of the member.
	MissingTopics []topology.Topic
}

// streamsResponse responds to a heartbeat that has to wait for the log, and perhaps for the assignor.
type streamsResponse struct {
	respond func(StreamsHeartbeatResult)
	result  StreamsHeartbeatResult
	member  *streamsMember // guarded by the group's lock
}

func (r *streamsResponse) run(*Coordinator, *groupEntry) { r.respond(r.result) }

func (r *streamsResponse) fail(err error) {
	r.result = StreamsHeartbeatResult{Err: err}
	r.member.confirmedConnection = noConnection // makes its next heartbeat check whether it has missed its tasks
}

// streamsHeartbeat handles a heartbeat. If ready is true, the caller must respond with the result.
// Otherwise the callback respond gets the result later.
func (g *group) streamsHeartbeat(
	now time.Time, r *StreamsHeartbeatRequest, respond func(StreamsHeartbeatResult), fx *effects,
) (result StreamsHeartbeatResult, ready bool) {
	if g.dead {
		return StreamsHeartbeatResult{Err: errNotAvailable}, true
	}
	s, isStreams := g.membership.(*streamsMembership)
	if isStreams && r.Epoch == leaveEpoch {
		return s.leave(now, r, respond, fx)
	}
	var a admission // the checked changes that the heartbeat asks for
	var err error
	if isStreams {
		a, err = s.admit(r, g.freeMemory, fx)
	} else {
		s, a, err = g.becomeStreamsGroup(r, fx)
	}
	if err != nil {
		// Even with an error, the admission says who has sent the request. A refused request still shows that a member is alive.
		if a.isFromMember() {
			s.restartSession(a.member, now)
		}
		g.endIfUnused(now, fx) // the group may have been created only for this request
		return StreamsHeartbeatResult{Err: err}, true
	}
	result, ready = s.heartbeat(now, r, &a, g.freeMemory, respond, fx)
	s.endStep(now, fx)
	return result, ready
}

// becomeStreamsGroup turns an empty classic group into a streams group, because a streams member
// joins. It changes nothing if the join is refused.
func (g *group) becomeStreamsGroup(r *StreamsHeartbeatRequest, fx *effects) (*streamsMembership, admission, error) {
	if err := g.checkConversion(Streams, r.Epoch); err != nil {
		return nil, admission{}, err
	}
	if !g.limits.Env.enabled(feature.Streams) {
		return nil, admission{}, apierror.New(kerr.UnsupportedVersion,
			"New streams groups are off until all brokers of the cluster support streams.version. Use group.protocol=classic.")
	}
	if g.status().state != Empty {
		return nil, admission{}, errClassicMembers(g.id)
	}
	s := newStreamsMembership(g.id, g.limits, firstGroupEpoch)
	free := g.freeMemory - streamsBytes // the empty membership itself takes streamsBytes of the group's memory
	a, err := s.admit(r, free, fx)
	if err != nil {
		return nil, admission{}, err
	}
	g.setJournaledMembership(s, s.journal.add, fx)
	return s, a, nil
}

// heartbeat makes the changes that admit has accepted, and moves the member towards its target assignment. The results are those of
// group.streamsHeartbeat.
func (s *streamsMembership) heartbeat(
	now time.Time, r *StreamsHeartbeatRequest, a *admission, free freeMemory, respond func(StreamsHeartbeatResult), fx *effects,
) (StreamsHeartbeatResult, bool) {
	if a.isFromMember() {
		s.adoptEpoch(a.member, r.Epoch) // the previous coordinator may have sent the member this epoch, but not stored the epoch
	}
	m, epochCause := s.update(now, r.MemberID, a)
	if a.joinsEmptyGroup() {
		s.adoptTopology(now, r.checked, a.layout, fx)
	}
	// A new epoch is needed if the member has changed, or if the group's settings or topics have. The log names only one reason.
	groupChange := s.adoptSettingsAndTopics() // "" if they need no new epoch
	if epochCause.reason == "" {
		epochCause.reason = groupChange
	}
	if epochCause.reason != "" {
		s.raiseEpoch(epochCause, fx)
		m.awaitedPosition = s.journal.end() // the response waits until the new epoch is durable
	}
	s.noteShutdown(m, r, fx)
	startedJob := s.updateTargets(now, free, fx) // runs the assignor if it is due; for a large group, in the background
	if startedJob {
		s.restartSession(m, now)
		s.advanceAfterJob(m, r, respond)
		return StreamsHeartbeatResult{}, false
	}
	result, position := s.advance(now, m, r)
	if s.journal.isDurable(position) {
		return result, true
	}
	s.journal.runWhenDurable(position, &streamsResponse{respond: respond, result: result, member: m}, fx)
	return StreamsHeartbeatResult{}, false
}

// update adds the sender of a heartbeat as a member, or changes its profile. If it did either, it
// returns the cause for a new epoch, which describes the member and the reason for the log. Otherwise that cause is empty.
func (s *streamsMembership) update(now time.Time, id string, a *admission) (m *streamsMember, epochCause cause) {
	m = a.member
	switch {
	case !a.isFromMember():
		m = &streamsMember{assignee: newAssignee[task](id), streamsProfile: a.profile}
		s.add(now, m)
		epochCause = m.cause(reasonJoined, noClientReason)
	case m.streamsProfile.equal(&a.profile):
		return m, cause{}
	default:
		s.members.unindex(m) // the set of members counts their memory, which changes with the profile
		m.streamsProfile = a.profile
		s.members.index(m)
		epochCause = m.cause(reasonProfileChanged, noClientReason)
	}
	s.journal.writeProfile(m)
	return m, epochCause
}

// adoptTopology gives the group the topology of its first member, and its layout. It also delays the first assignment, so that
// more members can join.
func (s *streamsMembership) adoptTopology(now time.Time, t *checkedTopology, l *topicLayout, fx *effects) {
	if s.topology == nil || !bytes.Equal(t.value, s.topology.value) {
		if s.topology != nil {
			fx.Do(topologyReplaced{})
		}
		s.topology = t
		s.journal.add(groupKey(keyStreamsTopology, s.groupID), t.value)
	}
	s.setLayout(l, fx)
	s.delayedUntil = now.Add(s.limits.Env.Group(s.groupID).Streams.InitialRebalanceDelay)
}

// advanceAfterJob makes a heartbeat wait for the assignor.
func (s *streamsMembership) advanceAfterJob(m *streamsMember, r *StreamsHeartbeatRequest, respond func(StreamsHeartbeatResult)) {
	response := &streamsResponse{respond: respond, member: m}
	s.awaitJob(m, response, func(now time.Time) (position journalPosition) {
		response.result, position = s.advance(now, m, r)
		return position
	})
}

// leave handles a heartbeat that leaves. Its results are those of group.streamsHeartbeat.
func (s *streamsMembership) leave(
	now time.Time, r *StreamsHeartbeatRequest, respond func(StreamsHeartbeatResult), fx *effects,
) (StreamsHeartbeatResult, bool) {
	m, err := s.findSender(r)
	if err != nil {
		return StreamsHeartbeatResult{Err: err}, true
	}
	s.noteShutdown(m, r, fx)
	s.removeAll([]*streamsMember{m}, []cause{m.cause(reasonLeft, noClientReason)}, fx)
	response := &streamsResponse{respond: respond, result: StreamsHeartbeatResult{Epoch: leaveEpoch}, member: m}
	s.journal.runWhenDurable(s.journal.end(), response, fx)
	s.endStep(now, fx)
	return StreamsHeartbeatResult{}, false
}
