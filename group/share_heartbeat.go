package group

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// This file handles the heartbeats of a share group. It does no I/O: it adds records for __consumer_offsets to s.journal, which
// sends a response once the records before it are durable.

const (
	// maxShareHold is how long the response to a new subscription may be held until the partitions
	// are initialized at the share coordinator. Without this wait, the member would get them only
	// with its next heartbeat, seconds later.
	maxShareHold = time.Second
	// shareInitializingInterval is the short heartbeat interval of a member that has no partitions
	// yet, but will soon get some.
	shareInitializingInterval = 500 * time.Millisecond
)

// ShareHeartbeat is a ShareGroupHeartbeat request.
type ShareHeartbeat struct {
	Group, MemberID      string
	Epoch                int32    // 0 joins, −1 leaves
	Rack                 *string  // nil if unchanged
	Topics               []string // nil if unchanged
	ClientID, ClientHost string
}

// ShareHeartbeatResult is the response to a ShareHeartbeat.
type ShareHeartbeatResult struct {
	Epoch         int32
	Interval      time.Duration
	HasAssignment bool // false if the member already knows its assignment
	Assignment    []ShareTopic
	Err           error
}

// shareResponse is a response that waits in the journal.
type shareResponse struct {
	respond func(ShareHeartbeatResult)
	result  ShareHeartbeatResult
	// forceAssignment puts the member's assignment into the result even if it has not changed.
	forceAssignment bool
}

func (r *shareResponse) run(*Coordinator, *groupEntry) { r.respond(r.result) }
func (r *shareResponse) fail(err error)                { r.result = ShareHeartbeatResult{Err: err} }

// heartbeat handles a valid request whose topics are sorted. If it returns an error, it has added no
// record and does not respond.
func (s *shareMembership) heartbeat(now time.Time, r *ShareHeartbeat, response *shareResponse, free freeMemory, fx *effects) error {
	m := s.members[r.MemberID]
	if err := s.checkSender(r, m); err != nil {
		return err
	}
	if m != nil {
		s.restartSession(now, m)
	}
	// If any topic of the cluster has changed since the last heartbeat, the group's partitions must be checked again.
	if count := s.env.topicChanges().count; count != s.seenTopicChanges {
		s.seenTopicChanges = count
		s.topicsStale = true
	}
	view, ready := s.env.topics()
	switch {
	case s.journal.failure != nil: // no records may be added while writes fail
		return s.journal.failure
	case !ready: // the broker has no metadata yet
		return errLoading // the client retries
	case s.states.isRunningOperatorJob(): // an operator is resetting or deleting start offsets, or deleting the group
		return errLoading
	}
	defer s.journal.flush(now, fx)
	s.noteStateLeaders(view)
	if r.Epoch == leaveEpoch {
		s.remove(m, reasonLeft, fx)
		response.result.Epoch = leaveEpoch
		s.journal.runWhenDurable(s.journal.end(), response, fx)
		return nil
	}
	return s.joinOrStay(now, view, r, response, free, fx)
}

// joinOrStay continues a checked heartbeat that is not a leave. It stores the member, and responds or holds the response back.
func (s *shareMembership) joinOrStay(
	now time.Time, view *cluster.Snapshot, r *ShareHeartbeat, response *shareResponse, free freeMemory, fx *effects,
) error {
	known := s.members[r.MemberID] // nil for a new member
	listsTopics := r.Topics != nil // always true for a join
	missedResponse := known != nil && r.Epoch != known.epoch
	response.forceAssignment = listsTopics || missedResponse
	epochReason := r.reasonForNewEpoch(known)
	m, err := s.putMember(now, r, known, free, fx)
	if err != nil {
		return err
	}
	hasNewSubscription := epochReason != ""
	m.failHeldHeartbeat(errLoading, fx) // answer an earlier heartbeat, which the client has abandoned
	if hasNewSubscription || s.needsRefresh() {
		// Begin a new epoch if necessary, and start to initialize new partitions.
		s.refresh(now, view, cause{reason: epochReason, memberID: m.id, clientHost: m.clientHost}, free, fx)
	}
	if hasNewSubscription && s.states.isInitializingNewPartitions() {
		// Hold the response back, so that it can have the new partitions. answerHeldHeartbeats sends it.
		m.heldResponse = response
		s.answerHeldAt = earlier(s.answerHeldAt, now.Add(maxShareHold))
		return nil
	}
	s.answerHeartbeat(now, view, m, response, fx)
	return nil
}

