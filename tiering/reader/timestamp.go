package reader

import (
	"context"
	"errors"
	"math"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/wire"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/storage/remote/objects"
)

var notFound = replica.ListedOffset{Offset: -1, Timestamp: -1, LeaderEpoch: -1}

// OffsetForTimestamp finds the first record whose timestamp is at least the given one. It searches the remote segments, in the
// offset range [from, log.LocalStart). It implements replica.RemoteReader.
func (r *Reader) OffsetForTimestamp(ctx context.Context, log replica.RemoteLog, timestamp, from int64) (replica.ListedOffset, error) {
	for from < log.LocalStart {
		s, last, err := r.find(ctx, log, from)
		if err != nil {
			r.cache.updateReadStatusAt(ctx, log.Partition, from, err)
			return notFound, err
		}
		if s.MaxTimestamp >= timestamp {
			search := timeSearch{reader: r, log: log, timestamp: timestamp, from: from, upTo: min(last+1, log.LocalStart)}
			found, err := search.searchSegment(ctx, s)
			if err != nil {
				return found, err
			}
			if found.Offset >= 0 {
				return found, nil
			}
		}
		from = last + 1
	}
	return notFound, nil
}

// timeSearch looks in one segment for the first record in [from, upTo) whose timestamp is at least the given one.
type timeSearch struct {
	reader     *Reader
	log        replica.RemoteLog
	timestamp  int64
	from, upTo int64
	hint       *timeEntry // the entry of the time index at which the scan begins, or nil
	// The index could be damaged. So searchBatch checks that the scan's first batch has the hint's timestamp, and then sets hintConfirmed.
	hintConfirmed bool
}

// timeEntry is an entry of a time index: the batch with the offset has the greatest timestamp so far.
type timeEntry struct{ timestamp, offset int64 }

var errWrongHint = errors.New("the time index does not match the batches")

// searchSegment begins at an entry of the time index, and falls back to a full scan if that entry is wrong.
func (t *timeSearch) searchSegment(ctx context.Context, s *remote.Segment) (replica.ListedOffset, error) {
	if s.Size > minLoad { // a smaller segment is downloaded at once, so its index would save nothing
		err := t.reader.indexes.read(ctx, s, objects.TimeIndex, func(index []byte) error {
			t.chooseHint(index, s.Start)
			return nil
		})
		if err != nil && !isBadObject(err) { // the search also works if the index is damaged or missing
			t.reader.cache.reportFailure(ctx, s, t.from, err)
			return notFound, err
		}
	}
	if t.hint != nil {
		found, err := t.scan(ctx, t.hint.offset)
		if t.hintConfirmed {
			return found, err
		}
		if err != nil && !errors.Is(err, errWrongHint) {
			return found, err
		}
		t.hint = nil // the hint is wrong, or led to no batch, so scan without it
	}
	return t.scan(ctx, t.from)
}

// chooseHint takes the last entry of a time index that is older than the timestamp. It takes none if the index is out
// of order.
func (t *timeSearch) chooseHint(index []byte, base int64) {
	last := timeEntry{-1, -1}
	best := last
	for ; len(index) >= timeEntrySize; index = index[timeEntrySize:] {
		// An entry is a timestamp of 8 bytes, and an offset of 4 bytes that counts from the segment's base offset.
		e := timeEntry{wire.Int64(index), base + int64(wire.Int32(index[8:]))}
		if e.timestamp < last.timestamp || e.offset < last.offset {
			return
		}
		last = e
		if e.timestamp < t.timestamp && e.offset < t.upTo {
			best = e
		}
	}
	if best.offset > t.from { // otherwise the hint would skip nothing
		t.hint = &best
	}
}

// scan searches the batches from an offset on, one at a time.
func (t *timeSearch) scan(ctx context.Context, offset int64) (replica.ListedOffset, error) {
	for offset < t.upTo {
		req := replica.RemoteRead{
			Offset:  offset,
			UpTo:    math.MaxInt64,
			MinOne:  true, // with a MaxBytes of 0, this reads exactly one batch
			Partial: true, // the search might not use the batches after it, so the first download can be small
		}
		read, err := t.reader.ReadAndWait(ctx, t.log, req)
		if err != nil {
			return notFound, err
		}
		found, err := t.searchBatch(ctx, &read.Range)
		read.Range.Release()
		if err == nil {
			err = ctx.Err()
		}
		switch {
		case err != nil:
			return found, err
		case found.Offset >= 0:
			return found, nil
		case read.Next <= offset: // the read has made no progress, so end the scan without a result
			return found, nil
		}
		offset = read.Next
	}
	return notFound, nil
}

// searchBatch searches a range that has one batch or none.
func (t *timeSearch) searchBatch(ctx context.Context, r *commitlog.Range) (found replica.ListedOffset, err error) {
	if r.Len == 0 {
		return notFound, nil
	}
	head := make([]byte, min(r.Len, record.HeaderSize))
	if _, err := r.ReadAt(head, 0); err != nil {
		return notFound, err
	}
	h, _, _ := commitlog.ParseBatchHeader(head)
	if t.hint != nil && !t.hintConfirmed {
		if t.hint.timestamp != h.MaxTimestamp {
			return notFound, errWrongHint
		}
		t.hintConfirmed = true
	}
	if h.MaxTimestamp < t.timestamp {
		return notFound, nil
	}
	// This semaphore bounds the memory: only one search at a time holds a copy of a batch.
	if err := t.reader.batchCopySlot.Acquire(ctx); err != nil {
		return notFound, err
	}
	defer t.reader.batchCopySlot.Release()
	batch, err := r.AppendTo(nil)
	if err != nil {
		return notFound, err
	}
	found.LeaderEpoch = h.Epoch
	found.Offset, found.Timestamp, err = commitlog.FindRecord(batch, func(offset, timestamp int64) bool {
		return timestamp >= t.timestamp && offset >= t.from && offset < t.upTo
	})
	return found, err
}
