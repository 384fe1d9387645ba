package commitlog

import (
	"errors"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// This file empties a log. The type truncation (truncate.go) does the work.

// TruncateFullyAndStartAt empties the log, which then begins and ends at offset.
func (l *Log) TruncateFullyAndStartAt(offset int64) error {
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.status.checkOpen(); err != nil {
		return err
	}
	return truncation{log: l, save: saveNothing}.emptyAndStartAt(offset)
}

// emptyAndStartAt does the work of TruncateFullyAndStartAt. The removal of the old segments is durable before the new one is
// created, so that a crash never leaves both.
func (t truncation) emptyAndStartAt(offset int64) error {
	l := t.log
	if err := l.Durability.leave(); err != nil {
		return l.status.fail("truncating", err)
	}
	l.Flusher.emptyAndUntouched = false // this flag lets Close skip the sync of an untouched log, but now the files change
	list := l.segments.list()
	l.Compactor.onEmptied()
	defer l.beginTruncation()()
	l.offsets.reset(offset) // first, so that no reader looks for data that is being removed
	l.Reader.loadedEnd.Store(0)
	l.noteTruncation(0) // a move to another log directory must start over, because the producers' state is gone, too
	if err := l.Retention.deleted.saveThenDropAll(slices.Backward(list), t.save); err != nil {
		return l.status.fail("truncating", err)
	}
	t.forgetCommitted()
	l.endDamage(func(damage) bool { return true }, replicastatus.DamageRemoved, removedByTruncation)
	if err := errors.Join(l.dir.remove(damageFile), l.startEmpty(offset)); err != nil {
		return l.status.fail("truncating", err)
	}
	if err := l.dir.syncOrFail(); err != nil {
		return err
	}
	if err := l.Metadata.writeCheckpoints(); err != nil {
		return l.status.fail("truncating", err)
	}
	return nil
}

// startEmpty creates the first segment of a log that begins and ends at offset. The loader calls it too, so it resets the offsets
// itself.
func (l *Log) startEmpty(offset int64) error {
	l.offsets.reset(offset)
	if err := l.Producers.snapshots.dropIf(func(int64) bool { return true }); err != nil {
		return err
	}
	if err := l.Metadata.clearEpochs(); err != nil {
		return err
	}
	if err := l.forgetRemote(); err != nil {
		return err
	}
	s, err := l.createFirst(offset)
	if err != nil {
		return err
	}
	s.releaseEmptyIndexes() // an empty segment needs no memory and no descriptors for them
	l.dir.changed = true
	l.Producers.reset(offset)
	l.segments.publish([]*segment{s})
	l.Reader.tail.reset(s, offset, 0)
	l.offsets.setHighWatermark(offset)
	l.Flusher.reset(offset)
	return nil
}

// forgetRemote keeps a later load from looking for the remote records of an emptied log. It removes the file that marks the log as
// tiered. It also makes sure that the old leader epochs are gone from the disk, because a load would think that they describe records
// in remote storage.
//
// Call it after Metadata.clearEpochs, and before the log gets its new segment.
func (l *Log) forgetRemote() error {
	if !l.tierState.loadsAsTiered() { // neither the marker file nor the configuration makes a load look for remote records
		return nil
	}
	newStart := l.EndOffset()                        // the caller has already reset the offsets
	if !l.tierState.hasMarkerFile && newStart == 0 { // there is no file to remove, and no earlier offset that could be remote
		return nil
	}
	if l.Metadata.epochs.dirty { // the disk was too full for clearEpochs to rewrite the file, so it still has the old epochs
		if err := l.dir.remove(epochsFile); err != nil {
			return err
		}
	}
	if err := l.tierState.removeMarkerFile(); err != nil {
		return err
	}
	return l.dir.syncOrFail()
}

// createFirst creates the only segment of a log. A log cannot do without one. If the disk is full, createFirst therefore removes
// the files of deleted segments, which normally stay for a while, and tries again.
func (l *Log) createFirst(offset int64) (*segment, error) {
	const hasTxns = false
	s := l.segments.newSegment(offset, hasTxns)
	err := s.create(l.Config())
	if vfs.IsNoSpace(err) && len(l.Retention.deleted.files) > 0 {
		if err = l.Retention.deleted.removeAll(); err != nil {
			return nil, l.segments.undoCreate(s, err)
		}
		err = s.create(l.Config())
	}
	if err != nil {
		return nil, l.segments.undoCreate(s, err)
	}
	return s, nil
}
