package records

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// deliveryBytes limits the memory of the records that a Reader passes to its caller in one call.
const deliveryBytes = 1 << 20

// wholeBatches returns data without a truncated or damaged batch at its end. next is the offset after the batches that remain.
// An error means that the first batch is damaged.
func wholeBatches(data []byte) (whole []byte, next int64, err error) {
	rest := data
	for {
		b, after, err := record.NextEntry(rest)
		if err != nil { // the end of data also counts as ErrTruncated
			whole = data[:len(data)-len(rest)]
			firstIsDamaged := len(whole) == 0 && !errors.Is(err, record.ErrTruncated)
			if firstIsDamaged {
				return whole, next, err
			}
			return whole, next, nil
		}
		rest = after
		next = record.EntryEnd(b)
	}
}

// decode passes the records of a chunk, the fetched batches of one partition, to deliver. It takes those with offsets in
// [from, end). end may be [Follow], which means no end. If a batch cannot be read, the records before it are still delivered.
// The error is a *deliveryError if deliver has failed, and a *dataError for an unreadable batch.
func (r *Reader) decode(ctx context.Context, c Chunk, from, end int64, deliver func([]*kgo.Record) error) error {
	c.strict = true // verify the checksums, and fail at a batch that cannot be read
	c.skipAborted = true
	c.maxBatchBytes = r.MaxBatchBytes
	c.maxMessageBytes = r.maxMessageBytes[c.Topic]
	if end == Follow {
		end = math.MaxInt64
	}
	buf := recordBuffer{deliver: deliver}
	add := func(one *Record) bool {
		if ctx.Err() != nil {
			return false
		}
		return buf.add(one.copy())
	}
	stoppedAt, err := c.Walk(from, end, add)
	if errors.Is(err, record.ErrTooLarge) { // the topic may allow larger batches than the default
		if askedNow := r.askMaxMessageBytes(ctx, c.Topic); askedNow {
			c.maxMessageBytes = r.maxMessageBytes[c.Topic]
			_, err = c.Walk(stoppedAt, end, add)
		}
	}
	if ok := buf.flush(); !ok {
		return &deliveryError{buf.err}
	}
	if err != nil && ctx.Err() == nil { // an error is not reported if the caller has canceled the read
		return &dataError{fmt.Errorf("partition %d of topic %s: %w", c.Partition, c.Topic, err)}
	}
	return nil
}

// recordBuffer collects records, and delivers them in one call. Its methods return false after deliver has failed.
type recordBuffer struct {
	deliver func([]*kgo.Record) error
	records []*kgo.Record
	bytes   int
	err     error // of deliver
}

func (buf *recordBuffer) add(r *kgo.Record) bool {
	buf.records = append(buf.records, r)
	buf.bytes += MemoryOf(r)
	if buf.bytes < deliveryBytes {
		return true
	}
	return buf.flush()
}

func (buf *recordBuffer) flush() bool {
	if len(buf.records) > 0 {
		buf.err = buf.deliver(buf.records)
		buf.records = nil
		buf.bytes = 0
	}
	return buf.err == nil
}

// askMaxMessageBytes asks the brokers for max.message.bytes of a topic, at most once, and reports whether this call has asked. A
// Reader does not ask until a batch is too large, because such batches are rare, and consumers often lack the right to ask.
func (r *Reader) askMaxMessageBytes(ctx context.Context, topic string) bool {
	hasOwnLimit := r.MaxBatchBytes != 0 // the caller's limit replaces that of the topic
	if _, askedBefore := r.maxMessageBytes[topic]; askedBefore || hasOwnLimit {
		return false
	}
	described, _ := kadm.NewClient(r.Client).DescribeTopicConfigs(ctx, topic) // after an error, the default applies
	if ctx.Err() != nil {
		return false
	}
	if r.maxMessageBytes == nil {
		r.maxMessageBytes = map[string]int32{}
	}
	r.maxMessageBytes[topic] = 0 // records that the reader has asked; 0 means the default
	for _, resource := range described {
		for _, c := range resource.Configs {
			if n, err := strconv.ParseInt(c.MaybeValue(), 10, 32); err == nil && c.Key == "max.message.bytes" {
				r.maxMessageBytes[topic] = int32(n)
			}
		}
	}
	return true
}
