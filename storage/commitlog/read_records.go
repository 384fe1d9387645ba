package commitlog

import (
	"errors"
	"fmt"
	"io"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// ReadRecords is Read for consumers. Compaction can leave batches without records (see package
// cleaner). A range never begins with such a batch if records follow below upTo, because some
// clients do not get past a response without records. Followers need these batches, and use
// Read.
func (rd *Reader) ReadRecords(from int64, maxBytes int32, upTo int64, minOne bool) (Range, error) {
	r, err := rd.Read(from, maxBytes, upTo, minOne)
	if err != nil {
		return r, err
	}
	beginsWithEmptyBatch := r.firstBatchSize == record.HeaderSize
	if !beginsWithEmptyBatch {
		return r, nil
	}
	next, found, err := rd.skipEmptyBatches(from, min(upTo, rd.offsets.end.Load()))
	if err != nil {
		r.Release()
		return Range{}, rd.explainSkipError(from, err)
	}
	// The size can mislead: a message of an old format can be exactly as large as an empty batch.
	firstBatchHasRecords := found && next <= r.BaseOffset
	if !found || firstBatchHasRecords { // there is nothing to skip to, or nothing to skip
		return r, nil
	}
	r.Release()
	return rd.Read(next, maxBytes, upTo, minOne)
}

// skipEmptyBatches returns the base offset of the first batch that is not empty, and whose last offset is in [from, upTo).
func (rd *Reader) skipEmptyBatches(from, upTo int64) (base int64, found bool, err error) {
	err = rd.segments.retryIfReplaced(func(list []*segment) error {
		i, err := segmentOf(list, from)
		if err != nil {
			return err
		}
		for ; i < len(list) && list[i].base < upTo; i++ {
			h, ok, err := rd.findNonEmptyBatch(list[i], from)
			if err != nil {
				return err
			}
			if ok {
				base = h.base
				found = h.last < upTo
				return nil
			}
		}
		return nil
	})
	return base, found, err
}

// findNonEmptyBatch finds the first batch of a segment that is not empty, and whose last offset is ≥ offset. Damage counts as such
// a batch, so that no reader skips it.
func (rd *Reader) findNonEmptyBatch(s *segment, offset int64) (h header, found bool, err error) {
	view, err := rd.openView(s)
	if err != nil {
		return header{}, false, err
	}
	defer view.close()
	batches, err := view.verifyAt(offset)
	if err != nil {
		return header{}, false, err
	}
	defer batches.release()
	batches.in.chunk = 2 * blockSize
	for {
		p, err := batches.nextFrom(offset)
		switch {
		case errors.Is(err, io.EOF):
			return header{}, false, nil
		case err != nil:
			return header{}, false, err
		case p.damage != nil:
			return header{base: p.damage.From, last: p.damage.From}, true, nil
		case p.magic < 2 || p.batch.Count() > 0: // formats 0 and 1 have no empty batches
			return p.header, true, nil
		}
	}
}

// explainSkipError returns the error for a failure of skipEmptyBatches. Reads take no lock, so retention may have caused it.
func (rd *Reader) explainSkipError(from int64, err error) error {
	if rd.offsets.isRemote(from) {
		return rd.remoteError(from)
	}
	if start := rd.offsets.start.Load(); from < start || errors.Is(err, errRemoved) {
		return fmt.Errorf("read of %s at %d, but the log now starts at %d: %w", rd.status.partition, from, start, kerr.OffsetOutOfRange)
	}
	return rd.status.storageError("read", err)
}
