package commitlog

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// TruncateTo removes everything from offset on. A batch that contains offset is removed as a
// whole. The high watermark, start offset and recovery point are lowered to the new end. If the
// log already ends at offset or before, no record is removed. But an epoch that begins at the
// end is: this broker led in it without writing anything, and other leaders may not know it.
//
// When it returns, the removal is durable. Otherwise a power loss could bring old batches back
// behind new ones, and no checksum would show it.
func (l *Log) TruncateTo(offset int64) error {
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkOpen(); err != nil {
		return err
	}
	if end := l.end.Load(); offset >= end {
		if err := l.epochsChanged(l.epochs.truncateEnd(end)); err != nil {
			return l.fail("writing the leader epochs", err)
		}
		return nil
	}
	if offset < l.list()[0].base {
		return l.startOverAt(offset)
	}
	if err := l.truncate(offset); err != nil {
		return l.fail("truncating", err)
	}
	return nil
}

// truncate does the work of TruncateTo. The order matters for a crash. Segments are removed
// from the last one backward, so that the rest is always a beginning of the log. The epochs
// come last, because loading truncates them to the log's end.
func (l *Log) truncate(offset int64) error {
	// Update the offsets first, so that no reader looks for data that is being removed.
	list := l.list()
	keep := max(0, floor(list, offset)) + 1
	s := list[keep-1]
	size := s.size.Load()
	h, found, err := s.find(offset, size)
	if err != nil {
		return err
	}
	end := offset
	if found {
		// Followers and clients only know whole batches, so the log ends where this batch
		// begins.
		end, size = min(offset, h.base), h.position
	}
	l.lowerOffsets(end)
	l.publish(slices.Clip(list[:keep]))
	l.tail.reset(s, end, size)
	s.size.Store(size)
	l.checked = min(l.checked, size)

	if err := l.dropAll(slices.Backward(list[keep:])); err != nil {
		return err
	}
	if err := l.dropSnapshots(func(at int64) bool { return at > end }); err != nil {
		return err
	}
	if err := s.truncate(end, size); err != nil {
		return err
	}
	if err := l.rebuildProducers(end); err != nil {
		return err
	}
	if err := l.epochsChanged(l.epochs.truncateEnd(end)); err != nil {
		return err
	}
	if err := l.syncDir(); err != nil {
		return err
	}
	return l.reportTruncation()
}

// reportTruncation calls onTruncate. If the disk is too full for the checkpoints, it is called
// again before anything is appended.
func (l *Log) reportTruncation() error {
	if l.onTruncate == nil {
		return nil
	}
	err := l.onTruncate()
	if l.truncateUnreported = vfs.NoRoom(err); l.truncateUnreported {
		return nil
	}
	return err
}

// lowerOffsets lowers all offsets that are above end.
func (l *Log) lowerOffsets(end int64) {
	l.hwMu.Lock()
	defer l.hwMu.Unlock()
	for _, o := range []interface {
		Load() int64
		Store(int64)
	}{&l.highWatermark, &l.start, &l.synced, &l.recoveryPoint, &l.cleaned} {
		if o.Load() > end {
			o.Store(end)
		}
	}
	l.truncations++
	l.unstableHW = min(l.unstableHW, end)
	l.indexed = min(l.indexed, end)
	l.end.Store(end)
	l.noteTruncation(end)
}

// truncate truncates a segment's files. It becomes the active segment.
func (s *segment) truncate(end, size int64) error {
	if err := s.offsets.truncate(end); err != nil {
		return err
	}
	if err := s.times.truncate(end); err != nil {
		return err
	}
	if err := s.txns.truncate(end); err != nil {
		return err
	}
	if err := s.file.truncate(size); err != nil {
		return err
	}
	s.rangeEnds.clear()
	if err := s.file.sync(); err != nil {
		return err
	}
	s.sealed, s.synced, s.sinceIndex, s.allocated = false, false, 0, 0
	if size == 0 {
		s.created, s.firstKnown = time.Now(), false
	}
	return s.findMaxTimestamp(size)
}

// findMaxTimestamp finds the greatest timestamp of a truncated segment: the last one in the
// index, or a greater one after it.
func (s *segment) findMaxTimestamp(size int64) error {
	newest, err := s.times.last()
	if err != nil {
		return err
	}
	_, from, err := s.offsets.lookup(newest.offset)
	if err != nil {
		return err
	}
	s.setMaxTimestamp(newest)
	return s.file.eachHeader(from, size, func(h header) { newest = s.raiseMaxTimestamp(newest, h) })
}

// TruncateFullyAndStartAt empties the log, which then begins and ends at offset.
func (l *Log) TruncateFullyAndStartAt(offset int64) error {
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkOpen(); err != nil {
		return err
	}
	return l.startOverAt(offset)
}

// startOverAt does its work. The removal of the old segments is durable before the new one is
// created, so that a crash never leaves both.
func (l *Log) startOverAt(offset int64) error {
	l.unchangedEmpty = false
	list := l.list()
	l.truncations++
	l.cleaned.Store(notCleaned)
	l.start.Store(offset) // update the offsets for readers first
	l.end.Store(offset)
	l.noteTruncation(0) // what the log knew about producers is gone, too
	if err := l.dropAll(slices.Backward(list)); err != nil {
		return l.fail("truncating", err)
	}
	if err := l.startEmpty(offset); err != nil {
		return l.fail("truncating", err)
	}
	if err := l.syncDir(); err != nil {
		return err
	}
	if err := l.reportTruncation(); err != nil {
		return l.fail("truncating", err)
	}
	return nil
}

// startEmpty creates the first segment of a log that begins and ends at offset.
func (l *Log) startEmpty(offset int64) error {
	l.start.Store(offset)
	l.end.Store(offset)
	if err := l.dropSnapshots(func(int64) bool { return true }); err != nil {
		return err
	}
	if err := l.epochsChanged(l.epochs.clear()); err != nil {
		return err
	}
	s, err := l.createFirst(offset)
	if err != nil {
		return err
	}
	l.dirChanged = true
	l.producers.Reset(offset)
	l.publish([]*segment{s})
	l.tail.reset(s, offset, 0)
	l.hwMu.Lock()
	l.highWatermark.Store(offset)
	l.hwMu.Unlock()
	l.synced.Store(offset)
	l.recoveryPoint.Store(min(l.recoveryPoint.Load(), offset))
	l.unstableHW = offset
	l.indexed, l.checked = offset, 0
	l.firstUnstable.Store(noUnstableOffset)
	return nil
}

// createFirst creates the only segment of a log. A log needs one, so on a full disk it first
// removes the deleted files that are still there.
func (l *Log) createFirst(offset int64) (*segment, error) {
	s := l.newSegment(offset, false)
	err := s.create(l.Config())
	if vfs.NoRoom(err) && len(l.deleted) > 0 {
		if err = l.removeDeleted(l.deleted); err != nil {
			return nil, l.undoCreate(s, err)
		}
		l.deleted = nil
		err = s.create(l.Config())
	}
	if err != nil {
		return nil, l.undoCreate(s, err)
	}
	return s, nil
}
