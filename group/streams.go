package group

import (
	"time"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/group/topology"
)

// These are the sizes of a streams group's parts in memory, in bytes, without strings. TestStreamsMemorySize compares them
// with the heap.
const (
	streamsBytes       = 1200 // a streams membership without members and topology
	streamsMemberBytes = 480
	assignedTaskBytes  = 180 // a task's entries in a target, in an assignment and in heldTasks
	subtopologyBytes   = 200
	topologyTopicBytes = 300
	topologyByteFactor = 10 // the most bytes of memory that one byte of a topology's record can take
)

// streamsMembership is the membership of a streams group (KIP-1071). Its members run one topology, and are assigned
// its tasks.
type streamsMembership struct {
	reconciler[task, *streamsMember] // has the fields members, journal, epoch, topicsHash, limits and groupID

	held     *heldTasks       // for each task, the members that have it or have yet to give it up
	topology *checkedTopology // nil only before the first join
	layout   *topicLayout     // the tasks and internal topics; nil without members, and after a load until the first heartbeat

	// A change of these two fields begins a new group epoch. So does a change of reconciler.topicsHash, the hash of the topics.
	tasksCanRun bool // the layout was ready when the epoch began; if not, a group with members has the state NotReady
	standbys    int  // the number of standby tasks for each stateful task

	delayedUntil time.Time // the end of the initial delay, in which a group that was empty waits for more members before it assigns
	shutdown     shutdown  // a member's request that the whole application stop
	// endpoints says which instance serves which partitions, for interactive queries. After a load, it is nil until the
	// targets are up to date.
	endpoints *endpointTable
}

func newStreamsMembership(groupID string, limits *Limits, epoch int32) *streamsMembership {
	held := &heldTasks{}
	return &streamsMembership{reconciler: newReconciler(Streams, groupID, limits, epoch, held), held: held, endpoints: noEndpoints}
}

// add adds a member that joins or is loaded, and starts its timers. It writes nothing. A loaded member comes with tasks. If the log is
// damaged, other members may already have some of its active tasks. The added member then loses those.
func (s *streamsMembership) add(now time.Time, m *streamsMember) {
	mayKeep := func(t task) bool { return t.role == standby || !s.held.isActive(t.taskID) }
	m.assigned = m.assigned.filter(mayKeep)
	m.revoking = m.revoking.filter(mayKeep).without(m.assigned) // a task cannot be both assigned and being revoked
	s.addMember(now, m)
	s.shutdown.memberAdded(m)
	s.restartSession(m, now)
}

// removeAll removes members in one step, which raises the group epoch once. causes has the reason for each member. The first
// one is also logged as the reason for the rebalance.
func (s *streamsMembership) removeAll(list []*streamsMember, causes []cause, fx *effects) {
	if len(list) == 0 {
		return
	}
	for _, m := range list {
		s.removeMember(m)
		s.shutdown.memberRemoved(m)
	}
	if len(s.members.byID) == 0 {
		s.layout = nil
		s.endpoints = noEndpoints
	}
	s.logRemovals(causes, fx)
	s.raiseEpoch(causes[0], fx)
}

func (s *streamsMembership) restartSession(m *streamsMember, now time.Time) {
	s.extendSession(m, now.Add(s.membershipConfig().SessionTimeout))
}

func (s *streamsMembership) wantedStandbys() int {
	return int(s.limits.Env.Group(s.groupID).Streams.StandbyReplicas)
}

// layOut computes the tasks and internal topics of a topology from the cluster's present topics. The layout has a problem
// if, for example, a topic is missing.
func (s *streamsMembership) layOut(t *checkedTopology) *topicLayout {
	return t.layOut(s.limits.Env.Cluster(), s.limits.Env.recordLimit(s.groupID))
}

// updateLayout brings the layout of a group with members up to date. It changes nothing that is stored.
func (s *streamsMembership) updateLayout(fx *effects) {
	if s.pollTopicChanges(s.topology.usesTopic) || s.layout == nil {
		s.setLayout(s.layOut(s.topology), fx)
	}
}

