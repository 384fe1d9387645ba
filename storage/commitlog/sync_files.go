package commitlog

// unsyncedFiles lists what must be synced to make a log durable up to endOffset. The list is made with the log's mu held. The fsyncs
// then run without mu, so that appends go on.
type unsyncedFiles struct {
	endOffset  int64
	segments   []unsyncedSegment
	snapshots  []int64 // the offsets of producer snapshots
	dirChanged bool
}

type unsyncedSegment struct {
	segment   *segment
	wasSealed bool // its indexes were complete, and it took no more appends
}

// takeUnsynced returns the files that are not durable. The caller holds syncMu, and must pass them to syncFiles.
// The list of segments uses the memory of buffer, which may be nil.
func (f *Flusher) takeUnsynced(buffer []unsyncedSegment) unsyncedFiles {
	f.mu.Lock()
	defer f.mu.Unlock()
	segments := buffer[:0]
	for _, s := range f.segments.list() {
		if !s.synced {
			segments = append(segments, unsyncedSegment{segment: s, wasSealed: s.sealed})
		}
	}
	snapshots := f.producers.snapshots.takeUnsynced()
	dirChanged := f.dir.changed
	f.dir.changed = false
	return unsyncedFiles{endOffset: f.offsets.end.Load(), segments: segments, snapshots: snapshots, dirChanged: dirChanged}
}

// syncFiles makes the files durable. If the log has just moved here from another log directory, it then commits that switch.
func (f *Flusher) syncFiles(files unsyncedFiles) error {
	for _, u := range files.segments {
		if err := f.syncSegment(u.segment, u.wasSealed); err != nil {
			return err
		}
	}
	for _, at := range files.snapshots {
		if err := f.producers.snapshots.sync(at); err != nil {
			return err
		}
	}
	if files.dirChanged {
		if err := f.dir.syncOrFail(); err != nil {
			return err
		}
	}
	if commitSwitch := f.commitSwitch.Load(); commitSwitch != nil {
		if err := (*commitSwitch)(); err != nil {
			return f.status.failUnlessFull("taking the place of another log", err)
		}
		f.commitSwitch.Store(nil)
	}
	return nil
}

// syncRecordsLocked makes all records durable, but not their indexes. The caller holds syncMu and mu.
func (f *Flusher) syncRecordsLocked() error {
	end := f.offsets.end.Load()
	if f.SyncedOffset() >= end {
		return nil
	}
	for _, s := range segmentsFrom(f.segments.list(), f.SyncedOffset()) {
		const withIndexes = false
		if err := f.syncSegment(s, withIndexes); err != nil {
			return err
		}
	}
	if err := f.dir.syncOrFail(); err != nil {
		return err
	}
	f.syncedOffset.Store(end)
	return nil
}

// syncSegment makes a segment's data durable. It syncs the indexes only if the segment is
// sealed, because recovery trusts them only then.
func (f *Flusher) syncSegment(s *segment, sealed bool) error {
	if err := s.file.sync(); err != nil {
		return f.status.fail("syncing a segment", err)
	}
	if !sealed {
		return nil
	}
	if err := s.syncIndexes(); err != nil {
		return f.status.fail("syncing an index", err)
	}
	return nil
}
