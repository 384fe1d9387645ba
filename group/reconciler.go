package group

import (
	"math"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/coordinator"
)

// firstGroupEpoch is the epoch of a new group, as in Kafka. Its first assignment has epoch 2.
const firstGroupEpoch = 1

// reconciler is the part of a membership that consumer groups and streams groups have in common.
//
// Each member, of type M, moves towards its target with its own heartbeats. T is the type of the items.
//
// Three epochs track the progress. The group epoch grows with each change that needs new targets.
// The target epoch is the group epoch for which the targets were computed. A member's epoch is the
// latest target epoch for which the member has revoked everything that is not in its target.
//
// No two members own an item at the same time. A member gets an item only after its last owner has
// released it. The new owner learns of the item only when that release is in the log.
type reconciler[T assignable[T], M reconcilingMember[T]] struct {
	kind    Type // Consumer or Streams
	groupID string
	limits  *Limits // needed for limits.Env, which has the cluster's topics and the settings of the broker and groups

	epoch            int32  // the group epoch
	topicsHash       int64  // the hash of the group's topics at that epoch
	seenTopicChanges uint64 // the broker's count of topic changes when the group last looked for changed topics
	reservedItems    int    // the group's size includes memory for this many items, even before the assignor has assigned them
	assignedMS       int64  // when the targets were computed, in ms since 1970; 0 if never
	members          reconcilingMembers[T, M]
	job              *runningJob[M] // nil unless the assignor runs in the background

	journal  memberJournal[T, M] // queues the group's records, and writes them in order
	obsolete [][]byte            // keys of loaded records that are no longer needed, and will be deleted

	rebalancing     bool      // the start of a rebalance was logged, but not yet its end
	timeoutSearchAt time.Time // when to look for members that have timed out; zero without members
	renewAt         time.Time // when the group next commits its old offsets again, so that they do not expire; zero without members
}

// reconcilingMembership is what a group needs of a membership that has a reconciler.
type reconcilingMembership interface {
	checkFetch(memberID *string, epoch int32) error
	beginRenewal(now time.Time) bool
}

// newReconciler returns a reconciler without members. itemOwners will track which members hold each item; it is emptied first.
func newReconciler[T assignable[T], M reconcilingMember[T]](
	kind Type, groupID string, limits *Limits, epoch int32, itemOwners owners[T, M],
) reconciler[T, M] {
	itemOwners.reset()
	return reconciler[T, M]{
		kind: kind, groupID: groupID, limits: limits, epoch: epoch,
		members: reconcilingMembers[T, M]{byID: map[string]M{}, owners: itemOwners, targetEpoch: epoch},
		journal: memberJournal[T, M]{groupID: groupID, keys: reconcilerKeys[kind]},
	}
}

// membershipConfig returns the group's present timeouts and intervals, such as the session timeout.
func (r *reconciler[T, M]) membershipConfig() *groupconfig.Membership {
	settings := r.limits.Env.Group(r.groupID)
	if r.kind == Streams {
		return &settings.Streams.Membership
	}
	return &settings.Consumer
}

// addMember adds a member and starts its timers, except that of its session. It writes nothing.
func (r *reconciler[T, M]) addMember(now time.Time, m M) {
	r.members.insert(m)
	if m.common().state == mustRevoke { // the member has items to give up
		m.common().revokeDeadline = now.Add(m.revocationTimeout())
	}
	if r.renewAt.IsZero() { // the first member starts the periodic renewal of offsets
		r.renewAt = now
	}
}

// removeMember removes a member and frees its items. The caller raises the group epoch.
func (r *reconciler[T, M]) removeMember(m M) {
	r.journal.deleteMember(m.common().id)
	r.members.remove(m)
	if len(r.members.byID) == 0 {
		r.reservedItems = 0
		r.timeoutSearchAt = time.Time{}
		r.renewAt = time.Time{}
	}
}

// pollTopicChanges reports whether a topic that the group uses may have changed since the last call.
func (r *reconciler[T, M]) pollTopicChanges(usesTopic func(topic string) bool) bool {
	changes := r.limits.Env.topicChanges()
	names, complete := changes.since(r.seenTopicChanges)
	r.seenTopicChanges = changes.count
	if !complete { // the broker has forgotten the names of some changed topics, so any topic may have changed
		return true
	}
	return slices.ContainsFunc(names, usesTopic)
}

