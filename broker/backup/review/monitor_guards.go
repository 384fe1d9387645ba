package review

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// IsOnHold reports whether retention, compaction, unclean elections and the relay must leave a topic alone. Its restored settings
// may be outdated, so they must not delete records.
func (m *Monitor) IsOnHold(topic string) bool {
	return !m.checked.Load() || m.state.Load().isOnHold(topic)
}

// LostRelay reports whether the backup lacks the settings of a relay topic. The operator may set them again, although the topic has
// records.
func (m *Monitor) LostRelay(topic string) bool { return m.state.Load().lostRelay(topic) }

// MayReturn reports whether gracchus restore --from-logs can bring back a topic of this name. The share groups that read
// such a topic must not treat it as deleted.
func (m *Monitor) MayReturn(topic string) bool { return m.state.Load().hasStrays(topic) }

// ExistingTopicIDs reads the ids of all topics from ZooKeeper. The coordinators drop their state of any topic that is not in the
// result. It therefore returns an error while gracchus restore --from-logs can still bring back any topic.
func (m *Monitor) ExistingTopicIDs(ctx context.Context) (map[protocol.TopicID]bool, error) {
	s := m.state.Load()
	for topic := range s.Reports {
		if s.hasStrays(topic) {
			return nil, errors.New("brokers have logs that the restored backup does not know, see gracchus restore --pending")
		}
	}
	names, err := m.zk.Topics.List(ctx, nil)
	if err != nil {
		return nil, err
	}
	found, err := m.zk.Topics.Assignments(ctx, names, nil)
	if err != nil {
		return nil, err
	}
	ids := make(map[protocol.TopicID]bool, len(found))
	for _, t := range found {
		if t.Err != nil && !errors.Is(t.Err, kerr.UnknownTopicOrPartition) { // a topic may have been deleted since it was listed
			return nil, t.Err
		}
		ids[t.ID] = true
	}
	return ids, nil
}

// CheckNewPartitions returns an error if a topic must not be created or expanded, because new partitions would
// hide stray logs. The error wraps kerr.PolicyViolation.
func (m *Monitor) CheckNewPartitions(topic string) error {
	if !m.state.Load().hasStrays(topic) {
		return nil
	}
	return apierror.New(kerr.PolicyViolation, "Brokers have records of topic %s that the restored backup does not know. "+
		"Run gracchus restore --pending to see what to do.", topic)
}

// KeepsLeaderless reports whether a restored partition must stay without a leader.
func (m *Monitor) KeepsLeaderless(tp protocol.TopicPartition) bool {
	return m.state.Load().mustStayLeaderless(tp)
}

// CheckQueues returns an error if share groups must not get the records of a topic yet, which the topic's flag QueuesWait says.
//
// The flag can be set late: the broker of the queue's share coordinator may set it during its own start. So call CheckQueues only
// after a request to that coordinator has succeeded, which proves that its broker has started.
func (m *Monitor) CheckQueues(ctx context.Context, topic string) error {
	if t, restored := m.state.Load().Topics[topic]; restored && !t.QueuesWait { // another broker may just have set the flag
		m.tryRefresh(ctx)
	}
	if m.state.Load().Topics[topic].QueuesWait {
		return fmt.Errorf("the queues of topic %s wait for a decision after a restore, see gracchus restore --pending", topic)
	}
	return nil
}
