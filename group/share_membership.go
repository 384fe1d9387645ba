package group

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/coordinator"
)

// shareProtocolType is the protocol type of share groups in ListGroups.
const shareProtocolType = "share"

// What share groups take in memory, in bytes, without strings. TestShareMemorySize compares the
// numbers with the heap.
const (
	shareBytes       = 800
	shareMemberBytes = 300
	shareNameBytes   = 24  // a topic in a subscription
	shareTopicBytes  = 56  // a topic in an assignment
	shareLeftBytes   = 64  // a member that has left, with its id
	shareStateBytes  = 120 // a topic in shareStates, not counting shareStates.recordBytes
)

// shareMembership has the members and assignments of a share group (KIP-932). The coordinator computes a target assignment for
// each member. Members can share a partition, so nothing is revoked: each member gets its target with its next heartbeat.
type shareMembership struct {
	groupID string
	env     *Environment
	journal journal // queues the group's records, and writes them in order

	shareEpochs
	members       map[string]*shareMember
	memory        memorySize // of the members
	recentLeavers leftMembers
	nextExpiry    time.Time // no session ends before this time; zero without members
	assignedAt    time.Time // when the targets were computed; zero if the next assignment need not wait for the interval

	// A job queue has an assignor of its own.
	isJobQueue             bool // the group was a job queue when shareEpochs.hash was computed
	queueHasPartialTargets bool // the job queue is so large that its members do not get all partitions

	// A partition can be assigned only after its state is initialized. Heartbeats start the initialization, and their responses may
	// be held back for a while to wait for it. A group without members has no heartbeats, so it calls initializeIfNoMembers after
	// each event that may leave partitions to initialize. An operator can delete states. If that fails or is interrupted,
	// resumeStateDeletion continues it.
	states       shareStates
	answerHeldAt time.Time // when the held heartbeats get their responses; zero if there are none

	// topicsStale says that shareEpochs.hash may be out of date, and that partitions may have to be initialized.
	topicsStale      bool
	seenTopicChanges uint64 // the broker's count of topic changes at the last heartbeat
}

// shareEpochs are the epochs of a share group.
type shareEpochs struct {
	epoch       int32 // grows when the targets become out of date
	hash        int64 // of the assignable partitions, and of whether the group is a job queue; a change begins a new epoch
	targetEpoch int32 // the epoch for which the targets were computed
}

// firstShareEpochs are those of a new group, as in Kafka 4.3.
var firstShareEpochs = shareEpochs{epoch: 1, targetEpoch: 1}

type shareMember struct {
	id                   string
	rack                 *string
	clientID, clientHost string
	topics               []string // its subscription; sorted and immutable

	epoch, previousEpoch int32
	target, assigned     []ShareTopic

	expires      time.Time      // when its session ends
	heldResponse *shareResponse // a heartbeat that waits until partitions are initialized
}

func (m *shareMember) size() memorySize {
	n := shareMemberBytes + len(m.id) + len(m.clientID) + len(m.clientHost)
	if m.rack != nil {
		n += len(*m.rack)
	}
	for _, name := range m.topics {
		n += shareNameBytes + len(name)
	}
	for _, topics := range [][]ShareTopic{m.target, m.assigned} {
		for _, t := range topics {
			n += shareTopicBytes + 4*len(t.Partitions) // a partition is an int32
		}
	}
	return memorySize(n)
}

func newShareMembership(groupID string, env *Environment) *shareMembership {
	return &shareMembership{
		groupID:     groupID,
		env:         env,
		shareEpochs: firstShareEpochs,
		members:     map[string]*shareMember{},
		topicsStale: true,
		states:      shareStates{listedTopics: sharePartitions{}},
	}
}

func (s *shareMembership) sortedMembers() []*shareMember {
	return slices.SortedFunc(maps.Values(s.members), func(a, b *shareMember) int { return strings.Compare(a.id, b.id) })
}

// change calls f, which changes the member m, and adjusts s.memory to the member's new size.
func (s *shareMembership) change(m *shareMember, f func()) {
	s.memory -= m.size()
	f()
	s.memory += m.size()
}

func (s *shareMembership) restartSession(now time.Time, m *shareMember) {
	m.expires = now.Add(s.env.Group(s.groupID).Share.SessionTimeout)
	s.nextExpiry = earlier(s.nextExpiry, m.expires)
}

// remove removes a member, deletes its three records, and begins a new epoch.
func (s *shareMembership) remove(m *shareMember, reason string, fx *effects) {
	m.failHeldHeartbeat(errUnknownMember, fx)
	delete(s.members, m.id)
	// Update the list of the members that have left. It still has the id if this member has left once before, and joined again.
	s.recentLeavers.remove(m.id)
	if reason == reasonLeft && s.env.Group(s.groupID).Queue.SessionLock { // see leftMembers
		s.recentLeavers.add(m.id, int(s.env.Broker.Share.MaxSize))
	}
	s.memory -= m.size()
	for _, version := range []int16{keyShareCurrent, keyShareTarget, keyShareMember} {
		s.journal.add(memberKey(version, s.groupID, m.id), nil)
	}
	s.topicsStale = true
	if len(s.members) == 0 { // nothing is left to assign or to expire; this comes before raiseEpoch, which writes the hash
		s.hash = 0
		s.assignedAt = time.Time{}
		s.nextExpiry = time.Time{}
	}
	s.raiseEpoch(cause{reason: reason, memberID: m.id, clientHost: m.clientHost}, fx)
	if len(s.members) == 0 {
		fx.Do(rebalanceCompleted{epoch: groupEpoch{Share, s.epoch}}) // logs the end of the rebalance at once: nobody is left to assign to
	}
}