// setLayout replaces the layout, and logs the problem of the new layout if that problem is new.
func (s *streamsMembership) setLayout(l *topicLayout, fx *effects) {
	if l.Problem != nil && !s.repeatsProblem(l) {
		fx.Do(streamsNotReady{*l.Problem})
	}
	s.layout = l
}

// repeatsProblem reports whether the new layout l has the same problem as the present layout. While internal topics are being
// created, the list of missing ones keeps changing. All these lists count as one problem.
func (s *streamsMembership) repeatsProblem(l *topicLayout) bool {
	var before topology.Status // zero if the present layout has no problem
	if s.layout != nil && s.layout.Problem != nil {
		before = *s.layout.Problem
	}
	stillCreating := before.Code == topology.MissingInternalTopics && len(l.Missing) > 0
	return *l.Problem == before || stillCreating
}

// adoptSettingsAndTopics updates standbys, topicsHash and tasksCanRun from the current settings and layout. If
// one of them has changed, it returns the reason for a new epoch, and otherwise "".
func (s *streamsMembership) adoptSettingsAndTopics() (reason string) {
	if standbys := s.wantedStandbys(); standbys != s.standbys {
		s.standbys = standbys
		reason = reasonStandbysChanged
	}
	if s.layout.hash != s.topicsHash || s.layout.ready() != s.tasksCanRun {
		s.topicsHash = s.layout.hash
		s.tasksCanRun = s.layout.ready()
		reason = reasonTopologyTopicsChanged
	}
	return reason
}

// raiseEpoch increments and stores the group epoch, which means that the group needs new targets.
func (s *streamsMembership) raiseEpoch(why cause, fx *effects) {
	s.nextEpoch(why, fx)
	// Kafka's record has no field for s.tasksCanRun. Its field validatedTopologyEpoch serves that purpose.
	value := streamsGroupValue{epoch: s.epoch, topicsHash: s.topicsHash, standbys: s.standbys}
	if s.tasksCanRun {
		value.validatedTopologyEpoch = s.topology.Epoch
	} else {
		value.validatedTopologyEpoch = notValidated
	}
	s.journal.writeGroup(value.encode())
}

// endStep logs the end of a rebalance and flushes the journal. Every step that may have changed
// something must call it last.
func (s *streamsMembership) endStep(now time.Time, fx *effects) {
	assignor := func() string { return groupconfig.Sticky }
	s.logRebalanceEnd(s.status().state, assignor, fx)
	s.journal.flush(now, fx)
}

// The following methods belong to the interface membership, through which a group uses its members.

func (s *streamsMembership) status() status {
	st := s.reconciler.status()
	if st.members > 0 && !s.tasksCanRun {
		st.state = NotReady
	}
	return st
}

// checkCommit returns an error if the sender of a commit is not allowed to commit. A member's epoch can change while its commit
// is under way. So an older epoch (c.Generation) is accepted if the member has owned each committed partition ever since that
// epoch. A member owns a partition if one of its active tasks reads it.
func (s *streamsMembership) checkCommit(c *Commit) error {
	hasOwnedSinceEpoch := func(m *streamsMember, o *CommitOffset) bool {
		for _, subtopologyIndex := range s.topology.readers[o.Topic] {
			id := taskID{s.topology.Subtopologies[subtopologyIndex].ID, o.Partition}
			if m.hasHadSince(task{id, active}, c.Generation) {
				return true
			}
		}
		return false
	}
	return s.checkCommitter(c, hasOwnedSinceEpoch)
}

func (s *streamsMembership) subscribed(topic string) bool {
	return len(s.members.byID) > 0 && len(s.topology.readers[topic]) > 0
}

func (s *streamsMembership) size() memorySize {
	n := streamsBytes + s.members.memory + s.itemsSize(assignedTaskBytes) + s.journal.memory
	if s.topology != nil {
		n += s.topology.memory
	}
	if s.endpoints != nil {
		n += memorySize(cap(s.endpoints.encoded))
	}
	return n
}

// tick removes the members that have timed out. Its call of endStep also repeats a failed write of the journal.
func (s *streamsMembership) tick(now time.Time, fx *effects) {
	late, causes := s.lateMembers(now)
	s.removeAll(late, causes, fx)
	s.endStep(now, fx)
}