// nextEpoch increments the group epoch, which means that the group needs new targets. It logs the start of a rebalance with its cause,
// unless one is under way. The caller writes the epoch. After MaxInt32 the epoch wraps around to 1, which is safe because epochs are
// only compared for equality.
func (r *reconciler[T, M]) nextEpoch(why cause, fx *effects) {
	r.epoch = r.epoch%math.MaxInt32 + 1
	fx.Do(rebalanceStarted{epoch: groupEpoch{r.kind, r.epoch}, cause: why, silent: r.rebalancing})
	r.rebalancing = true
}

// logRemovals logs removed members, one for each cause. The caller must then call nextEpoch with causes[0]. If that starts a rebalance,
// its log line names the first member, so logRemovals skips that one.
func (r *reconciler[T, M]) logRemovals(causes []cause, fx *effects) {
	for i, why := range causes {
		isLoggedByNextEpoch := i == 0 && !r.rebalancing
		if !isLoggedByNextEpoch {
			fx.Do(memberRemoved{groupEpoch{r.kind, r.epoch}, why})
		}
	}
}

// logRebalanceEnd logs the end of the current rebalance if state is Stable or Empty.
func (r *reconciler[T, M]) logRebalanceEnd(state State, assignor func() string, fx *effects) {
	if r.rebalancing && (state == Stable || state == Empty) {
		r.rebalancing = false
		fx.Do(rebalanceCompleted{epoch: groupEpoch{r.kind, r.epoch}, members: len(r.members.byID), assignor: assignor()})
	}
}

func (r *reconciler[T, M]) state() State {
	switch {
	case len(r.members.byID) == 0:
		return Empty
	case r.epoch != r.members.targetEpoch:
		return Assigning
	case r.members.settled < len(r.members.byID): // some members have not reached their targets yet
		return Reconciling
	}
	return Stable
}

// The following methods implement a part of the interface membership.

// commitAccepted does nothing, because a commit has no effect on the members.
func (r *reconciler[T, M]) commitAccepted(time.Time, *Commit) {}

// retentionStart returns NoTime, which means that the retention time of each offset counts from its own commit. The result
// running is always true: no state of the group suspends the retention time.
func (r *reconciler[T, M]) retentionStart() (ms int64, running bool) { return NoTime, true }

// describe shows the group as Dead, because DescribeGroups is only for classic groups.
func (r *reconciler[T, M]) describe() DescribedGroup { return DescribedGroup{State: Dead} }

// status describes the group for lists and metrics. As in Kafka, the protocol type is the name of the kind.
func (r *reconciler[T, M]) status() status {
	busy := r.journal.busy() || r.job != nil
	return status{kind: r.kind, state: r.state(), protocolType: r.kind.String(), members: len(r.members.byID), busy: busy}
}

// loaded is called once the group has been read from the log, before it handles any request.
func (r *reconciler[T, M]) loaded(now time.Time, fx *effects) {
	// The previous coordinator may have given a member an epoch up to the target epoch without storing it. loadedTargetEpoch
	// makes the group accept such an epoch; see mayHaveEpoch. A member that uses the classic protocol does not need that, because
	// its epoch is always stored before the member is told.
	for _, m := range r.members.byID {
		if !m.isClassic() {
			m.common().loadedTargetEpoch = r.members.targetEpoch
		}
	}
	for _, key := range r.obsolete {
		r.journal.add(key, nil)
	}
	r.obsolete = nil
	r.journal.flush(now, fx)
}

func (r *reconciler[T, M]) written(now time.Time, w coordinator.Write, err error, fx *effects) {
	r.journal.written(now, w, err, fx)
}

func (r *reconciler[T, M]) nextDeadline() time.Time {
	return earlier(earlier(r.timeoutSearchAt, r.renewAt), r.journal.writeAt)
}

// close responds with err to all waiting requests: those that wait for a write, and the heartbeat that waits for the assignor.
func (r *reconciler[T, M]) close(err error, fx *effects) {
	r.journal.fail(err, fx)
	if r.job != nil && r.job.waiting != nil {
		respondWithError(r.job.waiting.response, err, fx)
	}
	r.job = nil
}
