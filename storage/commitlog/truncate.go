package commitlog

import (
	"errors"
	"io"
	"slices"
)

// TruncateTo removes everything from offset on. A batch that contains offset is removed as a
// whole. The high watermark, start offset and recovery point are lowered to the new end. If the
// log already ends at offset or before, no record is removed. Even then, a leader epoch that begins at the log's
// end is removed: this broker led in that epoch without writing anything, so other leaders may not know the epoch.
//
// There is a special case: the record at offset is only in remote storage. The log cannot continue there, because it does not know the
// producers' state at offset. So it becomes empty at its log start offset, and the follower starts over like a new replica. That
// also removes committed records below offset, which Log.LostBelow reports afterwards.
//
// The removal of records is durable when TruncateTo returns. Without that, a power loss could bring old batches
// back behind new ones, and no checksum would show it.
func (l *Log) TruncateTo(offset int64) error {
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.status.checkOpen(); err != nil {
		return err
	}
	return truncation{log: l, save: saveNothing}.truncateTo(offset)
}

// truncation removes the end of a log, or all of it. The caller of its methods holds the log's syncMu and mu.
type truncation struct {
	log *Log
	// save is called before a segment is removed as a whole. SetAsideAndTruncateTo uses it to set committed records aside.
	save saveFunc
}

func (t truncation) truncateTo(offset int64) error {
	l := t.log
	if end := l.offsets.end.Load(); offset >= end {
		l.Metadata.dropEmptyEpoch(end)
		return nil
	}
	if start := l.StartOffset(); offset > start && l.offsets.isRemote(offset) {
		l.offsets.lostBelow.Store(offset)
		return t.emptyAndStartAt(start)
	}
	if offset < l.segments.list()[0].base { // no segment remains
		return t.emptyAndStartAt(offset)
	}
	if err := t.withinSegment(offset); err != nil {
		return l.status.fail("truncating", err)
	}
	return nil
}

// withinSegment truncates the log at an offset in one of its segments. The order matters for a crash. Segments are removed
// from the last one backward, so that the remaining ones never have a hole. The file of the leader epochs (l.Metadata)
// is truncated last, because a load after a crash removes the epochs past the log's end anyway.
func (t truncation) withinSegment(offset int64) error {
	l := t.log
	if err := l.Durability.leave(); err != nil {
		return err
	}
	list := l.segments.list()
	i := max(0, indexOfSegment(list, offset)) // the index of the segment that contains offset
	end, size, err := l.endAfterTruncation(list[i], offset)
	if err != nil {
		return err
	}
	if err := t.cutSegments(list[:i+1], list[i+1:], end, size); err != nil {
		return err
	}
	t.forgetCommitted()
	if err := l.forgetRemovedDamage(removedByTruncation); err != nil {
		return err
	}
	if err := l.Producers.truncateEnd(end); err != nil {
		return err
	}
	if err := l.Metadata.truncateEnd(end); err != nil {
		return err
	}
	if err := l.dir.syncOrFail(); err != nil {
		return err
	}
	return l.Metadata.writeCheckpoints() // now, and not only in the background: they must have the lowered offsets
}

// cutSegments drops the removed segments, and gives the last remaining one its new end offset and size.
func (t truncation) cutSegments(remaining, removed []*segment, end, size int64) error {
	l, s := t.log, remaining[len(remaining)-1]
	defer l.beginTruncation()()
	// Update the state in memory first, so that no reader looks for data that is being removed.
	l.Flusher.truncate(end, size)
	l.Compactor.onTruncated(end)
	l.offsets.truncate(end)
	l.noteTruncation(end) // tells a Transfer, which may be moving the log to another directory
	l.segments.publish(slices.Clip(remaining))
	l.Reader.tail.reset(s, end, size)
	s.size.Store(size)
	lower(&l.Reader.loadedEnd, end)

	if err := l.Retention.deleted.saveThenDropAll(slices.Backward(removed), t.save); err != nil {
		return err
	}
	if err := l.Producers.snapshots.dropIf(func(at int64) bool { return at > end }); err != nil {
		return err
	}
	return s.truncate(end, size)
}

const removedByTruncation = "a truncation has removed the records"

// endAfterTruncation returns the end offset and the size that a truncation to offset gives a segment. Followers and clients only
// know whole batches, so a batch that contains offset is removed as a whole. So is damage.
func (c *core) endAfterTruncation(s *segment, offset int64) (end, size int64, err error) {
	view, err := c.openView(s)
	if err != nil {
		return 0, 0, err
	}
	defer view.close()
	firstRemoved, err := view.pieceAt(offset)
	// If offset lies in a hole that compaction has left, the batch is not found or begins later. The segment then ends at offset.
	if errors.Is(err, io.EOF) {
		return offset, view.size, nil
	}
	if firstRemoved.damage != nil {
		_ = view.report(firstRemoved.damage) // the truncation ends it
		firstRemoved.base = firstRemoved.damage.From
	}
	return min(offset, firstRemoved.base), firstRemoved.position, err
}

// forgetCommitted lowers CommittedOffset, the highest offset that the log has known as committed, to the log's new end. It also
// requests a checkpoint. Call it only once the removed records are gone from the files: if a crash leaves them there, the
// checkpoint must still say that they were committed.
func (t truncation) forgetCommitted() {
	t.log.offsets.forgetCommittedPastEnd()
	t.log.status.observer.OffsetsMoved()
}
