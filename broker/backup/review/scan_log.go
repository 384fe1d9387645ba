package review

import (
	"context"
	"errors"
	"math"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// eachRecord passes the records of a coordinator's log to the callback. It goes on after a batch that it cannot read.
func eachRecord(ctx context.Context, log *commitlog.Log, use func(record.Record)) error {
	var unreadable error
	err := eachBatch(ctx, log, func(b record.Batch) bool {
		if b.Magic() != 2 || b.IsControl() { // skip old message formats and transaction markers
			return true
		}
		for r, err := range b.Records(record.MaxDecompressed(log.Config().MaxMessageBytes)) {
			if err != nil {
				unreadable = err
				break
			}
			use(r)
		}
		return true
	})
	return errors.Join(err, unreadable)
}

// eachBatch passes the local batches of a log to the callback, in order, until the callback returns false.
func eachBatch(ctx context.Context, log *commitlog.Log, use func(record.Batch) bool) error {
	var buf []byte
	from := log.LocalStartOffset()
	size := int32(4 << 10) // most searches end at the first batch, so the reads begin small
	for from < log.EndOffset() && ctx.Err() == nil {
		const atLeastOneBatch = true // even if it is larger than size
		r, err := log.Reader.Read(from, size, math.MaxInt64, atLeastOneBatch)
		if err != nil {
			return err
		}
		buf, err = r.AppendTo(buf[:0])
		r.Release()
		if err != nil {
			return err
		}
		b, rest, err := record.NextEntry(buf)
		if err != nil {
			return err
		}
		for err == nil { // an incomplete batch ends the loop, and the next read begins with it
			from = max(from+1, record.EntryEnd(b)) // always advances, even if a batch has wrong offsets
			if !use(b) {
				return nil
			}
			b, rest, err = record.NextEntry(rest)
		}
		size = min(4*size, 1<<20)
	}
	return nil
}
