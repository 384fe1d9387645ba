package group

import (
	"slices"
	"time"
)

// In a consumer group, a change of the subscriptions or their topics raises the group epoch, and an assignmentJob then computes a new
// target assignment for each member. For a large group, the job runs in the background.

// updateTargets raises the group epoch if subscribed topics have changed, and runs the assignor if
// that is due. It reports whether it has started a job in the background.
func (c *consumerMembership) updateTargets(now time.Time, free freeMemory, fx *effects) (started bool) {
	if topicsChanged := c.refreshTopicsHash(); topicsChanged {
		c.raiseEpoch(cause{reason: reasonTopicsChanged}, fx)
	}
	// Do not assign while a subscribed pattern still has to be matched against the topics, or if the group is about to become a
	// classic group.
	if !c.assignmentDue(now) || c.resolution.blocksAssignment || c.downgradeDue() {
		return false
	}
	hasMemory := c.reserve(c.partitions, assignedPartitionBytes, free, fx) // for an assignment of all partitions
	if !hasMemory {
		return false
	}
	job, work := newAssignmentJob(c)
	if inBackground := c.runAssignor(job, work, fx); inBackground {
		return true
	}
	c.setTargets(now, job) // the job was small, so runAssignor has computed it at once
	return false
}

// newAssignmentJob copies the input of the assignor. work is the size of the input: the sum of its
// members, partitions and topics.
func newAssignmentJob(c *consumerMembership) (job *assignmentJob, work int) {
	job = &assignmentJob{epoch: c.epoch, assignor: c.preferredAssignor(), members: make([]assignedMember, 0, len(c.members.byID))}
	job.snapshot, _ = c.limits.Env.topics()
	work = len(c.members.byID) + c.partitions
	indexes := make(map[*sharedSubscription]int, len(c.subscriptions.byKey))
	for _, sub := range c.subscriptions.byKey {
		indexes[sub] = len(job.subscriptions)
		job.subscriptions = append(job.subscriptions, subscribedTopics{named: sub.topicNames, matched: sub.matched()})
		work += len(sub.topicNames) + len(sub.matched())
	}
	for _, m := range c.members.byID {
		job.members = append(job.members, assignedMember{
			member:       m,
			id:           m.id,
			instanceID:   m.instanceID,
			subscription: indexes[m.subscription],
			target:       m.target,
		})
	}
	return job, work
}

// setTargets stores the result of a job.
func (c *consumerMembership) setTargets(now time.Time, job *assignmentJob) {
	for i := range job.members {
		if a := &job.members[i]; a.changed {
			c.setTarget(a.member, a.target)
		}
	}
	c.completeTargets(now, job.epoch)
}

// finish stores the result of a job that has run in the background, unless the group no longer waits for this job.
func (j *assignmentJob) finish(g *group, now time.Time, fx *effects) {
	c, ok := g.membership.(*consumerMembership)
	if !ok || !c.isRunning(j) {
		return
	}
	c.setTargets(now, j)
	c.endJob(now, fx) // continues the heartbeat that has waited for the result
	c.endStep(now, fx)
}

// preferredAssignor returns the name of the assignor that most members ask for, among those that the broker offers. In a tie, the
// one that comes first in the broker's list wins.
func (c *consumerMembership) preferredAssignor() string {
	names := c.limits.Env.Broker.Consumer.Assignors
	votes := make([]int, len(names))
	for _, m := range c.members.byID {
		if i := slices.Index(names, m.assignor); i >= 0 {
			votes[i]++
		}
	}
	return names[slices.Index(votes, slices.Max(votes))]
}
