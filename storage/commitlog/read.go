package commitlog

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// Reader is the part of a log that finds batches by offset and by timestamp. A read does not block changes of the log, so retention,
// truncation and compaction can replace the list of segments meanwhile. The read then fails on a closed file. After an error, the
// methods therefore check whether such a change explains it.
//
// The parameters from and upTo are offsets.
type Reader struct {
	*core

	tail   tail   // remembers the positions of the newest batches
	newest newest // knows which records need no check for damage
	// loadedEnd is the end offset at which the log was loaded. This process has built the transaction indexes for the records from there on.
	loadedEnd atomic.Int64
}

// Read returns consecutive batches of one segment, so more batches may follow. The caller must release the range.
//
//   - It begins with the batch that contains the offset from, or with the next batch if there is a hole.
//   - It returns only batches that are completely below upTo, for example the high watermark. If there are none, the range
//     is empty.
//   - It returns at most maxBytes, so the last batch may be incomplete. If not even the first batch fits, Read returns nothing
//     or, with minOne, this whole batch.
//   - It checks the batches, unless they were appended a moment ago. The range ends before damage.
//
// Errors wrap kerr.OffsetOutOfRange if from is not between StartOffset and EndOffset, ErrRemote if it
// is below LocalStartOffset, ErrDamaged if it is damaged, otherwise kerr.KafkaStorageError.
func (rd *Reader) Read(from int64, maxBytes int32, upTo int64, minOne bool) (Range, error) {
	return rd.readWithin(readLimits{from: from, upTo: upTo, maxBytes: maxBytes, minOne: minOne})
}

func (rd *Reader) readWithin(limits readLimits) (Range, error) {
	from := limits.from
	end := rd.offsets.end.Load()
	start := rd.offsets.start.Load()
	if from < start || from > end {
		return Range{}, fmt.Errorf("read of %s at %d, but the log has offsets %d to %d: %w",
			rd.status.partition, from, start, end, kerr.OffsetOutOfRange)
	}
	if rd.offsets.isRemote(from) {
		return Range{}, rd.remoteError(from)
	}
	limits.upTo = min(limits.upTo, end)
	if from >= limits.upTo {
		return Range{}, nil
	}
	for {
		list := rd.segments.current.Load()
		r, err := rd.read(*list, limits)
		// After an error, find out whether the log has changed during the read.
		switch {
		case err == nil:
			return r, nil
		case rd.offsets.isRemote(from):
			return Range{}, rd.remoteError(from)
		case errors.Is(err, errRemoved), from < rd.offsets.start.Load(), limits.upTo > rd.offsets.end.Load():
			return Range{}, fmt.Errorf("read of %s at %d, but retention or truncation has removed offsets meanwhile: %w",
				rd.status.partition, from, kerr.OffsetOutOfRange)
		case rd.segments.current.Load() == list && !errors.Is(err, errTruncated): // nothing has changed, so the error is real
			return Range{}, rd.status.storageError("read", err)
		}
		// Compaction has replaced these segments, or a truncation has removed later offsets. So try again.
	}
}

func (rd *Reader) remoteError(offset int64) error {
	return fmt.Errorf("read of %s at %d: %w", rd.status.partition, offset, ErrRemote)
}

// errRemoved means that retention or truncation has just removed the segment of an offset.
var errRemoved = errors.New("the segment was removed")

// segmentOf returns the index of the segment that has an offset. If that segment was removed, it returns errRemoved and not
// the next segment. Otherwise a consumer would skip records without noticing.
func segmentOf(list []*segment, offset int64) (int, error) {
	if offset < list[0].base {
		return 0, errRemoved
	}
	return indexOfSegment(list, offset), nil
}

// read is one attempt of Read, on one list of segments.
func (rd *Reader) read(list []*segment, limits readLimits) (Range, error) {
	if rd.newest.has(limits.from) && rd.damage.Load() == nil {
		r, err := rd.readNewest(list, limits)
		if !isBadBatch(err) {
			return r, err
		}
	}
	return rd.readVerified(list, limits)
}

// readNewest reads without a check.
func (rd *Reader) readNewest(list []*segment, limits readLimits) (Range, error) {
	from, upTo := limits.from, limits.upTo
	i, err := segmentOf(list, from)
	if err != nil {
		return Range{}, err
	}
	for ; i < len(list) && list[i].base < upTo; i++ {
		s := list[i]
		endPosition, err := rd.sizeBelow(list, i, upTo)
		if err != nil {
			return Range{}, err
		}
		firstBatch, err := rd.locate(s, from, endPosition)
		if err != nil {
			return Range{}, err
		}
		available := endPosition - firstBatch.position
		if available <= 0 {
			continue // compaction has removed the end of the segment
		}
		limit := int64(limits.maxBytes)
		if limits.wholeOnly {
			limit = available
		} else if limits.minOne {
			limit = max(limit, firstBatch.size)
		}
		return s.openRange(firstBatch, limit, available)
	}
	return Range{}, nil
}

// sizeBelow returns the size of the part of a segment whose batches are completely below upTo.
func (rd *Reader) sizeBelow(list []*segment, i int, upTo int64) (int64, error) {
	s := list[i]
	if i+1 < len(list) && list[i+1].base <= upTo {
		return s.size.Load(), nil
	}
	p, err := rd.locate(s, upTo, s.size.Load())
	return p.position, err
}

// locate finds the first batch of a segment whose last offset is ≥ offset. If there is none
// before endPosition, it fails, or the returned position is ≥ endPosition. It tries two caches before it searches the segment.
func (rd *Reader) locate(s *segment, offset, endPosition int64) (batchLocation, error) {
	if p, cached := rd.tail.find(s, offset); cached {
		return p, nil
	}
	if p, cached := s.rangeEnds.find(offset); cached {
		return p, nil
	}
	return rd.searchNewest(s, offset, endPosition)
}

// errUnconfirmed makes Reader.read repeat a read of the newest records with a check for damage.
var errUnconfirmed = fmt.Errorf("the headers do not lead to the offset: %w", kerr.CorruptMessage)

// searchNewest is locate without the caches. Its way leads through older headers, which may be damaged. So each must continue the one
// before it, and the first must agree with the index.
func (rd *Reader) searchNewest(s *segment, offset, endPosition int64) (batchLocation, error) {
	indexed, from, err := s.indexes().offsets.lookup(offset)
	if err != nil {
		return batchLocation{}, err
	}
	if from < 0 || from >= endPosition {
		return batchLocation{}, errUnconfirmed
	}
	next, isConfirmed := s.base, false
	h, found, err := s.file.findBatch(from, endPosition, func(h header, _ []byte) (stop bool) {
		isConfirmed = h.base == next
		if h.position == from && from > 0 {
			isConfirmed = h.last == indexed
		}
		next = h.nextOffset()
		return !isConfirmed || h.last >= offset
	})
	if err == nil && !(found && isConfirmed && rd.newest.has(h.base)) {
		err = errUnconfirmed
	}
	return h.location(), err
}

// HeaderAt returns the header of the batch that Read would return first, or nil if there is none.
func (rd *Reader) HeaderAt(from, upTo int64) (record.Batch, error) {
	const maxBytes, minOne = 1, true // selects exactly one batch
	r, err := rd.Read(from, maxBytes, upTo, minOne)
	if err != nil {
		return nil, err
	}
	if r.Len == 0 {
		return nil, nil
	}
	defer r.Release()
	header := make(record.Batch, min(r.Len, record.HeaderSize))
	_, err = r.ReadAt(header, 0)
	return header, err
}
