package records

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Topic reads a topic at any offset. It is not safe for concurrent use.
type Topic struct {
	Name string
	// VisitorWaits is passed on to the chunks.
	VisitorWaits bool
	client       *kgo.Client
	id           [16]byte
	leaders      []int32 // by partition, negative if there is none
}

// Open returns the topic with a name. The error wraps a *kerr.Error if there is no such topic or the
// user may not see it.
func Open(ctx context.Context, client *kgo.Client, name string) (*Topic, error) {
	t := &Topic{Name: name, client: client}
	return t, t.findLeaders(ctx)
}

// Partitions returns the number of partitions.
func (t *Topic) Partitions() int { return len(t.leaders) }

func (t *Topic) findLeaders(ctx context.Context) error {
	req := kmsg.NewPtrMetadataRequest()
	topic := kmsg.NewMetadataRequestTopic()
	topic.Topic = kmsg.StringPtr(t.Name)
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(ctx, t.client)
	if err != nil {
		return err
	}
	if len(resp.Topics) != 1 {
		return fmt.Errorf("a broker described %d topics instead of %q", len(resp.Topics), t.Name)
	}
	found := resp.Topics[0]
	if err := kerr.ErrorForCode(found.ErrorCode); err != nil {
		return fmt.Errorf("topic %q: %w", t.Name, err)
	}
	t.id = found.TopicID
	t.leaders = slices.Repeat([]int32{-1}, len(found.Partitions))
	for _, p := range found.Partitions {
		if int(p.Partition) < len(t.leaders) {
			t.leaders[p.Partition] = p.Leader
		}
	}
	return nil
}

// Times with a special meaning for [Topic.Offsets].
const (
	Latest   = -1
	Earliest = -2
)

// Offsets returns, for each of the partitions, the offset of the first record that is not older than a
// time in ms. It is negative if there is no such record.
func (t *Topic) Offsets(ctx context.Context, partitions []int32, time int64) ([]int64, error) {
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = -1
	topic := kmsg.NewListOffsetsRequestTopic()
	topic.Topic = t.Name
	for _, n := range partitions {
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.Timestamp = n, time
		topic.Partitions = append(topic.Partitions, p)
	}
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(ctx, t.client)
	if err != nil {
		return nil, err
	}
	found := map[int32]int64{}
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return nil, fmt.Errorf("partition %d: %w", p.Partition, err)
			}
			found[p.Partition] = p.Offset
		}
	}
	offsets := make([]int64, 0, len(partitions))
	for _, n := range partitions {
		offset, ok := found[n]
		if !ok {
			return nil, fmt.Errorf("partition %d: %w", n, kerr.LeaderNotAvailable)
		}
		offsets = append(offsets, offset)
	}
	return offsets, nil
}

// Start returns the first offset of a partition's log.
func (t *Topic) Start(ctx context.Context, partition int32) (int64, error) {
	starts, err := t.Offsets(ctx, []int32{partition}, Earliest)
	if err != nil {
		return 0, err
	}
	return starts[0], nil
}

// The isolation levels of Fetch requests.
const (
	uncommitted = 0
	committed   = 1
)

// Fetch reads about maxBytes of a partition, but always one whole batch. The chunk begins with the batch
// that has the offset. It is empty if there is nothing from there on.
func (t *Topic) Fetch(ctx context.Context, partition int32, offset int64, maxBytes int32) (Chunk, error) {
	const pause, tries = 100 * time.Millisecond, 5
	for try := 1; ; try++ {
		c, err := t.fetchOnce(ctx, partition, offset, maxBytes, committed)
		if err == nil && len(c.Batches) == 0 {
			// Either this is the end, or a transaction is open here.
			c, err = t.fetchOnce(ctx, partition, offset, maxBytes, uncommitted)
		}
		var kafka *kerr.Error
		if err == nil || try == tries || !errors.As(err, &kafka) || !kafka.Retriable {
			return c, err
		}
		select { // the leader changes
		case <-time.After(pause):
		case <-ctx.Done():
			return c, err
		}
		if err := t.findLeaders(ctx); err != nil {
			return c, err
		}
	}
}

func (t *Topic) fetchOnce(ctx context.Context, partition int32, offset int64, maxBytes int32, isolation int8) (Chunk, error) {
	leader := int32(-1)
	if int(partition) < len(t.leaders) {
		leader = t.leaders[partition]
	}
	if leader < 0 {
		return Chunk{}, fmt.Errorf("partition %d: %w", partition, kerr.LeaderNotAvailable)
	}
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset = partition, offset
	p.PartitionMaxBytes = maxBytes
	topic := kmsg.NewFetchRequestTopic()
	topic.Topic, topic.TopicID = t.Name, t.id
	topic.Partitions = append(topic.Partitions, p)
	req := kmsg.NewPtrFetchRequest()
	req.MaxBytes, req.IsolationLevel = maxBytes, isolation
	req.Topics = append(req.Topics, topic)
	response, err := t.client.Broker(int(leader)).RetriableRequest(ctx, req)
	if err != nil {
		return Chunk{}, err
	}
	resp := response.(*kmsg.FetchResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return Chunk{}, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return Chunk{}, fmt.Errorf("broker %d did not respond for partition %d", leader, partition)
	}
	got := resp.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(got.ErrorCode); err != nil {
		return Chunk{}, fmt.Errorf("partition %d: %w", partition, err)
	}
	return Chunk{Topic: t.Name, Partition: partition, Batches: got.RecordBatches, Aborted: got.AbortedTransactions, Decided: isolation == committed, VisitorWaits: t.VisitorWaits}, nil
}
