package groups

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
)

// consumerProtocol sends the heartbeats of Java's consumer with the protocol of Kafka 4. All members subscribe to the same topics.
type consumerProtocol struct{ setup.ManyPartitions }

func newConsumerGroup(addr, name string, topics setup.ManyPartitions) *assignedGroup {
	return newAssignedGroup(addr, name, consumerProtocol{topics}, formingHeartbeat)
}

func (p consumerProtocol) size() (active, standby int) { return p.Count(), 0 }

func (p consumerProtocol) heartbeat(m *assignee, epoch int32, report *assignment) (heartbeatReply, error) {
	request := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	request.Group, request.MemberID, request.MemberEpoch = m.group.name, m.id, epoch
	if epoch == joinEpoch {
		request.RebalanceTimeoutMillis, request.SubscribedTopicNames = int32(timeout.Rebalance.Milliseconds()), p.Topics
		report = &assignment{}
	}
	if report != nil {
		request.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		for id, partitions := range report.active {
			request.Topics = append(request.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: [16]byte([]byte(id)), Partitions: partitions})
		}
	}
	response, err := m.Ask(request)
	if err != nil {
		return heartbeatReply{}, err
	}
	r := response.(*kmsg.ConsumerGroupHeartbeatResponse)
	reply := heartbeatReply{epoch: r.MemberEpoch}
	if r.Assignment != nil {
		reply.assignment = &assignment{active: units{}}
		for _, t := range r.Assignment.Topics {
			reply.assignment.active.add(string(t.TopicID[:]), t.Partitions)
		}
	}
	return reply, kerr.ErrorForCode(r.ErrorCode)
}

func (consumerProtocol) describe(m *assignee) (state string, members int, err error) {
	request := kmsg.NewPtrConsumerGroupDescribeRequest()
	request.Groups = []string{m.group.name}
	response, err := m.Ask(request)
	if err != nil {
		return "", 0, err
	}
	d := response.(*kmsg.ConsumerGroupDescribeResponse).Groups[0]
	return d.State, len(d.Members), kerr.ErrorForCode(d.ErrorCode)
}
