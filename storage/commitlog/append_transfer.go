package commitlog

import (
	"errors"
	"math"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// This file appends to the target of a Transfer (transfer.go).

// appendTransferred appends a range of one of the source's segments. It copies the bytes from file to file, and then reads the batch
// headers to update the target's state. It returns how many bytes it has appended. That is 0 if the source was truncated meanwhile.
func (a *appender) appendTransferred(r *Range, t *Transfer) (copied int, err error) {
	sourceSegmentEnd := t.source.segments.nextBase(r.segment, t.source.EndOffset())
	a.mu.Lock()
	defer a.mu.Unlock()
	if err := a.status.checkOpen(); err != nil {
		return 0, err
	}
	if err := a.checkSpace(Ordinary, r.Len); err != nil {
		return 0, err
	}
	a.flusher.emptyAndUntouched = false // the log is no longer as it was loaded
	if err := a.metadata.write(); err != nil {
		return 0, a.status.failUnlessFull("writing the metadata", err)
	}
	if err := a.rollForTransfer(r, sourceSegmentEnd); err != nil {
		return 0, err
	}
	s := a.segments.active()
	position := s.size.Load()
	file, err := s.file.acquire()
	if err != nil {
		return 0, a.status.storageError("copying", err)
	}
	defer s.file.release()
	err = vfs.Copy(file, position, r.File.(vfs.File), r.Pos, int64(r.Len))
	sourceTruncated := t.truncation.isPending()
	if err != nil || sourceTruncated {
		// Remove the copied bytes. After an error they are incomplete. A truncated source may have been overwritten while it was read.
		if terr := file.Truncate(position); terr != nil {
			return 0, a.status.fail("taking back a part of a copy", errors.Join(err, terr))
		}
		if err != nil {
			return 0, a.status.storageError("copying", err)
		}
		return 0, nil
	}
	end, err := a.noteTransferred(s, file, position, position+int64(r.Len))
	if err != nil {
		return 0, err
	}
	if end < position+int64(r.Len) { // the range ends with an incomplete batch
		if err := file.Truncate(end); err != nil {
			return 0, a.status.fail("copying", err)
		}
	}
	err = a.metadata.copyEpochsUpToEnd(&t.source.Metadata)
	return int(end - position), err
}

// rollForTransfer begins a new segment if the range r needs one. The caller holds mu.
func (a *appender) rollForTransfer(r *Range, sourceSegmentEnd int64) error {
	s := a.segments.active()
	lastOffset := sourceSegmentEnd - 1 // the last offset of r is not known yet, so assume the highest possible one
	needsRoll, err := s.needsRollForTransfer(r, lastOffset)
	if err != nil {
		return a.status.fail("reading an index", err)
	}
	if !needsRoll {
		return nil
	}
	// A segment stores offsets as 32-bit distances from its base offset, and the function fits tests that. Compaction can leave a
	// larger hole than that between the target's end and r. The new segment then begins after the hole.
	newBase := a.offsets.end.Load()
	if !fits(newBase, lastOffset) {
		newBase = r.BaseOffset
	}
	if s.base == newBase { // s is still empty, and a new segment would be no different
		return nil
	}
	return a.roll(newBase)
}

// needsRollForTransfer reports whether the range r does not fit into s or its indexes, or begins a segment of the source.
func (s *segment) needsRollForTransfer(r *Range, lastOffset int64) (bool, error) {
	if !fits(s.base, lastOffset) {
		return true, nil
	}
	size := s.size.Load()
	if size == 0 {
		return false, nil
	}
	offsetsFull, offsetsErr := s.indexes().offsets.full()
	timesFull, timesErr := s.indexes().times.full()
	if err := errors.Join(offsetsErr, timesErr); err != nil {
		return false, err
	}
	beginsSourceSegment := r.Pos == 0
	tooLarge := size > math.MaxInt32-int64(r.Len)
	return beginsSourceSegment || tooLarge || offsetsFull || timesFull, nil
}

// noteTransferred updates indexes, producers and offsets for the batches between two positions of the active segment. It returns the
// position where the last whole batch ends. Any error stops the log for good.
func (a *appender) noteTransferred(s *segment, file vfs.File, from, to int64) (end int64, err error) {
	s.synced = false
	interval := a.cfg.Load().IndexIntervalBytes
	last := max(a.offsets.end.Load(), s.base) - 1
	hasHole := false
	sc := scan(file, from, to)
	defer sc.close()
	end = from
	for {
		h, more, err := sc.next()
		if err != nil {
			return end, a.status.fail("copying", err)
		}
		if !more {
			break
		}
		if err := checkOffsets(s.base, last, h); err != nil {
			return end, a.status.fail("copying", err)
		}
		if err := s.addToIndexes(h, last+1, interval); err != nil {
			return end, a.status.fail("copying", err)
		}
		if err := a.noteTransferredBatch(s, file, h, &sc); err != nil {
			return end, a.status.fail("copying", err)
		}
		hasHole = hasHole || h.followsHole(last+1)
		last = h.last
		end = h.position + h.size
	}
	if hasHole {
		if err := a.dir.noteHoles(last + 1); err != nil && !vfs.IsNoSpace(err) { // without the note, a recovery at worst drops a batch, which is fetched again
			return end, a.status.fail("copying", err)
		}
	}
	a.producers.updateFirstUnstable()
	s.size.Store(end)
	a.offsets.end.Store(last + 1)
	return end, nil
}

// noteTransferredBatch adds one batch to the cache of the newest batches (tail), and to the producers' state.
func (a *appender) noteTransferredBatch(s *segment, file vfs.File, h header, sc *scanner) error {
	a.reader.tail.add(s, h)
	if h.magic < 2 {
		return nil
	}
	b := record.Batch(sc.rawHeader())       // only the batch's header, which is enough for an ordinary batch
	if b.HasProducerID() && b.IsControl() { // a transaction marker: only its record says whether it commits or aborts
		b = make([]byte, h.size)
		if err := readFull(file, b, h.position); err != nil {
			return err
		}
	}
	return a.producers.update(s, b)
}
