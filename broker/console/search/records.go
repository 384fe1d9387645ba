package search

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// maxCopiedHeaders bounds the memory of a record: a header takes two bytes in a batch, and 40 in a copy.
const maxCopiedHeaders = 100_000

// Records calls deliver with whole copies of the records of a partition from next to before end, also with those of
// aborted and open transactions. It skips only what retention has deleted. A batch that it cannot read is an error.
func (t *Topic) Records(ctx context.Context, partition int32, next, end int64, deliver func([]*kgo.Record) error) error {
	return t.deliverRecords(ctx, partition, next, end, false, deliver)
}

// StableRecords is like Records, but leaves out aborted transactions. An open transaction before end is an error.
func (t *Topic) StableRecords(ctx context.Context, partition int32, next, end int64, deliver func([]*kgo.Record) error) error {
	return t.deliverRecords(ctx, partition, next, end, true, deliver)
}

func (t *Topic) deliverRecords(ctx context.Context, partition int32, next, end int64, stable bool, deliver func([]*kgo.Record) error) error {
	for next < end {
		c, err := t.fetch(ctx, partition, next, browseBytes)
		if errors.Is(err, kerr.OffsetOutOfRange) {
			if starts, failed := t.offsets(ctx, []int32{partition}, earliest); failed == nil && starts[0] > next {
				next = starts[0]
				continue
			}
		}
		if err != nil {
			return err
		}
		// Decompressed batches take memory that the whole broker shares, so deliver is not called during the walk.
		records, after, err := t.copyRecords(&c, partition, next, end, stable)
		if err != nil {
			return err
		}
		if after == next || stable && !c.decided {
			return fmt.Errorf("partition %d of topic %s: offset %d: %w", partition, t.Name, next, kerr.OffsetNotAvailable)
		}
		if err := deliver(records); err != nil {
			return err
		}
		next = after
	}
	return nil
}

// copyRecords copies about 2 MiB of a chunk's records, and returns the offset after them.
func (t *Topic) copyRecords(c *chunk, partition int32, from, to int64, stable bool) (records []*kgo.Record, next int64, err error) {
	var unreadable error
	size := 0
	next, err = c.walk(from, to, func(r *raw) bool {
		if stable && r.Transaction == Aborted {
			return true
		}
		if unreadable = r.Unreadable; r.record.HeaderCount > maxCopiedHeaders {
			unreadable = fmt.Errorf("it has more than %d headers", maxCopiedHeaders)
		}
		if unreadable != nil {
			unreadable = fmt.Errorf("offset %d of partition %d of topic %s cannot be read: %w", r.Offset, partition, t.Name, unreadable)
			return false
		}
		copied := &kgo.Record{Topic: t.Name, Partition: partition, Offset: r.Offset, Timestamp: time.UnixMilli(r.Time), Key: bytes.Clone(r.key), Value: bytes.Clone(r.value)}
		size += 200 + len(r.key) + len(r.value)
		for h := range r.record.Headers() {
			copied.Headers = append(copied.Headers, kgo.RecordHeader{Key: string(h.Key), Value: bytes.Clone(h.Value)})
			size += 40 + len(h.Key) + len(h.Value)
		}
		records = append(records, copied)
		return size < searchBytes
	})
	return records, next, errors.Join(err, unreadable)
}
