package topics

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// leaderAsker asks the leaders of a topic's partitions what they hold, before the topic becomes a relay topic or grows as one.
type leaderAsker struct {
	view  *cluster.View
	peers peer.Sender
}

// The partitions of a new topic may have no leaders yet. checkEmpty therefore tries again after each emptyCheckBackoff, until
// emptyCheckTimeout has passed.
const (
	emptyCheckBackoff = 50 * time.Millisecond
	emptyCheckTimeout = 5 * time.Second
)

// checkEmpty returns an error unless the leaders say that a topic has no records. It is called before a topic becomes a relay
// topic, whose records the broker forwards and then deletes. That must not happen to records that were written while the topic
// was an ordinary one.
func (a leaderAsker) checkEmpty(ctx context.Context, topic zkmeta.TopicEntry) error {
	if topic.Err != nil {
		return topic.Err
	}
	ctx, cancel := context.WithTimeout(ctx, emptyCheckTimeout)
	defer cancel()
	for {
		filled, err := a.findRecords(ctx, topic)
		switch {
		case filled != nil:
			return invalidRelay("only an empty topic can become a relay topic, and %s has records in partition %d; "+
				"create a new topic", topic.Name, filled.Partition)
		case err == nil:
			return nil
		}
		if async.Sleep(ctx, emptyCheckBackoff) != nil {
			return invalidRelay("only an empty topic can become a relay topic, and it is unknown whether %s has records (%v); "+
				"try again later", topic.Name, err)
		}
	}
}

// findRecords returns a partition that has records, or nil if all are empty. An error means that the answer is unknown.
func (a leaderAsker) findRecords(ctx context.Context, topic zkmeta.TopicEntry) (*protocol.TopicPartition, error) {
	if a.peers == nil {
		return nil, errors.New("no connections to brokers")
	}
	view := a.view.Snapshot()
	byLeader := map[int32][]protocol.TopicPartition{}
	for _, number := range slices.Sorted(maps.Keys(topic.Partitions)) {
		tp := protocol.TopicPartition{Topic: topic.Name, Partition: number}
		p, ok := view.Partition(tp)
		if !ok || p.Leader == cluster.NoLeader {
			return nil, fmt.Errorf("partition %d has no leader", number)
		}
		byLeader[p.Leader] = append(byLeader[p.Leader], tp)
	}
	for leader, partitions := range byLeader {
		filled, err := a.findRecordsAt(ctx, leader, partitions)
		if err != nil {
			return nil, err
		}
		if filled != nil {
			return filled, nil
		}
	}
	return nil, nil
}

// findRecordsAt is findRecords for the partitions of one leader. A partition that ends at offset 0 is empty. For the other
// partitions it also asks for the start offsets, because all their records may have been deleted.
func (a leaderAsker) findRecordsAt(ctx context.Context, leader int32, partitions []protocol.TopicPartition,
) (*protocol.TopicPartition, error) {
	to := peer.Target{Broker: leader, Purpose: peer.ForReports}
	ends, err := logend.Ask(ctx, a.peers, to, partitions)
	if err != nil {
		return nil, err
	}
	var written []protocol.TopicPartition
	for _, tp := range partitions {
		if err := ends[tp].Err; err != nil {
			return nil, fmt.Errorf("partition %d: %w", tp.Partition, err)
		}
		if ends[tp].End.Offset > 0 {
			written = append(written, tp)
		}
	}
	starts, err := logend.Starts(ctx, a.peers, to, written)
	if err != nil {
		return nil, err
	}
	for _, tp := range written {
		if starts[tp] < ends[tp].End.Offset { // an unknown start counts as 0
			return &tp, nil
		}
	}
	return nil, nil
}
