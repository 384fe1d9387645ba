package commitlog

import (
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// Flusher is the part of a log that makes records durable, and knows which ones are.
//
// Sync holds the log's syncMu throughout. It syncs the segments without mu, because mu blocks appends.
type Flusher struct {
	*core
	metadata  *Metadata
	producers *Producers

	// syncedOffset is the offset below which all records are durable. It is at most the end offset, and changes with mu held.
	syncedOffset atomic.Int64
	// recoveryPoint is the offset below which the indexes are durable too. After a crash, the log is checked from there. It changes
	// with mu held.
	recoveryPoint  atomic.Int64
	sealedUnsynced atomic.Bool // some sealed segment is not durable yet
	// emptyAndUntouched means that the log was empty when it was loaded and has not changed since, so Close has nothing to sync.
	// It is guarded by mu.
	emptyAndUntouched bool
	// commitSwitch is set only in a log that has just replaced another one, in a move to another log directory (Transfer.Finish). The
	// function records the switch on disk, so that this log is loaded after a crash, and not the old one. Each Sync calls it until it
	// has succeeded once, and fails if it fails. It is called and removed with syncMu held.
	commitSwitch atomic.Pointer[func() error]

	// The method Checkpoint (checkpoint.go), which syncs the active segment's indexes, raises these fields. They are guarded by mu.
	indexesDurableBelow  int64 // the active segment's indexes are durable below this offset; at most the end offset
	checkedPosition      int64 // recovery need not check the active segment below this position; at most its size
	lastCheckpointOffset int64 // the end offset at the last call of Checkpoint
}

// Sync makes everything below upTo durable. If upTo is beyond the end, that is everything,
// including the indexes of sealed segments. Callers share fsyncs: those that arrive during an
// fsync wait for it, and then the first of them syncs for all.
//
// After a failed fsync the state of the disk is unknown, and a successful repetition proves
// nothing. So every later append and every Sync fails. But if the disk is only too full for the
// topic's id or the leader epochs (see vfs.IsNoSpace), a later Sync may succeed. The error wraps
// kerr.KafkaStorageError.
func (f *Flusher) Sync(upTo int64) error {
	if f.syncedTo(upTo) {
		return nil
	}
	f.syncMu.Lock()
	defer f.syncMu.Unlock()
	if f.syncedTo(upTo) { // the previous holder of syncMu may have done the work
		return nil
	}
	return f.writeMetadataAndSync()
}

// syncedTo reports whether Sync(upTo) has nothing to do. It is false for a failed log, so that Sync goes on and returns the error.
func (f *Flusher) syncedTo(upTo int64) bool {
	if f.status.err() != nil || f.commitSwitch.Load() != nil {
		return false
	}
	synced := f.syncedOffset.Load()
	if synced >= upTo {
		return true
	}
	// upTo may be beyond the end. Then all records must be durable, and the indexes of sealed segments too.
	return synced >= f.offsets.end.Load() && !f.sealedUnsynced.Load()
}

// SealedUnsynced reports whether some sealed segments are not durable. They hold back the
// recovery point until the next Sync of the whole log. Kafka syncs them in the background after each roll.
func (f *Flusher) SealedUnsynced() bool { return f.sealedUnsynced.Load() }

// writeMetadataAndSync does the work of Sync. The caller holds syncMu.
func (f *Flusher) writeMetadataAndSync() error {
	err := f.writeMetadata()
	if err == nil {
		return f.syncAndAdvance()
	}
	if vfs.IsNoSpace(err) {
		if switchErr := f.switchDespiteFullDisk(); switchErr != nil {
			return switchErr
		}
	}
	return err
}

// writeMetadata writes the topic's id and the leader epochs, if their files are outdated.
func (f *Flusher) writeMetadata() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.status.checkOpen(); err != nil {
		return err
	}
	if err := f.metadata.write(); err != nil {
		return f.status.failUnlessFull("writing the metadata", err)
	}
	return nil
}

// switchDespiteFullDisk completes a pending switch (see commitSwitch). A disk that is too full for the metadata must not
// hold up the switch to this log, which frees the old log's disk. The switch is safe, because recovery finds the epochs in the
// records, and the controller sends the topic's id again. The synced offset does not move.
func (f *Flusher) switchDespiteFullDisk() error {
	if f.commitSwitch.Load() == nil {
		return nil
	}
	return f.syncFiles(f.takeUnsynced(nil))
}

// syncAndAdvance syncs the log's files, and then raises the synced offset and the recovery point. The caller holds syncMu.
func (f *Flusher) syncAndAdvance() error {
	var buffer [2]unsyncedSegment // saves most syncs an allocation
	files := f.takeUnsynced(buffer[:])
	if err := f.syncFiles(files); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, u := range files.segments {
		if u.wasSealed { // otherwise its indexes were not synced
			u.segment.synced = true
		}
	}
	f.syncedOffset.Store(max(f.syncedOffset.Load(), files.endOffset))
	f.advanceRecoveryPoint()
	return nil
}
