package search

import (
	"bytes"
	"fmt"
	"iter"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// Producers wait for the memory of decompressed batches, so nobody may wait for a schema registry while a batch is
// open. If the decoder can wait, a reader takes a copy first. The console has only a few readers at a time.

// records is [record.Batch.Records].
func (c *chunk) records(b record.Batch) iter.Seq2[record.Record, error] {
	if !c.decoderWaits || b.Codec() == record.None {
		return b.Records(maxDecompressed(b))
	}
	return func(yield func(record.Record, error) bool) {
		payload, err := record.Decompress(b.Payload(), b.Codec(), maxDecompressed(b))
		left := b.Count()
		for ; err == nil && left > 0; left-- {
			r, rest, ok := record.Cut(payload)
			if !ok {
				break
			}
			if payload = rest; !yield(r, nil) {
				return
			}
		}
		if err == nil && (left != 0 || len(payload) > 0) {
			err = fmt.Errorf("the records do not match the header: %w", kerr.InvalidRecord)
		}
		if err != nil {
			yield(record.Record{}, fmt.Errorf("batch at offset %d: %w", b.BaseOffset(), err))
		}
	}
}

// messageRecords is [record.Message.Records].
func (c *chunk) messageRecords(m record.Message) iter.Seq2[record.MessageRecord, error] {
	all := m.Records(maxDecompressed(record.Batch(m)))
	if !c.decoderWaits || m.Codec() == record.None {
		return all
	}
	return func(yield func(record.MessageRecord, error) bool) {
		var copies []record.MessageRecord
		var failed error
		for r, err := range all {
			if failed = err; err == nil {
				copies = append(copies, record.MessageRecord{Offset: r.Offset, Timestamp: r.Timestamp, Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)})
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