// leftMembers has the ids of the members that most recently left the group of their own accord. It is not stored in the log.
//
// The list is only kept for a group with "session locks", in which a member keeps its records for as long as its session lasts. A
// member whose session times out loses these locks. But a member that leaves may still be working on its records: a client leaves when
// its work exceeds max.poll.interval.ms. Such a member keeps its locks. The leaders of the group's partitions ask for the list to tell
// these two cases apart.
type leftMembers []string

// add appends a member, and drops the oldest ones beyond limit.
func (l *leftMembers) add(member string, limit int) {
	*l = append(*l, member)
	excess := max(len(*l)-limit, 0)
	*l = slices.Delete(*l, 0, excess)
}

func (l *leftMembers) remove(member string) {
	*l = slices.DeleteFunc(*l, func(id string) bool { return id == member })
}

// failHeldHeartbeat answers the member's held heartbeat with an error, if there is one.
func (m *shareMember) failHeldHeartbeat(err error, fx *effects) {
	if r := m.heldResponse; r != nil {
		m.heldResponse = nil
		respondWithError(r, err, fx)
	}
}

// expire removes the members whose sessions have ended.
func (s *shareMembership) expire(now time.Time, fx *effects) {
	s.nextExpiry = time.Time{}
	for _, m := range s.sortedMembers() {
		if m.expires.After(now) {
			s.nextExpiry = earlier(s.nextExpiry, m.expires)
		} else {
			s.remove(m, reasonSessionTimeout, fx)
		}
	}
}

// applyTopicChange is the step after a topic of the group was created, expanded or deleted. It deals with the states of the topic's
// partitions, and leaves the assignments to the next heartbeat.
func (s *shareMembership) applyTopicChange(now time.Time, change *coordinator.MetadataChange, fx *effects) {
	s.states.revision++                                      // makes the coordinator update its index of the groups by topic
	if len(change.Deleted) > 0 && s.journal.failure == nil { // no records may be added while writes fail
		s.forgetDeletedTopics()
		s.journal.flush(now, fx)
	}
	if len(change.Created) > 0 { // Created also has the topics with new partitions
		s.initializeIfNoMembers(now, fx)
	}
}

// The following methods implement the interface membership. A share group has no committed offsets.
// OffsetCommit gets GROUP_ID_NOT_FOUND, and DescribeGroups shows the group as Dead.

func (s *shareMembership) checkCommit(*Commit) error         { return kerr.GroupIDNotFound }
func (s *shareMembership) commitAccepted(time.Time, *Commit) {}
func (s *shareMembership) subscribed(string) bool            { return false }
func (s *shareMembership) describe() DescribedGroup          { return DescribedGroup{State: Dead} }

// retentionStart has no effect, because there are no offsets to expire.
func (s *shareMembership) retentionStart() (ms int64, running bool) { return NoTime, true }

func (s *shareMembership) status() status {
	busy := s.journal.busy() || s.states.job != nil // a request to the share coordinator is under way
	st := status{kind: Share, state: Empty, protocolType: shareProtocolType, members: len(s.members), busy: busy}
	if st.members > 0 {
		st.state = Stable
	}
	return st
}

func (s *shareMembership) size() memorySize {
	return shareBytes + s.memory + memorySize(shareLeftBytes*len(s.recentLeavers)) + s.states.memory + s.journal.memory
}

// recordKeys returns the keys of all records of the group, in the order in which Kafka 4 expects their tombstones. Some kinds of
// records exist once for the group, and the others once for each member.
func (s *shareMembership) recordKeys() (keys [][]byte) {
	members := s.sortedMembers()
	for _, version := range []int16{keyShareCurrent, keyShareTarget, keyShareTargetEpoch, keyShareMember, keySharePartitions, keyShareGroup} {
		if !keyHasMember(version) {
			keys = append(keys, groupKey(version, s.groupID))
			continue
		}
		for _, m := range members {
			keys = append(keys, memberKey(version, s.groupID, m.id))
		}
	}
	return keys
}

// loaded is the first step after the group was read from the log. It restarts the sessions, and continues the previous
// coordinator's work on the states.
func (s *shareMembership) loaded(now time.Time, fx *effects) {
	for _, m := range s.members {
		s.restartSession(now, m)
	}
	s.states.initializeAllAgain = true // the next initialization covers all subscribed partitions, in case their states were lost
	s.resumeStateDeletion(now, fx)
	s.initializeIfNoMembers(now, fx)
}

func (s *shareMembership) written(now time.Time, w coordinator.Write, err error, fx *effects) {
	s.journal.written(now, w, err, fx)
}

func (s *shareMembership) tick(now time.Time, fx *effects) {
	if deadlinePassed(s.nextExpiry, now) {
		s.expire(now, fx)
		s.initializeIfNoMembers(now, fx) // the last member may have just expired
	}
	if deadlinePassed(s.answerHeldAt, now) {
		s.answerHeldHeartbeats(now, fx)
	}
	if deadlinePassed(s.states.retryAt, now) { // the pause after a failed change of states is over
		s.states.retryAt = time.Time{}
		s.topicsStale = true
		s.resumeStateDeletion(now, fx)
		s.initializeIfNoMembers(now, fx)
	}
	s.journal.flush(now, fx)
}

func (s *shareMembership) nextDeadline() time.Time {
	return earlier(earlier(s.nextExpiry, s.answerHeldAt), earlier(s.states.retryAt, s.journal.writeAt))
}

func (s *shareMembership) close(err error, fx *effects) {
	for _, m := range s.members {
		m.failHeldHeartbeat(err, fx)
	}
	s.journal.fail(err, fx)
}
