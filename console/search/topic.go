package search

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/records"
)

// Topic finds the messages of a topic. It is not safe for concurrent use.
type Topic struct {
	*records.Topic
	// Decoder is optional. It turns messages with a schema into JSON, which is then searched too. If the decoder can block on a
	// schema registry, the caller must set CopyBeforeDecoding of the embedded Topic, so that the wait holds no shared memory.
	Decoder Decoder
}

// Open returns the topic with a name. The errors are those of [records.Open].
func Open(ctx context.Context, client *kgo.Client, name string) (*Topic, error) {
	t, err := records.Open(ctx, client, name)
	return &Topic{Topic: t}, err
}

// ErrPartition means that a topic has no such partition.
var ErrPartition = errors.New("the topic has no such partition")

func (t *Topic) checkPartition(partition int32) error {
	if partition < 0 || int(partition) >= t.Partitions() {
		return fmt.Errorf("partition %d of %d: %w", partition, t.Partitions(), ErrPartition)
	}
	return nil
}

// ErrNoMessage means that a log has no message with an offset, and none after it.
var ErrNoMessage = errors.New("the log has no message there")

// Message returns the message at an offset or, if there is none, the next one after it. selection names the parts to return.
func (t *Topic) Message(ctx context.Context, partition int32, offset int64, selection Selection) (Message, error) {
	if err := t.checkPartition(partition); err != nil {
		return Message{}, err
	}
	at := offset
	maxBytes := int32(1) // the first request fetches only one batch
	for {
		c, err := t.Fetch(ctx, partition, at, maxBytes)
		outOfRange := errors.Is(err, kerr.OffsetOutOfRange)
		if err != nil && !outOfRange {
			return Message{}, err
		}
		if outOfRange || len(c.Batches) == 0 {
			return Message{}, fmt.Errorf("offset %d of partition %d: %w", offset, partition, ErrNoMessage)
		}
		var found []Message
		at, err = c.Walk(at, math.MaxInt64, func(r *records.Record) bool {
			found = append(found, newRaw(r, t.Decoder).message(&selection))
			return false // stop after the first record
		})
		if err != nil {
			return Message{}, err
		}
		if len(found) > 0 {
			return found[0], nil
		}
		// The batches had no message from the offset on, for example only a transaction marker. Go on with larger requests.
		maxBytes = min(2*maxBytes, browseBytes)
	}
}

// Guess returns the partition to which Kafka's default partitioner sends a key. The producer may have used another partitioner.
func (t *Topic) Guess(key []byte) int32 {
	return int32(kgo.StickyKeyPartitioner(nil).ForTopic(t.Name).Partition(&kgo.Record{Key: key}, t.Partitions()))
}
