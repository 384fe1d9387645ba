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

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// Topic reads a topic at any offset. A Topic is not safe for concurrent use.
type Topic struct {
	Name string
	// CopyBeforeDecoding must be set if the callback of [Chunk.Walk] may block. Walk then decodes a private copy of each decompressed
	// batch, so that it does not hold memory which the whole process shares.
	CopyBeforeDecoding bool
	client             *kgo.Client
	id                 [16]byte
	leaders            []int32 // by partition, negative if there is none
}

// Open looks up the named topic. The error wraps a *kerr.Error if there is no such topic or the user is not allowed to see it.
func Open(ctx context.Context, client *kgo.Client, name string) (*Topic, error) {
	t := &Topic{Name: name, client: client}
	return t, t.findLeaders(ctx)
}

// ID tells the topic apart from an earlier one with its name.
func (t *Topic) ID() [16]byte { return t.id }

// Partitions returns the number of partitions.
func (t *Topic) Partitions() int { return len(t.leaders) }

func (t *Topic) findLeaders(ctx context.Context) error {
	resp, err := admin.Metadata(ctx, t.client, t.Name)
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

// Offsets returns, for each of the partitions, the offset of the first record whose timestamp is at least timestampMS. The
// offset is negative if there is no such record. timestampMS can also be [admin.Earliest] or [admin.Latest].
func (t *Topic) Offsets(ctx context.Context, partitions []int32, timestampMS int64) ([]int64, error) {
	found, err := admin.ListOffsets(ctx, t.client, map[string][]int32{t.Name: partitions}, timestampMS, admin.ReadUncommitted)
	if failed, ok := errors.AsType[*admin.PartitionError](err); ok {
		return nil, fmt.Errorf("partition %d: %w", failed.Partition, failed.Err)
	}
	if err != nil {
		return nil, err
	}
	offsets := make([]int64, 0, len(partitions))
	for _, n := range partitions {
		offset, ok := found[t.Name][n]
		if !ok {
			return nil, fmt.Errorf("partition %d: %w", n, kerr.LeaderNotAvailable)
		}
		offsets = append(offsets, offset)
	}
	return offsets, nil
}

// Start returns the first offset of a partition's log.
func (t *Topic) Start(ctx context.Context, partition int32) (int64, error) {
	starts, err := t.Offsets(ctx, []int32{partition}, admin.Earliest)
	if err != nil {
		return 0, err
	}
	return starts[0], nil
}

// Fetch reads about maxBytes of a partition, but at least one whole batch. The chunk begins with the batch
// that has the offset. It is empty if there is nothing from there on. If the records are in tiered storage, Fetch waits until
// the leader has downloaded them, and returns a [*RemoteError] if that fails or takes too long.
func (t *Topic) Fetch(ctx context.Context, partition int32, offset int64, maxBytes int32) (Chunk, error) {
	const pause, tries = 100 * time.Millisecond, 5
	const readCommitted, readUncommitted = true, false
	s := &Span{Topic: t.Name, Partition: partition, Next: offset}
	for try := 1; ; try++ {
		// Only a read_committed response says which transactions were aborted, so try that first.
		c, err := t.fetchWaiting(ctx, s, maxBytes, readCommitted)
		if err == nil && len(c.Batches) == 0 {
			// Either the log ends at this offset, or an open transaction hides the records from read_committed.
			c, err = t.fetchWaiting(ctx, s, maxBytes, readUncommitted)
		}
		if err == nil {
			return c, nil
		}
		var kafkaErr *kerr.Error
		isRetriable := errors.As(err, &kafkaErr) && kafkaErr.Retriable
		if !isRetriable || try == tries {
			return c, blameStore(ctx, t.client, t.leader(partition), s, err)
		}
		// The leader is probably changing, so wait and look it up again.
		if ctxErr := async.Sleep(ctx, pause); ctxErr != nil {
			return c, err // the error of the fetch says more than ctxErr
		}
		if err := t.findLeaders(ctx); err != nil {
			return c, err
		}
	}
}

// leader returns the leader of a partition. It is negative if there is none.
func (t *Topic) leader(partition int32) int32 {
	if int(partition) >= len(t.leaders) {
		return -1
	}
	return t.leaders[partition]
}

// fetchWaiting fetches from the offset s.Next. It repeats the fetch as long as the leader downloads the records from tiered storage,
// but at most for downloadPatience. committed selects the isolation level read_committed.
func (t *Topic) fetchWaiting(ctx context.Context, s *Span, maxBytes int32, committed bool) (Chunk, error) {
	leader := t.leader(s.Partition)
	if leader < 0 {
		return Chunk{}, fmt.Errorf("partition %d: %w", s.Partition, kerr.LeaderNotAvailable)
	}
	req := newFetch(committed, maxBytes, maxBytes, s)
	req.Topics[0].TopicID = t.id
	for begun := time.Now(); time.Since(begun) < downloadPatience; {
		got, err := t.fetchOnce(ctx, leader, s.Partition, req)
		if err != nil {
			return Chunk{}, err
		}
		c := Chunk{
			Topic:        t.Name,
			Partition:    s.Partition,
			Batches:      got.RecordBatches,
			Aborted:      got.AbortedTransactions,
			Decided:      committed, // all transactions in the batches have ended, because read_committed returns no open ones
			VisitorWaits: t.CopyBeforeDecoding,
		}
		if len(c.Batches) > 0 || s.Next >= readableEnd(got, committed) {
			return c, nil
		}
		// The log has records at this offset, but none came. Find out whether they are only in tiered storage.
		remote, err := askWhichAreRemote(ctx, t.client.Broker(int(leader)), s)
		if err != nil {
			return c, err
		}
		if len(remote) == 0 { // they are on the leader's disk, so there is no download to wait for
			return c, nil
		}
		// The first request did not wait. Later ones let the leader wait for its download.
		req.MaxWaitMillis = int32(fetchWait.Milliseconds())
		req.MinBytes = 1
	}
	return Chunk{}, &RemoteError{*s, leader}
}

func (t *Topic) fetchOnce(ctx context.Context, leader, partition int32, req *kmsg.FetchRequest) (*kmsg.FetchResponseTopicPartition, error) {
	response, err := t.client.Broker(int(leader)).RetriableRequest(ctx, req)
	if err != nil {
		return nil, err
	}
	resp := response.(*kmsg.FetchResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, fmt.Errorf("broker %d did not respond for partition %d", leader, partition)
	}
	got := resp.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(got.ErrorCode); err != nil {
		return nil, fmt.Errorf("partition %d: %w", partition, err)
	}
	return &got, nil
}
