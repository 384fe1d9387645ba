package deadletters

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// This file handles a record that has become too large for its topic.

// compressor is a kgo.Compressor whose codec can change. The zero value uses snappy.
type compressor struct{ codec atomic.Int32 }

// Compress uses the best level of the codec.
func (c *compressor) Compress(_ *bytes.Buffer, src []byte, _ ...kgo.CompressFlag) ([]byte, kgo.CompressionCodecType) {
	codec := cmp.Or(record.Codec(c.codec.Load()), record.Snappy)
	const bestLevel = math.MaxInt8 // record.Compress lowers it to the codec's highest level
	out, err := record.Compress(nil, src, codec, bestLevel)
	if err != nil || len(out) >= len(src) {
		return src, kgo.CodecNone
	}
	return out, kgo.CompressionCodecType(codec)
}

func isTooLarge(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
}

// commitFitting sends the records of p.batch in one transaction, which also commits newPosition.
//
// A single record may have barely fitted into its topic originally, and be too large now that it also has the [SourceHeader],
// which names its letter. commitFitting then retries with better compression, and finally without that header. Dropping the
// header is the last resort, because without it a run after an interruption cannot recognize that the record was sent.
func (p *partitionRun) commitFitting(ctx context.Context, newPosition position) error {
	attempt := func(codec record.Codec, records ...*kgo.Record) error {
		ctx, cancel := context.WithTimeout(ctx, p.Timeout)
		defer cancel()
		p.compressor.codec.Store(int32(codec))
		return commit(ctx, p.Producer, admin.PositionGroup(p.Group), records, newPosition)
	}
	// Each attempt is a transaction of its own.
	err := attempt(record.Snappy, p.batch.records...)
	if !isTooLarge(err) {
		return err // success, or a failure that has nothing to do with the size
	}
	if len(p.batch.records) != 1 {
		return err // the attempts below are only for a single record
	}
	r := p.batch.records[0]
	withoutSourceHeader := r.Headers[:len(r.Headers)-1] // it is always the last header
	for _, headers := range [][]kgo.RecordHeader{r.Headers, withoutSourceHeader} {
		// gzip comes first, because more clients can read it
		for _, codec := range []record.Codec{record.Gzip, record.Zstd} {
			again := &kgo.Record{Topic: r.Topic, Partition: r.Partition, Key: r.Key, Value: r.Value, Headers: headers}
			if err := attempt(codec, again); !isTooLarge(err) {
				return err
			}
		}
	}
	// The record does not fit in any form, so stop at its letter. The batch has only this record, but may also list letters that were
	// skipped.
	p.sentCount-- // the letter was counted when it joined the batch
	letter := p.batch.letters[slices.IndexFunc(p.batch.letters, Letter.isToBeSent)]
	letter.Outcome = TooLarge
	return &StoppedError{letter}
}
