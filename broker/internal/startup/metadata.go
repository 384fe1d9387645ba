package startup

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// The wait for the controller's metadata times out after maxTopicWait × (1 + partitions/partitionsPerWait). The timeout grows with the
// partitions because a new controller has to read them all first. After the timeout, the broker serves clients with the topics that it
// knows.
const (
	maxTopicWait      = 30 * time.Second
	partitionsPerWait = 100_000
)

// MetadataWaiter waits for the first metadata from the controller.
type MetadataWaiter struct {
	BrokerID      int32
	ZooKeeper     *zkmeta.Topics
	View          *cluster.View
	RolesReceived <-chan struct{} // closed when the controller has told this broker which partitions it leads and follows
	HasPartitions func() bool     // reports whether the controller has sent the states of all partitions, and with them all topics
	// OnComplete is called if the metadata and the roles have arrived in time. It may be nil.
	OnComplete func()
	Logger     *slog.Logger

	lacksTopics bool // when Wait gave up, topics were still missing that the controller must send
}

// expectedTopic is a topic that exists in ZooKeeper, and that the start therefore waits for.
type expectedTopic struct {
	name       string
	partitions []int32 // in order; at least one
}

// Wait returns when this broker knows every partition, and its roles as leader and follower. Before that, it would tell clients
// that topics do not exist, or have fewer partitions. Wait learns from ZooKeeper which topics to expect. If the wait takes too long,
// it logs a warning and returns nil.
func (w *MetadataWaiter) Wait(ctx context.Context) error {
	expected, partitions, err := w.expectedTopics(ctx)
	if err != nil {
		return err
	}
	bounded, cancel := context.WithTimeout(ctx, maxTopicWait*time.Duration(1+partitions/partitionsPerWait))
	defer cancel()
	missing, err := w.awaitMetadata(bounded, expected)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err == nil {
		if w.OnComplete != nil {
			w.OnComplete()
		}
		return nil
	}
	w.Logger.Warn("the start goes on, although the controller has not sent all topics or all roles of this broker",
		"missing", missing, "reason", err)
	w.lacksTopics = w.mayLackTopic(ctx, expected)
	return ctx.Err() // nil, unless the start was cancelled meanwhile
}

// topicsPerRead bounds the memory for the assignments that are read at a time.
const topicsPerRead = 500

// expectedTopics returns the topics that the controller will send, and the number of their partitions.
func (w *MetadataWaiter) expectedTopics(ctx context.Context) (expected []expectedTopic, partitions int, err error) {
	names, err := w.ZooKeeper.List(ctx, nil)
	if err != nil {
		return nil, 0, err
	}
	// Leave out topics that are being deleted. They may be gone at any time.
	deleting, err := w.ZooKeeper.DeletionRequests(ctx, nil)
	if err != nil {
		return nil, 0, err
	}
	slices.Sort(deleting)
	names = slices.DeleteFunc(names, func(topic string) bool {
		_, found := slices.BinarySearch(deleting, topic)
		return found
	})
	for some := range slices.Chunk(names, topicsPerRead) {
		found, err := w.ZooKeeper.Assignments(ctx, some, nil)
		if err != nil {
			return nil, 0, err
		}
		for _, t := range found {
			// The controller does not send topics that it cannot read or that have no partition.
			if t.Err == nil && len(t.Partitions) > 0 {
				expected = append(expected, expectedTopic{t.Name, slices.Sorted(maps.Keys(t.Partitions))})
				partitions += len(t.Partitions)
			}
		}
	}
	return expected, partitions, nil
}

// awaitMetadata waits for the topics, their partitions, and this broker's roles. After an error, missing is the number of topics or
// partitions that have not arrived.
func (w *MetadataWaiter) awaitMetadata(ctx context.Context, expected []expectedTopic) (missing int, err error) {
	if missingTopics, err := w.awaitTopics(ctx, expected); err != nil {
		return missingTopics, err
	}
	if missingPartitions, err := w.awaitPartitions(ctx, expected); err != nil {
		return missingPartitions, err
	}
	if !w.View.Snapshot().HasReplica(w.BrokerID) { // so it gets no roles
		return 0, nil
	}
	return 0, async.Wait(ctx, w.RolesReceived)
}

// awaitTopics waits until the cluster view has the topics and a controller. It returns the number
// of missing topics.
func (w *MetadataWaiter) awaitTopics(ctx context.Context, expected []expectedTopic) (missing int, err error) {
	_, err = w.View.Wait(ctx, func(s *cluster.Snapshot) bool {
		// Topics that were found once are not checked again.
		for len(expected) > 0 {
			if _, known := s.Topic(expected[0].name); !known {
				return false
			}
			expected = expected[1:]
		}
		return s.ControllerID() >= 0
	})
	return len(expected), err
}

// awaitPartitions waits until the cluster view has all partitions of the topics. Having a topic is not enough, because a controller
// may send the partitions of a new topic in several requests. awaitPartitions does not wait for partitions that never
// had a leader. It returns the number of missing partitions.
func (w *MetadataWaiter) awaitPartitions(ctx context.Context, expected []expectedTopic) (int, error) {
	s := w.View.Snapshot()
	var missing []protocol.TopicPartition
	for _, topic := range expected {
		for _, number := range topic.partitions {
			tp := protocol.TopicPartition{Topic: topic.name, Partition: number}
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
	var awaited []protocol.TopicPartition
	for _, e := range states {
		if hasHadLeader := e.Err == nil; hasHadLeader {
			awaited = append(awaited, e.TopicPartition)
		}
	}
	_, err = w.View.Wait(ctx, func(s *cluster.Snapshot) bool {
		awaited = slices.DeleteFunc(awaited, func(tp protocol.TopicPartition) bool {
			_, known := s.Partition(tp)
			_, exists := s.Topic(tp.Topic) // it may have been deleted meanwhile
			return known || !exists
		})
		return len(awaited) == 0
	})
	return len(awaited), err
}

// mayLackTopic reports whether the view lacks an expected topic whose first partition has a state in ZooKeeper. A partition without a
// state has never had a leader, so the controller need not have sent it. If ZooKeeper cannot be read, mayLackTopic returns true.
func (w *MetadataWaiter) mayLackTopic(ctx context.Context, expected []expectedTopic) bool {
	s := w.View.Snapshot()
	var missing []protocol.TopicPartition
	for _, t := range expected {
		if _, known := s.Topic(t.name); !known {
			missing = append(missing, protocol.TopicPartition{Topic: t.name, Partition: t.partitions[0]})
		}
	}
	states, err := w.ZooKeeper.PartitionStates(ctx, missing)
	hasState := func(e zkmeta.PartitionEntry) bool { return e.Err == nil }
	return err != nil || slices.ContainsFunc(states, hasState)
}

// errNoMetadata is the result of Check.
var errNoMetadata = errors.New("the controller has not told this broker the topics; " +
	"see the controller's log, and check that it can reach this broker's advertised listener for brokers")

// Check returns an error if Wait has given up, and the controller has still not sent the topics. Call it only after Wait.
func (w *MetadataWaiter) Check() error {
	if w.lacksTopics && !w.HasPartitions() {
		return errNoMetadata
	}
	return nil
}
