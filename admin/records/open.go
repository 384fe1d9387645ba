package records

import (
	"bytes"
	"fmt"
	"iter"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// Normally a batch is decompressed into a limited pool of memory, and occupies that memory during the whole iteration. Inside a broker,
// produce requests need the same pool. A visitor that blocks, for example on a schema registry, would therefore delay the producers.
// The caller of Chunk.Walk sets Chunk.VisitorWaits for such a visitor, and the iteration then works on a private copy outside the pool.
// Each copy is a whole decompressed batch, so only a few callers at a time are allowed to set VisitorWaits.

// batchRecords yields the records of a batch. An error ends the iteration. c.limit is the largest decompressed size.
func (c *Chunk) batchRecords(b record.Batch) iter.Seq2[record.Record, error] {
	if !c.VisitorWaits || b.Codec() == record.None {
		return b.Records(c.limit(b))
	}
	return func(yield func(record.Record, error) bool) {
		payload, err := record.Decompress(b.Payload(), b.Codec(), c.limit(b))
		left := b.Count()
		for ; err == nil && left > 0; left-- {
			var r record.Record
			rest, ok := r.Decode(payload)
			if !ok {
				break
			}
			payload = rest
			if !yield(r, nil) {
				return
			}
		}
		// The payload must have exactly as many records as the header says.
		if err == nil && (left != 0 || len(payload) > 0) {
			err = fmt.Errorf("the records do not match the header: %w", kerr.InvalidRecord)
		}
		if err != nil {
			yield(record.Record{}, fmt.Errorf("batch at offset %d: %w", b.BaseOffset(), err))
		}
	}
}

// messageRecords is batchRecords for a message in the old formats 0 and 1.
func (c *Chunk) messageRecords(m record.Message) iter.Seq2[record.MessageRecord, error] {
	all := m.Records(c.limit(record.Batch(m)))
	if !c.VisitorWaits || m.Codec() == record.None {
		return all
	}
	return func(yield func(record.MessageRecord, error) bool) {
		// Copy all records first. The end of that iteration frees the shared memory before the visitor sees a record.
		var copies []record.MessageRecord
		var failed error
		for r, err := range all {
			failed = err
			if err == nil {
				copies = append(copies, record.MessageRecord{
					Offset:    r.Offset,
					Timestamp: r.Timestamp,
					Key:       bytes.Clone(r.Key),
					Value:     bytes.Clone(r.Value),
				})
			}
		}
		for _, r := range copies {
			if !yield(r, nil) {
				return
			}
		}
		if failed != nil {
			yield(record.MessageRecord{}, failed)
		}
	}
}
