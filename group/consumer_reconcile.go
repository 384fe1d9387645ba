package group

import (
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// reconcileInput is what reconcile needs to know of a member's request.
type reconcileInput struct {
	report       memberReport[partitionID] // the epoch and the partitions that the client says it has
	resubscribed bool                      // the request has changed the subscription
}

// reconcile moves a member one step towards its target. It reports whether its assigned partitions have changed.
func (c *consumerMembership) reconcile(now time.Time, m *consumerMember, input *reconcileInput) bool {
	report := &input.report
	var next memberProgress[partitionID]
	switch {
	case !input.resubscribed && c.staysUnchanged(m, report):
		return false
	case input.resubscribed && m.stillRevoking(report):
		// The member cannot advance yet, but its subscription has changed. The partitions of the topics that it has dropped join
		// those that it must revoke.
		next = m.memberProgress
		next.assigned = c.subscribedPart(m, m.assigned)
		next.revoking = m.revoking.with(m.assigned.without(next.assigned))
	default:
		next = c.members.nextProgress(m, c.subscribedPart(m, m.target), report)
	}
	return c.moveTo(now, m, next, report)
}

// subscribedPart returns the partitions in a whose topics exist and are subscribed to by the
// member. Until the assignor runs again, a target may still have partitions of other topics.
func (c *consumerMembership) subscribedPart(m *consumerMember, a assignment) assignment {
	if c.resolution.blocksAssignment { // it is not known yet which topics the members' patterns match, so drop nothing
		return a
	}
	snapshot, _ := c.limits.Env.topics()
	// The partitions are sorted by topic, so each topic is looked up once.
	var lastTopic protocol.TopicID
	isSubscribed := false
	return a.filter(func(id partitionID) bool {
		if id.topic != lastTopic {
			topic, exists := snapshot.TopicByID(id.topic)
			lastTopic = id.topic
			isSubscribed = exists && m.subscription.includes(topic.Name)
		}
		return isSubscribed
	})
}
