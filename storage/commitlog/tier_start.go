package commitlog

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/storage/producerstate"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// A new replica of a tiered partition does not fetch the records that only remote storage has. Its log starts after them, and
// gets only their leader epochs and the producers' state. This file installs those, so that a crash at any point is harmless.

// remotePart is all that a log keeps of its remote records, which have the offsets from logStart to localStart − 1.
type remotePart struct {
	logStart   int64
	localStart int64
	epochs     []epochStart // the leader epochs of these offsets
	snapshot   []byte       // the producers' state at localStart
}

// StartAt empties the log, and lets its local records start at localStart. The log start offset becomes logStart, and only remote
// storage has the records from there to localStart − 1. epochs (a leader epoch checkpoint) and snapshot (a producer snapshot) are the
// files of the remote segment that ends at localStart − 1. If they are invalid, nothing changes.
//
// The change is durable. A crash or a full disk leaves one of three states: the old log without some of its last segments, an empty
// log, or the complete new log. It never leaves a log that continues at localStart but lacks the epochs or the producers.
func (l *Log) StartAt(localStart, logStart int64, epochs, snapshot []byte) error {
	part, err := parseRemotePart(localStart, logStart, epochs, snapshot)
	if err != nil {
		return fmt.Errorf("start %s at offset %d: %w", l.status.partition, localStart, err)
	}
	return part.install(l)
}

// CheckStartAt returns the error that Log.StartAt returns for invalid arguments.
func CheckStartAt(localStart, logStart int64, epochs, snapshot []byte) error {
	_, err := parseRemotePart(localStart, logStart, epochs, snapshot)
	return err
}

// parseRemotePart checks the arguments of StartAt. It keeps only the epochs of the offsets from logStart to localStart − 1.
func parseRemotePart(localStart, logStart int64, checkpoint, snapshot []byte) (remotePart, error) {
	if logStart < 0 || logStart > localStart {
		return remotePart{}, fmt.Errorf("the log start offset is %d", logStart)
	}
	epochs, err := parseEpochs(checkpoint)
	if err != nil {
		return remotePart{}, err
	}
	epochs = epochsBelow(epochsFrom(epochs, logStart), localStart)
	if len(epochs) == 0 && logStart < localStart { // "that offset" in the message is localStart
		return remotePart{}, fmt.Errorf("%w: it has no epoch below that offset", errInvalidEpochsFile)
	}
	producers, err := producerstate.Decode(snapshot)
	if err != nil {
		return remotePart{}, err
	}
	for _, p := range producers {
		last, hasBatch := p.LastBatch()
		if p.TxnFirstOffset >= localStart || (hasBatch && last.LastOffset >= localStart) {
			return remotePart{}, fmt.Errorf("%w: producer %d has later records", producerstate.ErrSnapshot, p.ID)
		}
	}
	return remotePart{logStart: logStart, localStart: localStart, epochs: epochs, snapshot: snapshot}, nil
}

// install does the work of StartAt in three durable steps:
//
//  1. It empties the log, which then begins and ends at part.logStart.
//  2. It writes the snapshot and the epochs. If a crash follows, loading the log removes them, because they are past its end.
//  3. It replaces the empty segment with one at part.localStart.
func (part remotePart) install(l *Log) error {
	const doing = "starting after the remote records"
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.status.checkOpen(); err != nil {
		return err
	}
	t := truncation{log: l, save: saveNothing}
	if err := t.emptyAndStartAt(part.logStart); err != nil {
		return err
	}
	if err := part.writeFiles(l); err != nil {
		// The log stays empty, and stays usable if the disk is only full. The new snapshot might have been written, but does not
		// describe the empty log. So remove all snapshots, and make that durable before the next append.
		if dropErr := l.Producers.snapshots.dropIf(func(int64) bool { return true }); dropErr != nil {
			return l.status.fail(doing, dropErr)
		}
		l.Metadata.syncDirBeforeAppend()
		return l.status.failUnlessFull(doing, err)
	}
	if err := part.commit(l); err != nil {
		return l.status.fail(doing, err)
	}
	return nil
}

// writeFiles writes the files of the second step. After an error the log has no new epochs.
func (part remotePart) writeFiles(l *Log) error {
	if err := l.Metadata.write(); err != nil {
		return err
	}
	if err := l.tierState.createMarkerFile(); err != nil {
		return err
	}
	if err := l.Producers.snapshots.writeDurably(part.localStart, part.snapshot); err != nil {
		return err
	}
	if err := vfs.ReplaceFile(l.dir.fs, l.dir.join(epochsFile), formatEpochs(part.epochs)); err != nil {
		return err
	}
	return l.dir.syncOrFail()
}

// commit does the third step, and brings the log's state in memory up to date.
func (part remotePart) commit(l *Log) error {
	if part.logStart < part.localStart { // otherwise the empty segment is at part.localStart already
		if err := part.replaceSegment(l); err != nil {
			return err
		}
	}
	// Rebuild the producers before the offsets move, so that the last stable offset never passes an open transaction.
	if err := l.Producers.rebuild(part.localStart); err != nil {
		return err
	}
	l.Metadata.epochs.replace(part.epochs)
	l.Metadata.epochs.dirty = false // writeFiles has stored them
	l.offsets.skipRemote(part.localStart)
	l.Flusher.reset(part.localStart)
	return l.Metadata.writeCheckpoints()
}

// replaceSegment durably replaces the only segment with one at part.localStart.
func (part remotePart) replaceSegment(l *Log) error {
	old := l.segments.active()
	defer old.discard()
	if err := l.Retention.deleted.drop(old); err != nil {
		return err
	}
	s, err := l.createFirst(part.localStart)
	if err != nil {
		return err
	}
	l.segments.publish([]*segment{s})
	l.Reader.tail.reset(s, part.localStart, 0) // the cached positions of the newest batches belong to the old segment
	return l.dir.syncOrFail()
}

// remotePart returns the remote part of this log. It serves a move to another log directory (see Transfer). The new log there installs
// the part, so that only the local segments have to be copied. ok is false if the log has no remote records.
func (t *Tier) remotePart() (part remotePart, ok bool, err error) {
	t.syncMu.Lock()
	defer t.syncMu.Unlock()
	epochs := t.metadata.epochs.all()
	part = remotePart{logStart: t.offsets.start.Load(), localStart: t.offsets.remoteEnd.Load()}
	if part.logStart >= part.localStart {
		return remotePart{}, false, nil
	}
	part.epochs = epochsBelow(epochsFrom(epochs, part.logStart), part.localStart)
	if part.snapshot, _, err = t.producers.stateAtSegmentBase(part.localStart); err != nil {
		return remotePart{}, false, t.status.storageError("reading a producer snapshot", err)
	}
	return part, true, nil
}