// checkSender checks the member and its epoch. m is nil if the member is unknown.
func (s *shareMembership) checkSender(r *ShareHeartbeat, m *shareMember) error {
	switch limit := int(s.env.Broker.Share.MaxSize); {
	case m == nil && r.Epoch == 0 && len(s.members) >= limit:
		return apierror.New(kerr.GroupMaxSizeReached, "The share group has %d members, which is the limit of group.share.max.size.", limit)
	case m == nil && r.Epoch != 0:
		return apierror.New(kerr.UnknownMemberID, "Member %s is not a member of group %s.", r.MemberID, r.Group)
	case r.Epoch > 0 && r.Epoch != m.epoch && r.Epoch != m.previousEpoch:
		return apierror.New(kerr.FencedMemberEpoch, "The member has sent epoch %d, but its epoch is %d. It must join again.", r.Epoch, m.epoch)
	}
	return nil
}

// reasonForNewEpoch returns "" unless the sender is new (m is nil), or changes its subscription.
func (r *ShareHeartbeat) reasonForNewEpoch(m *shareMember) string {
	switch {
	case m == nil:
		return reasonJoined
	case r.changesTopicsOf(m):
		return reasonShareTopics
	}
	return ""
}

func (r *ShareHeartbeat) changesTopicsOf(m *shareMember) bool {
	return r.Topics != nil && !slices.Equal(r.Topics, m.topics)
}

// applyTo copies the fields that the request has into m.
func (r *ShareHeartbeat) applyTo(m *shareMember) (changed bool) {
	changed = m.clientID != r.ClientID || m.clientHost != r.ClientHost
	m.clientID = r.ClientID
	m.clientHost = r.ClientHost
	if r.Rack != nil && (m.rack == nil || *m.rack != *r.Rack) {
		m.rack = r.Rack
		changed = true
	}
	if r.changesTopicsOf(m) {
		m.topics = r.Topics
		changed = true
	}
	return changed
}

// putMember applies the request to m, or adds a member if m is nil. It returns the member. After an error, nothing has changed.
func (s *shareMembership) putMember(now time.Time, r *ShareHeartbeat, m *shareMember, free freeMemory, fx *effects) (*shareMember, error) {
	next := shareMember{id: r.MemberID}
	if m != nil {
		next = *m
	}
	changed := r.applyTo(&next)
	if m != nil && !changed {
		return m, nil
	}
	value := encodeShareMember(&next)
	if limit := s.env.recordLimit(s.groupID) - len(next.id); len(value) > limit { // the member id is in the record's key
		return nil, apierror.New(kerr.InvalidRequest,
			"The member and its subscription take %d bytes, but max.message.bytes of __consumer_offsets allows only %d.", len(value), limit)
	}
	var before memorySize
	if m != nil {
		before = m.size()
	}
	if !free.admitGrowth(next.size()-before, fx) {
		return nil, errNotAvailable // there is no memory for the member; the client retries
	}
	if m == nil {
		if len(s.members) == 0 {
			// For the first member, initialize all partitions again, not only new ones. That recreates states that were lost.
			s.states.initializeAllAgain = true
		}
		m = &shareMember{}
		s.members[next.id] = m
	}
	*m = next
	s.memory += m.size() - before
	s.restartSession(now, m)
	s.journal.add(memberKey(keyShareMember, s.groupID, m.id), value)
	return m, nil
}

// answerHeartbeat gives a member its target assignment, and responds when that is durable.
func (s *shareMembership) answerHeartbeat(now time.Time, view *cluster.Snapshot, m *shareMember, response *shareResponse, fx *effects) {
	settings := s.env.Group(s.groupID).Share
	if s.assignmentDue(now, m, settings.AssignmentInterval) {
		s.assign(now, view, fx)
	}
	result := &response.result
	hasNewTarget := m.epoch != s.targetEpoch
	targetsOutdated := s.targetEpoch < s.epoch // they may then have a deleted topic, which reconcile leaves out
	assignmentChanged := false
	if hasNewTarget || targetsOutdated || response.forceAssignment {
		assignmentChanged = s.reconcile(view, m)
	}
	result.HasAssignment = assignmentChanged || response.forceAssignment
	result.Epoch = m.epoch
	result.Assignment = m.assigned
	result.Interval = settings.HeartbeatInterval
	// A member without partitions should ask again soon if some are being initialized. In a job queue, it should also do so while
	// it waits for new targets.
	expectsPartitions := s.states.isInitializingNewPartitions() || (s.isJobQueue && targetsOutdated)
	if len(m.assigned) == 0 && expectsPartitions {
		result.Interval = min(result.Interval, shareInitializingInterval)
	}
	s.journal.runWhenDurable(s.journal.end(), response, fx)
}

// answerHeldHeartbeats responds to the heartbeats that have waited for partitions.
func (s *shareMembership) answerHeldHeartbeats(now time.Time, fx *effects) {
	view, _ := s.env.topics()
	s.answerHeldAt = time.Time{}
	for _, m := range s.sortedMembers() {
		if response := m.heldResponse; response != nil {
			m.heldResponse = nil
			s.answerHeartbeat(now, view, m, response, fx)
		}
	}
}
