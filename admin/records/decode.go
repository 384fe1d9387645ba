package records

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// A small response can decompress to gigabytes, and package kgo would hold all of its records at once. So a
// Reader opens one batch at a time, and delivers its records in small groups.

const (
	// groupBytes is the memory of the records that are delivered together.
	groupBytes = 1 << 20
)

// chunk is what a Fetch response has of one partition.
type chunk struct {
	Span           // the offsets that are wanted
	batches []byte // whole batches
	// aborted has the aborted transactions to leave out.
	aborted []kmsg.FetchResponseTopicPartitionAbortedTransaction
}

// wholeBatches removes a batch that is cut off or damaged from the end of data. next is the offset after the
// others. The error says that the first batch is damaged.
func wholeBatches(data []byte) (whole []byte, next int64, err error) {
	for rest := data; ; {
		b, after, err := record.NextEntry(rest)
		if err != nil {
			if whole = data[:len(data)-len(rest)]; len(whole) > 0 || errors.Is(err, record.ErrTruncated) {
				err = nil
			}
			return whole, next, err
		}
		rest, next = after, record.EntryEnd(b)
	}
}

// decoder turns chunks into records. One goroutine uses it. It calls deliver while a batch is open, which
// [record.Batch.Records] forbids in a broker. A command has nobody else who waits to open one.
type decoder struct {
	reader  *Reader
	deliver func([]*kgo.Record) error
	group   []*kgo.Record // not delivered yet
	bytes   int           // of group
}

// decode delivers the records of a chunk, also those before a batch that cannot be read. The error is a
// *deliveryError or a *dataError.
func (d *decoder) decode(ctx context.Context, c chunk) error {
	slices.SortFunc(c.aborted, func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) int {
		return cmp.Compare(a.FirstOffset, b.FirstOffset)
	})
	aborting := map[int64]bool{} // producers in a transaction that will be aborted
	for rest := c.batches; len(rest) > 0 && ctx.Err() == nil; {
		var b record.Batch
		b, rest, _ = record.NextEntry(rest) // wholeBatches has checked them
		if b.Magic() == 2 {
			if c.End != Follow && b.BaseOffset() >= c.End {
				break
			}
			for len(c.aborted) > 0 && c.aborted[0].FirstOffset <= b.LastOffset() {
				aborting[c.aborted[0].ProducerID], c.aborted = true, c.aborted[1:]
			}
			if b.IsControl() {
				if m, ok, _ := record.ParseMarker(b); ok && m.Type == record.ControlAbort {
					delete(aborting, b.ProducerID())
				}
				continue
			}
			if b.IsTransactional() && aborting[b.ProducerID()] {
				continue
			}
		}
		err := d.batch(&c.Span, b)
		if limit := d.reader.limit(c.Topic, b); errors.Is(err, record.ErrTooLarge) {
			if d.reader.askMaxMessageBytes(ctx, c.Topic); d.reader.limit(c.Topic, b) > limit {
				err = d.batch(&c.Span, b)
			}
		}
		if errors.As(err, new(*deliveryError)) {
			return err
		}
		if errors.Is(err, record.ErrTooLarge) {
			err = fmt.Errorf("%w; the limit is %d bytes, and --max-batch-bytes raises it", err, d.reader.limit(c.Topic, b))
		}
		if err != nil {
			return cmp.Or[error](d.flush(), &dataError{fmt.Errorf("partition %d of topic %s: %w", c.Partition, c.Topic, err)})
		}
	}
	return d.flush()
}

// batch adds the wanted records of a batch or a message of the older formats, and moves s.Next past them.
func (d *decoder) batch(s *Span, b record.Batch) error {
	limit := d.reader.limit(s.Topic, b)
	wanted := func(offset int64) bool { return offset >= s.Next && (s.End == Follow || offset < s.End) }
	if b.Magic() < 2 {
		m := record.Message(b)
		if err := m.CheckCRC(); err != nil {
			return err
		}
		for r, err := range m.Records(limit) {
			if err == nil && wanted(r.Offset) {
				err = d.add(s, &kgo.Record{Offset: r.Offset, Timestamp: time.UnixMilli(r.Timestamp), LeaderEpoch: record.NoLeaderEpoch, Key: r.Key, Value: r.Value})
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
	if err := b.CheckCRC(); err != nil {
		return err
	}
	for r, err := range b.Records(limit) {
		if err != nil {
			return err
		}
		if !wanted(b.Offset(r)) {
			continue
		}
		if int(r.HeaderCount) > limit/headerBytes {
			return fmt.Errorf("the record at offset %d has %d headers, which count as %d bytes each: %w", b.Offset(r), r.HeaderCount, headerBytes, record.ErrTooLarge)
		}
		one := &kgo.Record{Offset: b.Offset(r), Timestamp: time.UnixMilli(b.Timestamp(r)), LeaderEpoch: b.LeaderEpoch(), Key: r.Key, Value: r.Value}
		one.Headers = slices.Grow(one.Headers, int(r.HeaderCount))
		for h := range r.Headers() {
			one.Headers = append(one.Headers, kgo.RecordHeader{Key: string(h.Key), Value: bytes.Clone(h.Value)})
		}
		if err := d.add(s, one); err != nil {
			return err
		}
	}
	return nil
}

// add adds a record to the group. It copies the key and the value, which point into the open batch.
func (d *decoder) add(s *Span, r *kgo.Record) error {
	r.Topic, r.Partition, r.Key, r.Value = s.Topic, s.Partition, bytes.Clone(r.Key), bytes.Clone(r.Value)
	s.Next = r.Offset + 1
	d.group = append(d.group, r)
	if d.bytes += MemoryOf(r); d.bytes < groupBytes {
		return nil
	}
	return d.flush()
}

func (d *decoder) flush() error {
	group := d.group
	if d.group, d.bytes = nil, 0; len(group) == 0 {
		return nil
	}
	if err := d.deliver(group); err != nil {
		return &deliveryError{err}
	}
	return nil
}

// limit returns the size up to which a batch of a topic is decompressed.
func (r *Reader) limit(topic string, b record.Batch) int {
	return cmp.Or(r.MaxBatchBytes, record.MaxDecompressed(max(r.maxMessageBytes[topic], int32(len(b)))))
}

// askMaxMessageBytes asks once for max.message.bytes of a topic. It is not asked for earlier, because few batches
// need it and a consumer often has no right to ask.
func (r *Reader) askMaxMessageBytes(ctx context.Context, topic string) {
	if _, asked := r.maxMessageBytes[topic]; asked || r.MaxBatchBytes != 0 {
		return
	}
	described, _ := kadm.NewClient(r.Client).DescribeTopicConfigs(ctx, topic) // without it, the default stays
	if ctx.Err() != nil {
		return
	}
	if r.maxMessageBytes == nil {
		r.maxMessageBytes = map[string]int32{}
	}
	r.maxMessageBytes[topic] = 0
	for _, resource := range described {
		for _, c := range resource.Configs {
			if n, err := strconv.ParseInt(c.MaybeValue(), 10, 32); err == nil && c.Key == "max.message.bytes" {
				r.maxMessageBytes[topic] = int32(n)
			}
		}
	}
}
