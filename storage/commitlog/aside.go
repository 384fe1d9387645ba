package commitlog

import (
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// Aside sets aside the records that a truncation removes. Its methods are called with the log's locks held, and may only read
// the log's offsets. The saved records are durable when a method returns. A full disk is no error: the method logs what it
// could not save, and the truncation goes on.
type Aside interface {
	// Begin is called first. It makes Log.CommittedOffset durable: the highest value that the high watermark has had. If a crash
	// interrupts the truncation, the next attempt thus knows that the records it has yet to remove were committed.
	Begin() error
	// Copy keeps the batches that begin at a position of a file.
	Copy(batches Removed, from vfs.File, position int64) error
	// Move keeps a synced file that has only these batches. It may rename the file.
	Move(batches Removed, path string) error
}

// Removed describes the batches that a truncation removes from one segment.
type Removed struct {
	Partition   protocol.TopicPartition
	First, Last int64 // offsets
	Bytes       int64
	Damaged     bool // the bytes have failed a check, so they need not be whole batches
}

// SetAsideAndTruncateTo is like TruncateTo. But if it removes a committed record, it passes all removed records to [Options.Aside],
// even those that seem uncommitted, because CommittedOffset may be out of date. With assumeCommitted, every record counts as
// committed. Records below the log start offset, or only in remote storage, are not set aside.
//
// The segment that contains offset is truncated in place, so its records are copied first. Later segments are moved as whole
// files. After a crash, each record is in the log, or set aside, or both.
func (l *Log) SetAsideAndTruncateTo(offset int64, assumeCommitted bool) error {
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.status.checkOpen(); err != nil {
		return err
	}
	firstAside := max(offset, l.LocalStartOffset()) // LocalStartOffset is the first offset that can be read from the disk
	committed := l.CommittedOffset()
	removesCommitted := firstAside < committed || (assumeCommitted && firstAside < l.EndOffset())
	if l.aside == nil || !removesCommitted {
		return truncation{log: l, save: saveNothing}.truncateTo(offset)
	}
	if err := l.aside.Begin(); err != nil {
		return l.status.storageError("setting records aside", err)
	}
	return l.truncateSettingAside(offset, firstAside, committed)
}

// losesAllSegments reports whether SetAsideAndTruncateTo(offset) removes every local segment. Suppose that the first one begins at
// 100. A truncation to 99 removes them all. So does one to 100, unless remote storage has records below 100. The log must keep
// those, so the first segment stays, and is emptied in place.
func (l *Log) losesAllSegments(offset int64) bool {
	firstBase := l.BaseOffset()
	return offset < firstBase || (offset == firstBase && !l.offsets.hasRemote())
}

// truncateSettingAside truncates the log to offset, and saves the records from firstAside on. committed is the log's CommittedOffset.
// The caller holds syncMu and mu.
func (l *Log) truncateSettingAside(offset, firstAside, committed int64) error {
	affected := segmentsFrom(l.segments.list(), firstAside)
	toMove := l.describeRemoved(affected)
	losesAll := l.losesAllSegments(offset)

	// Moving a file is cheaper than copying its records. But the oldest affected segment must be copied if it stays in the log, or if
	// only a part of it is set aside.
	oldest := affected[0]
	if !losesAll || firstAside != oldest.base {
		if err := l.copyAside(oldest, toMove[oldest], firstAside); err != nil {
			return l.status.storageError("setting records aside", err)
		}
		delete(toMove, oldest)
	}

	// CommittedOffset normally follows the high watermark, which the truncation lowers before it moves the segments.
	// rememberCommitted keeps CommittedOffset at its present value until the segments are moved.
	l.offsets.rememberCommitted(committed)
	moveSegment := func(s *segment) error {
		batches, found := toMove[s]
		if !found { // the segment is empty, or its records have been copied or are not set aside
			return nil
		}
		return s.moveAside(l.aside, batches)
	}
	t := truncation{log: l, save: moveSegment} // it calls save for each segment that it removes
	switch {
	case !losesAll:
		return t.truncateTo(offset)
	case l.offsets.hasRemote():
		return t.truncateTo(offset) // removes all segments, and chooses where a tiered log starts again
	default:
		return t.emptyAndStartAt(offset) // removes all segments, even one that begins exactly at offset
	}
}

// describeRemoved describes all batches of each segment that is not empty. list has the last segments of the log.
func (l *Log) describeRemoved(list []*segment) map[*segment]Removed {
	removed := map[*segment]Removed{}
	for i, s := range list {
		segmentEnd := l.EndOffset()
		if i+1 < len(list) {
			segmentEnd = list[i+1].base
		}
		if size := s.size.Load(); size > 0 {
			removed[s] = Removed{Partition: l.status.partition, First: s.base, Last: segmentEnd - 1, Bytes: size}
		}
	}
	return removed
}

// copyAside copies the batch that contains the offset first, and all later batches of the segment. batches describes the whole segment.
func (l *Log) copyAside(s *segment, batches Removed, first int64) error {
	end, position, err := l.endAfterTruncation(s, first)
	if err != nil {
		return err
	}
	size, err := s.file.size() // a damaged file may be shorter than the segment
	batches.First = end        // the batch may begin before first
	batches.Bytes = min(batches.Bytes, size) - position
	if err != nil || batches.Bytes <= 0 { // the segment has no batch from there on
		return err
	}
	return s.file.with(func(file vfs.File) error { return l.aside.Copy(batches, file, position) })
}

// moveAside passes the segment's file to aside, which may rename it. The segment is no longer in the list.
func (s *segment) moveAside(aside Aside, batches Removed) error {
	if err := s.file.truncate(batches.Bytes); err != nil { // removes preallocated space after the last batch
		return err
	}
	if err := s.file.sync(); err != nil {
		return err
	}
	return s.file.handOver(func(path string) error { return aside.Move(batches, path) })
}
