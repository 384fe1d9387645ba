package commitlog

import "context"

// Close closes the log so that the next start needs no recovery. It has two steps. Finish writes the files, and then Close syncs them.
// A log needs no fsync if it was loaded without a recovery, and has not changed since.
//
// The clean-shutdown marker of a directory may be written only after all its logs were closed
// without error. Closing a log that has failed or was abandoned is an error. Closing it twice
// is not. On a full disk (see vfs.IsNoSpace) the log stays open and must be closed again or
// abandoned.
//
// Afterwards all methods return ErrClosed, except those that return offsets. A [Range] that an earlier read has returned
// stays readable until it is released.
func (l *Log) Close(ctx context.Context) error {
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	if err := ctx.Err(); err != nil {
		return err
	}
	if _, err := l.Finish(); err != nil {
		return err
	}
	if l.status.closedCleanly {
		return nil
	}
	if err := l.Flusher.syncAndAdvance(); err != nil {
		return err
	}
	l.status.closedCleanly = true
	l.segments.discard()
	return nil
}

// Finish does the writes of Close. It seals the active segment. It also writes the producers' state and the Metadata. Nothing can
// be appended afterwards.
//
// To close many logs, call Finish for all of them first, so that the file system can make them durable together.
// unsynced reports whether Close will have to wait for fsyncs.
func (l *Log) Finish() (unsynced bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.Err(); err != nil {
		return false, err
	}
	if l.status.closed {
		if l.status.abandoned {
			return false, ErrClosed
		}
		return false, nil // an earlier call has done the writes
	}
	s := l.segments.active()
	if s.indexes().txns.hasUnwritten() { // writing these entries may create the file of the transaction index
		l.dir.changed = true // the directory then needs an fsync
	}
	if l.Flusher.emptyAndUntouched {
		err = l.finishWithoutSync(s)
	} else {
		err = l.writeFinalFiles(s)
	}
	if err != nil {
		s.sealed = false // the log stays open, so the segment may be written again
		return false, err
	}
	l.status.closed = true
	return !s.synced || l.dir.changed, nil // loading sets s.synced, and any write to the segment clears it
}

// finishWithoutSync finishes a log that was empty when it was loaded, and is still untouched. Such a log has nothing to lose. So the
// method skips Metadata.write, which would save a new leader epoch. It also sets the flags that make Close skip the fsyncs of the
// segment s and of the directory.
// A broker with thousands of empty logs thus need not sync thousands of small files.
func (l *Log) finishWithoutSync(s *segment) error {
	if err := l.sealIfChanged(s); err != nil {
		return err
	}
	s.synced = true
	l.dir.changed = false
	return nil
}

// writeFinalFiles finishes a log that has records, or was touched, if only by a failed append. s is its active segment.
func (l *Log) writeFinalFiles(s *segment) error {
	end := l.offsets.end.Load()
	if end == 0 {
		// The broker's previous run may have closed this empty log with finishWithoutSync. Its files were then never synced,
		// although loading has set s.synced. So sync them now.
		s.synced = false
	}
	if err := l.sealIfChanged(s); err != nil {
		return err
	}
	if err := l.Producers.takeSnapshot(end); err != nil {
		return l.status.failUnlessFull("writing a producer snapshot", err)
	}
	if err := l.Metadata.write(); err != nil {
		return l.status.failUnlessFull("writing the metadata", err)
	}
	return nil
}

// sealIfChanged seals the active segment s, unless its files are still as the previous Close has left them.
func (l *Log) sealIfChanged(s *segment) error {
	if s.synced {
		return nil
	}
	if err := s.seal(); err != nil {
		return l.status.failUnlessFull("sealing a segment", err)
	}
	return nil
}

// Abandon closes the file descriptors without writing anything. It is for a directory that has
// failed, and for a log that is about to be deleted. It waits for operations that are under
// way. Afterwards the log uses no name in its directory any more, so the directory may be
// renamed.
func (l *Log) Abandon() {
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	l.mu.Lock()
	l.status.abandoned = !l.status.closedCleanly
	l.status.closed = true
	l.mu.Unlock()
	l.dir.abandon()
	l.segments.discard()
}

// Rename renames the log's directory, for example before its deletion. Reads and appends go on.
// The caller makes the new name durable by syncing the parent directory, which it can do once
// for many logs.
func (l *Log) Rename(dir string) error {
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.dir.rename(dir); err != nil {
		return l.status.storageError("renaming the directory", err)
	}
	return nil
}
