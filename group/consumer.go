package group

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/coordinator"
)

const (
	// firstGroupEpoch is the epoch of a new consumer group, as in Kafka. Its first assignment has epoch 2.
	firstGroupEpoch = 1
	// maxBacklog is how many bytes of records may wait for the log before members are refused.
	maxBacklog = 16 << 20
	// restPerMember spaces the searches for late members. Otherwise a huge group whose members time out one
	// after the other would search all the time.
	restPerMember = 10 * time.Microsecond
)

// consumerMembership is the membership of the consumer protocol (KIP-848). The coordinator computes a
// target for each member, and each member moves towards its target with its own heartbeats.
//
// Three epochs say how far that has come. The group epoch grows with each change that needs new
// targets. The target epoch is the group epoch for which the targets were computed. A member's epoch is
// the target epoch up to which it has given up all that it had to.
//
// No two members have a partition at the same time: a member gets only partitions that are free, and
// learns of them only when the log has the release by their last owner.
type consumerMembership struct {
	groupID string
	limits  *Limits

	epoch         int32
	topicsHash    int64  // of the subscribed topics at that epoch
	topicChanges  uint64 // the count of the last topicChanges that it has read
	partitions    int    // of the subscribed topics
	reserved      int    // partitions for which memory is counted
	assignedMS    int64  // when the targets were computed, in ms since 1970; 0 if never
	members       consumerMembers
	subscriptions subscriptions
	resolution    patternResolution
	job           *assignmentJob // nil unless the assignor runs in the background

	journal  consumerJournal
	obsolete [][]byte // keys of loaded records that nothing needs

	rebalancing bool      // the broker's log has the start of a rebalance, but not its end
	nextTimeout time.Time // when tick looks for late members; zero without members
	renewAt     time.Time // when the offsets are renewed next; zero without members
}

func newConsumerMembership(groupID string, limits *Limits, epoch int32) *consumerMembership {
	return &consumerMembership{
		groupID: groupID, limits: limits, epoch: epoch,
		members: newConsumerMembers(epoch), subscriptions: newSubscriptions(), journal: consumerJournal{groupID: groupID},
	}
}

// add adds a member and starts its timers. It writes nothing.
func (c *consumerMembership) add(now time.Time, m *consumerMember) {
	m.subscription = c.subscriptions.add(&m.memberProfile)
	c.members.insert(m)
	if m.state == unrevoked {
		m.startRevocation(now)
	}
	c.restartSession(m, now)
	if c.renewAt.IsZero() {
		c.renewAt = now
	}
}

// remove removes a member and frees its partitions. The caller raises the group epoch.
func (c *consumerMembership) remove(m *consumerMember) {
	c.journal.deleteMember(m.id)
	c.members.remove(m)
	c.unsubscribe(m.subscription)
	if len(c.members.byID) == 0 {
		c.reserved, c.nextTimeout, c.renewAt = 0, time.Time{}, time.Time{}
	}
}

func (c *consumerMembership) unsubscribe(sub *sharedSubscription) {
	if unused := c.subscriptions.remove(sub); unused != "" {
		c.journal.deletePattern(unused)
	}
	if c.subscriptions.unresolved == 0 {
		c.resolution.awaited = false
	}
}

// removeAll removes members in one step, which raises the group epoch once.
func (c *consumerMembership) removeAll(list []*consumerMember, causes []cause, fx *effects) {
	for i, m := range list {
		c.remove(m)
		if c.rebalancing || i > 0 {
			fx.Do(memberRemoved{groupEpoch{Consumer, c.epoch}, causes[i]})
		}
	}
	if len(list) > 0 {
		c.raiseEpoch(causes[0], fx)
	}
}

// restartSession sets the end of a member's session anew, and has tick called for its next deadline.
func (c *consumerMembership) restartSession(m *consumerMember, now time.Time) {
	if m.classic != nil {
		m.sessionDeadline = now.Add(time.Duration(m.classic.sessionTimeoutMS) * time.Millisecond)
	} else {
		m.sessionDeadline = now.Add(c.limits.Env.Group(c.groupID).Consumer.SessionTimeout)
	}
	at, _ := m.nextTimeout()
	c.nextTimeout = earlier(c.nextTimeout, at)
}

// earlier returns the earlier of two deadlines. Zero means never.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// measureTopics brings the hash of the subscribed topics up to date, and reports whether it has changed.
func (c *consumerMembership) measureTopics() (changed bool) {
	c.noteTopicChanges()
	if !c.subscriptions.changed || c.resolution.awaited {
		return false
	}
	snapshot, ready := c.limits.Env.topics()
	if !ready {
		return false
	}
	before := c.topicsHash
	c.topicsHash, c.partitions = c.subscriptions.measure(snapshot)
	c.subscriptions.changed = false
	return c.topicsHash != before
}

