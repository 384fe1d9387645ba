package group

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// memberReport is what a request says about a member's progress.
type memberReport struct {
	epoch        int32             // that the client knows
	owned        []TopicPartitions // nil if the client does not say
	connection   uint64            // of the request
	resubscribed bool              // the request has changed the subscription
}

// mayOwn reports whether the client may still use one of the partitions.
func (r *memberReport) mayOwn(partitions assignment) bool {
	return len(partitions) > 0 && (r.owned == nil || partitions.containsAny(r.owned))
}

// reconcile moves a member towards its target. It reports whether its assigned partitions have changed.
func (c *consumerMembership) reconcile(now time.Time, m *consumerMember, report *memberReport) bool {
	stillRevoking := m.state == unrevoked && report.mayOwn(m.revoking)
	var next memberProgress
	switch {
	case !report.resubscribed && (stillRevoking || c.members.waits(m)):
		return false
	case stillRevoking:
		next = m.memberProgress
		next.assigned = c.subscribedPart(m, m.assigned)
		next.revoking = m.revoking.with(m.assigned.without(next.assigned))
	default:
		next = c.members.nextProgress(m, c.subscribedPart(m, m.target), report)
	}
	changed := !slices.Equal(next.assigned, m.assigned)
	if !changed && next.epoch == m.epoch && next.state == m.state && slices.Equal(next.revoking, m.revoking) {
		return false
	}
	next.previousEpoch = m.epoch
	if report.epoch > 0 {
		next.previousEpoch = report.epoch // so a client may lose several responses in a row
	}
	onlyEpoch := !changed && m.resting() && next.state == reconciled
	if c.members.setProgress(m, next); onlyEpoch {
		c.journal.writeEpoch(now, m)
	} else {
		c.journal.writeProgress(m)
	}
	if next.state != unrevoked {
		m.revokeDeadline = time.Time{}
	} else if !stillRevoking {
		m.startRevocation(now)
	}
	return changed
}

// resting reports whether a member with the consumer protocol has joined, and has nothing to give up or get
// at its epoch.
func (m *consumerMember) resting() bool {
	return m.classic == nil && m.epoch > joinEpoch && m.state == reconciled
}

// mayHave reports whether the previous coordinator may have given the member this later epoch, without
// storing it. It does that only with the epoch of durable targets, and with unchanged partitions.
func (m *consumerMember) mayHave(epoch int32) bool {
	return m.resting() && m.epoch < epoch && epoch <= m.loadedTargetEpoch
}

// adoptEpoch stores an epoch for which mayHave is true.
func (c *consumerMembership) adoptEpoch(m *consumerMember, epoch int32) {
	next := m.memberProgress
	next.previousEpoch, next.epoch = m.epoch, epoch
	c.members.setProgress(m, next)
	c.journal.writeProgress(m)
}

// waits reports whether a member has nothing to give up, and can get nothing now.
func (s *consumerMembers) waits(m *consumerMember) bool {
	if m.state == unrevoked || m.epoch != s.targetEpoch {
		return false
	}
	return m.state == reconciled || len(m.assigned) < len(m.target) &&
		!slices.ContainsFunc(m.target, func(p memberPartition) bool { return s.free(p.partitionID) })
}

// nextProgress returns what a member gets that has given up all that it was told to. It first gives up
// what is not in its target. Only then does it get the target's epoch, and the partitions that are free.
func (s *consumerMembers) nextProgress(m *consumerMember, target assignment, report *memberReport) memberProgress {
	keep := m.assigned.filter(target.has)
	if revoke := m.assigned.without(keep); report.mayOwn(revoke) {
		return memberProgress{epoch: m.epoch, state: unrevoked, assigned: keep, revoking: revoke}
	}
	missing := target.without(keep)
	free := missing.filter(func(id partitionID) bool { return s.free(id) || m.revoking.has(id) })
	next := memberProgress{epoch: s.targetEpoch, assigned: keep.with(free.since(s.targetEpoch))}
	if len(free) < len(missing) {
		next.state = unreleased
	}
	return next
}

// subscribedPart returns the partitions of topics that exist and that the member subscribes to. A target
// may have others until the assignor runs again.
func (c *consumerMembership) subscribedPart(m *consumerMember, a assignment) assignment {
	if c.resolution.awaited {
		return a
	}
	snapshot, _ := c.limits.Env.topics()
	var last protocol.TopicID
	subscribed := false
	return a.filter(func(id partitionID) bool {
		if id.topic != last {
			topic, exists := snapshot.TopicByID(id.topic)
			last, subscribed = id.topic, exists && m.subscription.includes(topic.Name)
		}
		return subscribed
	})
}
