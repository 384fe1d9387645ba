package commitlog

import (
	"slices"
)

// Open opens the log in o.Dir. It creates a new log if the directory does not exist or is
// empty. A log without a clean stop is recovered: every batch from the recovery point on is
// checked, an end that the crash has damaged is truncated, and the indexes are rebuilt. Then the journal is replayed.
//
// Errors wrap kerr.KafkaStorageError.
func Open(o Options) (*Log, error) {
	l := newLog(o)
	ld := loader{log: l, options: o}
	if err := ld.load(); err != nil {
		l.Abandon()
		return nil, l.status.storageError("loading", err)
	}
	l.Durability.journal = o.Journal // only now, because the replay must add no entries
	return l, nil
}

// loader fills the parts of a new Log from its directory. Nobody else has the log yet.
type loader struct {
	log         *Log
	options     Options
	toRecover   map[int64]recoveryKind // the segments that must be recovered, by base offset; loadSegments fills it
	replay      replay
	logIsUnused bool // the log was created, but never written to; see isUnused

	// recoveredOrReplaced means that the log was recovered, or replaces an older one. Its files are then not durable yet.
	recoveredOrReplaced bool
}

// load reads the log's files, recovers the segments that need it, and makes sure that the log has a segment. Only then is the
// log's end known, so adjusting everything else to that end comes last.
func (ld *loader) load() error {
	found, err := ld.log.dir.list()
	if err != nil {
		return err
	}
	if err := ld.readFiles(found); err != nil {
		return err
	}
	ld.logIsUnused = ld.isUnused(found)
	ld.findEntries(found.journalNumber)
	if err := ld.newRecovery().run(); err != nil {
		return err
	}
	if err := ld.dropAllSegmentsIfUnusable(); err != nil {
		return err
	}
	if err := ld.loadUnknownEnd(found.endUnknown); err != nil { // see Tier.EndUnknown
		return err
	}
	ld.recoveredOrReplaced = len(ld.toRecover) > 0 // toRecover still lists the segments that have just been recovered
	if err := ld.ensureSegment(found); err != nil {
		return err
	}
	if err := ld.initPartsAtLogEnd(); err != nil {
		return err
	}
	if err := ld.restoreDamage(found); err != nil {
		return err
	}
	if err := ld.syncDirAfterRecovery(); err != nil {
		return err
	}
	if err := ld.replay.run(); err != nil {
		return err
	}
	ld.compareWithCheckpoints()
	return ld.writeTierFiles()
}

// readFiles loads what the recovery needs: the topic's id, the segments, the start offset and the leader epochs. It also removes
// files that do not belong to the log any more.
func (ld *loader) readFiles(found listing) error {
	l, o := ld.log, ld.options
	l.tierState.hasMarkerFile = found.tiered
	hasSnapshots := slices.ContainsFunc(found.files, func(f diskFile) bool { return f.suffix == snapshotSuffix })
	l.Producers.snapshots.mayExist.Store(hasSnapshots)
	// A crash may have interrupted a compaction while it was replacing segments.
	files, err := l.dir.finishReplacement(found.files)
	if err != nil {
		return err
	}
	if found.hasTopicID {
		if err := l.Metadata.loadTopicID(); err != nil {
			return err
		}
	}
	if err := ld.loadSegments(files); err != nil {
		return err
	}
	// If the disk has lost synced records, empty segments after them would hide the loss: the log would seem to end at the base
	// offset of the last segment.
	if err := ld.dropEmptySegmentsAfterLoss(); err != nil {
		return err
	}
	l.offsets.start.Store(o.StartOffset)
	if list := l.segments.list(); len(list) > 0 {
		l.offsets.start.Store(max(o.StartOffset, list[0].base))
	}
	if err := ld.dropStraySnapshots(); err != nil {
		return err
	}
	if err := l.Metadata.loadEpochs(&l.segments, found.hasEpochs, o.lostNothing()); err != nil {
		return err
	}
	ld.loadRemoteRange()
	return nil
}

// findEntries looks the log up in the journal. number is that of its journalIDFile, or 0.
func (ld *loader) findEntries(number uint64) {
	ld.replay = replay{log: ld.log, contents: ld.options.Journaled}
	if number == 0 {
		return
	}
	ld.log.Durability.setNumber(number)
	if ld.options.Journaled != nil {
		ld.replay.entries = ld.options.Journaled.Of(ld.log.Durability.id)
	}
}

func (ld *loader) newRecovery() *recovery {
	l := ld.log
	return &recovery{
		core:        &l.core,
		metadata:    &l.Metadata,
		producers:   &l.Producers,
		deleted:     &l.Retention.deleted,
		options:     ld.options,
		toRecover:   ld.toRecover,
		logIsUnused: ld.logIsUnused,
		journaled:   ld.replay,
	}
}

