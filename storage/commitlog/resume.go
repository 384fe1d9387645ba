package commitlog

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// This file lets the recovery after a crash begin in the middle of a segment, at the recovery point. The batches below that offset
// are durable, so only the later batches are checked. (Kafka checks the whole segment and rebuilds its indexes, which takes minutes
// for a thousand partitions with segments of a gigabyte.)
// The recovery point advances to an offset within a segment at a clean stop, and once a minute if the log has grown by 64 MiB.
//
// The index entries below the recovery point are kept. But the crash may have lost or damaged the last of them. So the indexes are
// first cut back to their valid entries, and then completed from the batches.

// errIndexesUnusable means that the indexes do not lead to the recovery point. Only resume sees this error.
var errIndexesUnusable = errors.New("the indexes cannot be used")

// resume restores the segment's indexes, its greatest timestamp and the log's end offset to their state at the recovery point,
// and returns the position of that point in the file. If the indexes cannot be used, it empties them and returns 0, the beginning
// of the segment.
func (rc *recovery) resume(s *segment, point int64) (position int64, err error) {
	s.synced = false // the recovery changes the indexes, so they need another sync
	if point > s.base {
		position, err := rc.resumeAt(s, point)
		if !errors.Is(err, errIndexesUnusable) {
			return position, err
		}
		if s.size.Load() > recoveryBuffer { // a small segment is checked quickly
			rc.status.logger().Warn("checking a segment from its beginning, because its indexes do not reach the recovery point",
				"file", s.file.path(), "offset", point)
		}
	}
	return 0, rc.beginIndexRebuild(s)
}

// resumeAt is resume for a recovery point above the segment's base offset. The error may be errIndexesUnusable.
func (rc *recovery) resumeAt(s *segment, point int64) (position int64, err error) {
	ends, err := s.truncateIndexes(point)
	if err != nil {
		return 0, err
	}
	file, err := s.file.acquire()
	if err != nil {
		return 0, err
	}
	defer s.file.release()
	endOffset, position, err := rc.scanToPoint(s, file, ends, point)
	if err != nil {
		return 0, err
	}
	rc.offsets.end.Store(endOffset)
	if err := s.truncateTxnsToValid(endOffset); err != nil {
		return 0, err
	}
	if position == 0 { // the scan has found no batch below the recovery point
		return 0, errIndexesUnusable
	}
	return position, nil
}

// scanToPoint reads the batch headers from the ends of the indexes up to the recovery point. That shows whether the entries match
// the batches, and adds the entries that are missing. It returns the offset and the position after the last batch that begins below
// the point. The error may be errIndexesUnusable.
func (rc *recovery) scanToPoint(s *segment, file vfs.File, ends indexEnds, point int64) (endOffset, endPosition int64, err error) {
	size := s.size.Load()
	if ends.offsetEntry.position >= size { // the offset index points beyond the file
		return 0, 0, errIndexesUnusable
	}
	s.setMaxTimestamp(ends.timeEntry)
	// A crash can lose the unsynced entries of one index and keep those of the other. Begin at the earlier of the two ends, so that
	// no greater timestamp is missed.
	startPosition := min(ends.timeEntryPosition, ends.offsetEntry.position)
	batches := durableBatches{segment: s, scanner: scan(file, startPosition, size), recoveryPoint: point, endOffset: s.base}
	defer batches.scanner.close()
	if !ends.offsetIndexIsEmpty() {
		if err := batches.skipIndexed(ends); err != nil {
			return 0, 0, err
		}
	}
	if err := batches.indexRemaining(ends, rc.options.Config.IndexIntervalBytes); err != nil {
		return 0, 0, err
	}
	return batches.endOffset, batches.endPosition, nil
}

// durableBatches reads the headers of a segment's batches that begin below the recovery point.
type durableBatches struct {
	segment       *segment
	scanner       scanner
	recoveryPoint int64

	endOffset, endPosition int64 // where the batches that were read so far end
}

// next returns the next header. more is false at the recovery point. If the file has no valid batches up to there, the error is
// errIndexesUnusable.
func (d *durableBatches) next() (h header, more bool, err error) {
	h, more, err = d.scanner.next()
	switch {
	case errors.Is(err, kerr.CorruptMessage):
		return header{}, false, errIndexesUnusable
	case err != nil:
		return header{}, false, err
	case !more && d.endOffset < d.recoveryPoint: // the file ends too early
		return header{}, false, errIndexesUnusable
	case !more || h.base >= d.recoveryPoint:
		return header{}, false, nil
	case checkOffsets(d.segment.base, d.endOffset-1, h) != nil: // the batch cannot follow the previous one
		return header{}, false, errIndexesUnusable
	case h.nextOffset() > d.recoveryPoint: // the point lies between two batches, so the header is wrong
		return header{}, false, errIndexesUnusable
	}
	d.endOffset = h.nextOffset()
	d.endPosition = h.position + h.size
	return h, true, nil
}

// skipIndexed reads up to the last batch in the offset index, which must be exactly where its entry says. On the way it raises the
// segment's greatest timestamp.
func (d *durableBatches) skipIndexed(ends indexEnds) error {
	greatest := ends.timeEntry
	for {
		h, more, err := d.next()
		if err != nil {
			return err
		}
		isEarlier := h.position < ends.offsetEntry.position
		isLastIndexed := h.position == ends.offsetEntry.position && h.last == ends.offsetEntry.last
		if !more || (!isEarlier && !isLastIndexed) { // the batch of the entry is not there
			return errIndexesUnusable
		}
		greatest = d.segment.raiseMaxTimestamp(greatest, h)
		if isLastIndexed {
			d.segment.bytesSinceEntry = h.size
			return nil
		}
	}
}

// indexRemaining adds the remaining batches to the indexes, as an append does. interval is index.interval.bytes.
func (d *durableBatches) indexRemaining(ends indexEnds, interval int32) error {
	for {
		due := d.endOffset
		h, more, err := d.next()
		if err != nil || !more {
			return err
		}
		// An empty offset index is right as long as no batch needs an entry. Otherwise the index has lost not just its last entries,
		// but all of them, and the segment is checked from its beginning.
		needsEntry := d.segment.bytesSinceEntry > int64(interval)
		if needsEntry && ends.offsetIndexIsEmpty() {
			return errIndexesUnusable
		}
		if err := d.segment.addToIndexes(h, due, interval); err != nil {
			return err
		}
	}
}