// raiseEpoch notes that the group needs new targets. Epochs are only compared for equality, so the last
// one can be followed by the first.
func (c *consumerMembership) raiseEpoch(why cause, fx *effects) {
	c.measureTopics()
	c.epoch = c.epoch%math.MaxInt32 + 1
	c.journal.writeGroup(c.epoch, c.topicsHash)
	fx.Do(rebalanceStarted{epoch: groupEpoch{Consumer, c.epoch}, cause: why, silent: c.rebalancing})
	c.rebalancing = true
}

// endStep ends each step that may have changed something.
func (c *consumerMembership) endStep(now time.Time, fx *effects) {
	if state := c.state(); c.rebalancing && (state == Stable || state == Empty) {
		c.rebalancing = false
		assignor := c.members.preferredAssignor(c.limits.Env.Broker.Consumer.Assignors)
		fx.Do(rebalanceCompleted{epoch: groupEpoch{Consumer, c.epoch}, members: len(c.members.byID), assignor: assignor})
	}
	c.journal.flush(now, fx)
}

// unavailable returns why the group cannot take the request of a member now.
func (c *consumerMembership) unavailable() error {
	if c.journal.failure != nil {
		return c.journal.failure
	}
	if _, ready := c.limits.Env.topics(); !ready || c.journal.memory > maxBacklog {
		return errLoading
	}
	return nil
}

// ownRoom is by how much members and patterns may make the group grow. One group may take half the memory
// of all groups, so that a client that joins again and again with new ids leaves room for the others.
func (c *consumerMembership) ownRoom() memorySize {
	return cmp.Or(c.limits.Env.memory/2, math.MaxInt32) - c.size()
}

func (c *consumerMembership) state() State {
	switch {
	case len(c.members.byID) == 0:
		return Empty
	case c.epoch != c.members.targetEpoch:
		return Assigning
	case c.members.settled < len(c.members.byID):
		return Reconciling
	}
	return Stable
}

// noteTopicChanges finds out whether a subscribed topic has changed since the last call.
func (c *consumerMembership) noteTopicChanges() {
	s, changes := &c.subscriptions, c.limits.Env.topicChanges()
	names, complete := changes.since(c.topicChanges)
	c.topicChanges = changes.count
	s.changed = s.changed || !complete || slices.ContainsFunc(names, func(topic string) bool { return s.topics[topic] > 0 })
}

// The following methods make it a membership, with checkCommit and recordKeys.

func (c *consumerMembership) commitAccepted(time.Time, *Commit) {}
func (c *consumerMembership) retentionStart() (int64, bool)     { return NoTime, true }
func (c *consumerMembership) describe() DescribedGroup          { return DescribedGroup{State: Dead} }

func (c *consumerMembership) subscribed(topic string) bool {
	return c.subscriptions.topics[topic] > 0 || c.subscriptions.unresolved > 0
}

func (c *consumerMembership) status() status {
	return status{kind: Consumer, state: c.state(), protocolType: consumerProtocolType, members: len(c.members.byID), busy: c.journal.busy() || c.job != nil}
}

func (c *consumerMembership) size() memorySize {
	partitions := memorySize(max(c.reserved, len(c.members.held))) * assignedPartitionBytes
	return consumerBytes + c.members.memory + c.subscriptions.memory + partitions + c.journal.memory
}

func (c *consumerMembership) loaded(now time.Time, fx *effects) {
	for _, m := range c.members.byID {
		m.loadedTargetEpoch = c.members.targetEpoch
	}
	for _, key := range c.obsolete {
		c.journal.add(key, nil)
	}
	c.obsolete = nil
	c.journal.flush(now, fx)
}

func (c *consumerMembership) written(now time.Time, w coordinator.Write, err error, fx *effects) {
	c.journal.written(now, w, err, fx)
}

// tick removes the members whose time is up, and repeats a failed write.
func (c *consumerMembership) tick(now time.Time, fx *effects) {
	if isDue(c.nextTimeout, now) {
		var late []*consumerMember
		var causes []cause
		c.nextTimeout = time.Time{}
		for _, m := range c.members.byID {
			if at, _ := m.nextTimeout(); isDue(at, now) {
				late = append(late, m)
			} else {
				c.nextTimeout = earlier(c.nextTimeout, at)
			}
		}
		if rested := now.Add(time.Duration(len(c.members.byID)) * restPerMember); isDue(c.nextTimeout, rested) {
			c.nextTimeout = rested
		}
		slices.SortFunc(late, byMemberID)
		for _, m := range late {
			_, reason := m.nextTimeout()
			causes = append(causes, m.cause(reason, ""))
		}
		c.removeAll(late, causes, fx)
	}
	c.endStep(now, fx)
}

func (c *consumerMembership) nextDeadline() time.Time {
	return earlier(earlier(c.nextTimeout, c.renewAt), c.journal.retryAt)
}

func (c *consumerMembership) close(err error, fx *effects) {
	c.journal.fail(err, fx)
	if c.job != nil && c.job.waiting != nil {
		c.job.waiting.fail(err)
		fx.Do(c.job.waiting)
	}
	c.job = nil
}
