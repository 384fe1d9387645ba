package startup

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// maxTopicWait is how long clients wait for topics of which the controller has not told this
// broker. Then the broker serves the other topics.
const maxTopicWait = 30 * time.Second

// MetadataWaiter waits for the first metadata from the controller.
type MetadataWaiter struct {
	BrokerID      int32
	ZooKeeper     *zkmeta.Topics
	View          *cluster.View
	RolesReceived <-chan struct{} // closed when the controller has sent this broker its roles
	Logger        *slog.Logger
}

// Wait returns when this broker knows every partition and its own roles, or after maxTopicWait.
// Earlier clients would be told that topics do not exist, or have fewer partitions.
func (w *MetadataWaiter) Wait(ctx context.Context) error {
	expected, err := w.expectedTopics(ctx)
	if err != nil {
		return err
	}
	bounded, cancel := context.WithTimeout(ctx, maxTopicWait)
	defer cancel()
	missing, err := w.awaitTopics(bounded, expected)
	if err == nil {
		missing, err = w.awaitPartitions(bounded, expected)
	}
	if err == nil && w.View.Snapshot().HasReplica(w.BrokerID) {
		err = async.Wait(bounded, w.RolesReceived)
	}
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		w.Logger.Warn("the start goes on, although the controller has not sent all topics or all roles of this broker", "missing", missing, "reason", err)
	}
	return nil
}

// expectedTopics returns the topics that the controller will send.
func (w *MetadataWaiter) expectedTopics(ctx context.Context) ([]zkmeta.TopicEntry, error) {
	names, err := w.ZooKeeper.List(ctx, nil)
	if err != nil {
		return nil, err
	}
	// Leave out topics that are being deleted. They may be gone at any time.
	deleting, err := w.ZooKeeper.DeletionRequests(ctx, nil)
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(topic string) bool { return slices.Contains(deleting, topic) })
	// The controller does not send topics that it cannot read or that have no partition.
	found, err := w.ZooKeeper.Assignments(ctx, names, nil)
	return slices.DeleteFunc(found, func(t zkmeta.TopicEntry) bool { return t.Err != nil || len(t.Partitions) == 0 }), err
}

// awaitTopics waits until the cluster view has the topics and a controller. It returns the number
// of missing topics.
func (w *MetadataWaiter) awaitTopics(ctx context.Context, expected []zkmeta.TopicEntry) (missing int, err error) {
	_, err = w.View.Wait(ctx, func(s *cluster.Snapshot) bool {
		// Topics that were found once are not checked again.
		for len(expected) > 0 {
			if _, known := s.Topic(expected[0].Name); !known {
				return false
			}
			expected = expected[1:]
		}
		return s.ControllerID() >= 0
	})
	return len(expected), err
}

// awaitPartitions waits until the cluster view has all partitions of the topics. Controllers of the
// first release send a large topic in several parts. It does not wait for partitions that never had
// a leader. It returns the number of missing partitions.
func (w *MetadataWaiter) awaitPartitions(ctx context.Context, expected []zkmeta.TopicEntry) (int, error) {
	s := w.View.Snapshot()
	var missing []protocol.TopicPartition
	for _, topic := range expected {
		for number := range topic.Partitions {
			tp := protocol.TopicPartition{Topic: topic.Name, Partition: number}
			if _, known := s.Partition(tp); !known {
				missing = append(missing, tp)
			}
		}
	}
	if len(missing) == 0 {
		return 0, nil
	}
	states, err := w.ZooKeeper.PartitionStates(ctx, missing)
	if err != nil {
		return len(missing), err
	}
	missing = missing[:0]
	for _, e := range states {
		if e.Err == nil {
			missing = append(missing, e.TopicPartition)
		}
	}
	_, err = w.View.Wait(ctx, func(s *cluster.Snapshot) bool {
		missing = slices.DeleteFunc(missing, func(tp protocol.TopicPartition) bool {
			_, known := s.Partition(tp)
			_, exists := s.Topic(tp.Topic) // it may have been deleted meanwhile
			return known || !exists
		})
		return len(missing) == 0
	})
	return len(missing), err
}
