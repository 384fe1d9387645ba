package commitlog

// This file has the steps for tiered storage when a log is loaded from its directory.

// loadRemoteRange lowers the start offset of a tiered log below its first segment. Call it when the leader
// epochs are loaded.
//
// In doubt it prefers a low start offset. One that is too high would cause the remote records below it to be deleted. One that
// is too low only lasts until the leader raises it to the first remote segment.
func (ld *loader) loadRemoteRange() {
	l := ld.log
	list := l.segments.list()
	if len(list) == 0 || !l.tierState.loadsAsTiered() {
		return
	}
	if start := ld.tieredStartOffset(); start < list[0].base {
		l.offsets.start.Store(start)
		l.offsets.remoteEnd.Store(list[0].base)
	}
}

// tieredStartOffset returns the saved start offset of a tiered log. None is saved yet if tiering was just switched on. The log then
// starts where its first leader epoch begins, or at 0 if that is unknown.
func (ld *loader) tieredStartOffset() int64 {
	if ld.options.StartOffset != 0 || ld.options.HasStartOffset { // HasStartOffset tells a saved 0 from a missing value
		return ld.options.StartOffset
	}
	epochs := &ld.log.Metadata.epochs
	// If the file of the leader epochs was missing or damaged, loading has collected the epochs from the local segments, and has
	// marked them as dirty. Such epochs say nothing about earlier records.
	collectedFromSegments := epochs.dirty
	if collectedFromSegments || len(epochs.entries) == 0 {
		return 0
	}
	return epochs.entries[0].offset
}

// isUnfinishedBootstrap reports whether Apache Kafka has crashed on this directory while it bootstrapped a new replica.
//
// A new replica skips the records in remote storage. Kafka first creates an empty segment at the offset after those records, and
// only then fetches their leader epochs and producer state. A log that has only the segment must not claim these records, so the
// caller empties it. This broker's own bootstrap, Log.StartAt, avoids that state by creating the segment last.
func (ld *loader) isUnfinishedBootstrap() bool {
	l, o := ld.log, ld.options
	base := l.BaseOffset()
	hasRecordsOrEpochs := l.EndOffset() > base || len(l.Metadata.epochs.entries) > 0
	if !l.offsets.hasRemote() || o.Clean || hasRecordsOrEpochs {
		return false
	}
	// The broker has crashed, and the log has only an empty segment after its remote records.
	lacksSnapshot, _ := l.Producers.snapshots.isMissing(base) // false after an error, so that the log is kept
	checkpointsAreBelowBase := max(o.HighWatermark, o.RecoveryPoint) < base
	return lacksSnapshot && checkpointsAreBelowBase
}

// writeTierFiles writes the files that a tiered log lacks: its producer snapshots, and the empty marker file, which tells later loads
// that the log is tiered (see tierState).
func (ld *loader) writeTierFiles() error {
	l := ld.log
	l.Tier.completeSnapshots()
	if !l.offsets.hasRemote() {
		return nil
	}
	if !l.Config().RemoteStorage {
		l.status.logger().Warn("a log has records in remote storage, but its topic lacks remote.storage.enable=true; "+
			"it stays tiered: set that again, or delete the records below the local start",
			"start", l.StartOffset(), "localStart", l.LocalStartOffset())
	}
	if l.tierState.hasMarkerFile {
		return nil
	}
	if err := l.tierState.createMarkerFile(); err != nil {
		return err
	}
	return l.dir.syncOrFail()
}
