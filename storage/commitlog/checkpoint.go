package commitlog

import "errors"

// A checkpoint moves the recovery point into the active segment, so that recovery does not have to read the whole segment.

// UncheckedBytes returns how many bytes of the active segment recovery would have to check
// after a crash.
func (f *Flusher) UncheckedBytes() (bytes int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.segments.active().size.Load() - f.checkedPosition
}

// Checkpoint makes everything durable that is in the log when it begins, including the active
// segment's indexes and the producers' state. It raises the recovery point to there, so that
// recovery only reads what comes later.
//
// It costs several fsyncs, but appends go on during them. If the disk is too full for its writes (see vfs.IsNoSpace), the
// recovery point stays where it is, and the caller may try again.
func (f *Flusher) Checkpoint() error {
	f.syncMu.Lock()
	defer f.syncMu.Unlock()
	// f.mu blocks appends, so it must not be held during the fsyncs. prepareCheckpoint takes and releases it.
	s, end, size, err := f.prepareCheckpoint()
	if err != nil {
		return err
	}
	if err := f.writeMetadataAndSync(); err != nil {
		return err
	}
	if err := s.syncIndexes(); err != nil {
		return f.status.fail("syncing an index", err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.indexesDurableBelow = end
	if s == f.segments.active() { // the log may have begun a new segment meanwhile
		f.checkedPosition = size
	}
	f.advanceRecoveryPoint()
	return f.dropCheckpointed(end)
}

// prepareCheckpoint writes the index entries and the producers' state that are only in memory, without syncing them. It returns
// the active segment, the log end offset and the segment's size at that moment.
func (f *Flusher) prepareCheckpoint() (s *segment, end, size int64, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.status.checkOpen(); err != nil {
		return nil, 0, 0, err
	}
	s = f.segments.active()
	end = f.offsets.end.Load()
	// Writing the transaction index below may create its file. The next sync must then include the directory.
	if !f.dir.changed && s.indexes().txns.hasUnwritten() {
		f.dir.changed = true
	}
	offsetsErr := s.indexes().offsets.flush()
	timesErr := s.indexes().times.flush()
	txnsErr := s.indexes().txns.flush()
	if err := errors.Join(offsetsErr, timesErr, txnsErr); err != nil {
		return nil, 0, 0, f.status.failUnlessFull("writing an index", err)
	}
	if err := f.producers.takeSnapshot(end); err != nil {
		return nil, 0, 0, f.status.failUnlessFull("writing a producer snapshot", err)
	}
	return s, end, s.size.Load(), nil
}

// dropCheckpointed removes the producer snapshot of the previous checkpoint, because the new one at end replaces it. If a segment
// begins at the old offset, the snapshot belongs to that segment too, and stays. The caller holds mu.
func (f *Flusher) dropCheckpointed(end int64) error {
	old := f.lastCheckpointOffset
	f.lastCheckpointOffset = end
	if old == 0 || old >= end { // there was no checkpoint before, or the log has not grown since
		return nil
	}
	if hasSegmentAt(f.segments.list(), old) {
		return nil
	}
	if err := f.producers.snapshots.drop(old); err != nil {
		return f.status.fail("removing a producer snapshot", err)
	}
	return nil
}