// dropAllSegmentsIfUnusable removes all segments in two cases:
//   - The log ends below its checkpointed start offset.
//   - A crash has interrupted a "bootstrap", in which a new replica of a tiered log skips the records in remote storage. The log has
//     an empty segment after those records, but lacks their leader epochs and producer state.
func (ld *loader) dropAllSegmentsIfUnusable() error {
	l, start := ld.log, ld.options.StartOffset
	switch {
	case len(l.segments.list()) == 0:
		return nil
	case l.EndOffset() < start:
		l.status.logger().Warn("the log ends before its start offset, so its files are lost; starting an empty log",
			"end", l.EndOffset(), "start", start)
	case ld.isUnfinishedBootstrap():
		l.status.logger().Warn("a crash has interrupted the start of a tiered replica; starting an empty log",
			"end", l.EndOffset(), "start", start)
	default:
		return nil
	}
	// Remove the last segment first, so that a crash leaves no hole between the others.
	if err := l.Retention.deleted.dropAll(slices.Backward(l.segments.list())); err != nil {
		return err
	}
	l.segments.publish(nil)
	return nil
}

// ensureSegment starts an empty log if there is no segment.
func (ld *loader) ensureSegment(found listing) error {
	if len(ld.log.segments.list()) > 0 {
		return nil
	}
	if err := ld.log.startEmpty(ld.options.StartOffset); err != nil {
		return err
	}
	// The new log needs a sync if it replaces an older one.
	hasOldRecoveryPoint := ld.options.RecoveryPoint > 0
	hadOldFiles := len(found.files) > 0 // only a sync keeps removed files from coming back
	if hasOldRecoveryPoint || hadOldFiles {
		ld.recoveredOrReplaced = true
	}
	return nil
}

// initPartsAtLogEnd sets up what depends on the log's end offset: the leader epochs, the synced offset, the high watermark, the
// progress of compaction and the producers' state. It removes the epochs and snapshots beyond that end.
func (ld *loader) initPartsAtLogEnd() error {
	l, o := ld.log, ld.options
	isClean := o.Clean && !ld.recoveredOrReplaced // the log is as a clean stop has left it
	end := l.offsets.end.Load()
	l.Reader.tail.reset(l.segments.active(), end, l.segments.active().size.Load())
	if err := l.Metadata.truncateEnd(end); err != nil {
		return err
	}
	l.Metadata.truncateStart(l.StartOffset())
	if epochs := l.Metadata.epochs.entries; len(epochs) > 0 {
		l.Retention.startByEpochs = epochs[0].offset
	}
	if err := l.Metadata.extendFirstEpoch(); err != nil {
		return err
	}
	l.Flusher.load(isClean, o.RecoveryPoint)
	l.Flusher.emptyAndUntouched = end == 0 && !ld.recoveredOrReplaced // an empty, durable log needs no sync at Close
	l.offsets.setHighWatermark(o.HighWatermark)
	if o.CleanedOffset > end {
		l.Compactor.cleaned.Store(notCleaned) // the log has lost a part of what was compacted, so compaction starts over
	}
	l.Reader.loadedEnd.Store(end)
	if err := l.Producers.snapshots.dropIf(func(at int64) bool { return at > end }); err != nil {
		return err
	}
	return l.Producers.load(isClean)
}

// compareWithCheckpoints finds out whether the log has lost records. It follows the replay, which gives the log its final end.
func (ld *loader) compareWithCheckpoints() {
	l, o := ld.log, ld.options
	l.AdvanceHighWatermark(o.HighWatermark)
	ld.reportShortLog()
	if o.HighWatermark > max(l.EndOffset(), l.LostBelow()) {
		l.offsets.lostBelow.Store(o.HighWatermark) // committed records are missing; see Log.LostBelow
	}
}

// restoreDamage adds the stored damage to that which the recovery has found, and stores both.
func (ld *loader) restoreDamage(found listing) error {
	l := ld.log
	if found.damaged {
		if err := l.loadDamage(); err != nil {
			return err
		}
	}
	if found.damaged && !l.Damaged() {
		return l.saveDamage()
	}
	return l.forgetRemovedDamage(removedByTruncation)
}

// syncDirAfterRecovery syncs the directory of a log that was recovered or replaces an older one. The broker's previous run may have
// removed files without a sync, and they must not come back once new records are appended. In any other log, a change of the
// directory waits for the log's next sync.
func (ld *loader) syncDirAfterRecovery() error {
	l := ld.log
	if !ld.recoveredOrReplaced || !l.dir.changed {
		return nil
	}
	// After a crash, even a log that was never written to is recovered. It may stay empty, so its sync can wait for the first append.
	if ld.logIsUnused {
		l.Metadata.syncDirBeforeAppend()
		return nil
	}
	return l.dir.syncOrFail()
}

// isUnused reports whether the directory is as its creation has left it: it has an empty first segment with
// both indexes, and nothing else. Such a log is recovered without opening a file.
func (ld *loader) isUnused(found listing) bool {
	filesOfNewLog := []diskFile{{base: 0, suffix: indexSuffix}, {base: 0, suffix: logSuffix}, {base: 0, suffix: timeSuffix}} // sorted
	if !slices.Equal(found.files, filesOfNewLog) || found.hasTopicID || found.hasEpochs {
		return false
	}
	hasNoBytes := ld.log.segments.size() == 0
	return hasNoBytes && ld.options.RecoveryPoint == 0 && ld.options.StartOffset == 0
}
