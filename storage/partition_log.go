package storage

import (
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// partitionLog is one open log, and what the store knows about it.
//
// The word "checkpoint" has two uses here. A log directory has Kafka's checkpoint files, each with one offset for each log, such as
// its high watermark. And the log's method Checkpoint syncs the log with its indexes, to shorten the recovery after a crash.
type partitionLog struct {
	tp  protocol.TopicPartition
	dir *directory
	log *commitlog.Log

	// Guarded by dir.checkpoints.mu.
	savedOffsets [checkpointKinds]int64 // the entries in the checkpoint files, or noEntry
	removed      bool                   // the next write of these files leaves the log out

	inUse atomic.Bool // the store's table of partitions has this log as the current one for tp

	scrubbedAtMS atomic.Int64 // when the scrubber last reached the end of the log, in Unix milliseconds; 0 if it has not yet

	// Only the flusher of dir uses these.
	inFlusherList           bool
	unsyncedSince           time.Time // the time of the oldest unsynced append, or earlier; zero if everything is synced
	lastCheckpointAt        time.Time // when the flusher last called Checkpoint, or when the log was opened
	checkpointSkippedOffset int64     // the end offset at which a Checkpoint was last skipped, because there were too few new records
}

func newPartitionLog(tp protocol.TopicPartition, d *directory, log *commitlog.Log) *partitionLog {
	pl := &partitionLog{tp: tp, dir: d, log: log, lastCheckpointAt: time.Now()}
	for kind := range pl.savedOffsets {
		pl.savedOffsets[kind] = noEntry
	}
	return pl
}

// checkpointOffset returns the log's current entry for a checkpoint file, or noEntry.
func (pl *partitionLog) checkpointOffset(kind checkpointKind) int64 {
	switch kind {
	case recoveryPoints:
		return pl.log.Flusher.RecoveryPoint()
	case highWatermarks:
		// If a crash has lost committed records, LostBelow is the high watermark from before it. That value stays in the file, so
		// that the next start sees again that the log is too short.
		return max(pl.durablyCommitted(), pl.log.LostBelow())
	case cleanerOffsets:
		return pl.log.Compactor.CleanedOffset()
	}
	// The remaining kind is the log start offset. It needs no entry if it is the base offset of the first segment. But a tiered log
	// always has an entry, as in Kafka.
	//
	// It is safe to store a start offset above the durable end of the log. After a power loss the log may then end below its start
	// offset. All its records had been deleted in that case, so the next start empties the log and begins it at the start offset.
	start := pl.log.StartOffset()
	if start <= pl.log.BaseOffset() && !pl.log.Tier.Enabled() {
		return noEntry
	}
	return start
}

// durablyCommitted returns the log's committed offset, without what would make a power failure seem to have taken acknowledged records.
// A follower that catches up may have committed records that are not durable yet. A log that is not durable may end in an unsynced gap.
func (pl *partitionLog) durablyCommitted() int64 {
	committed := pl.log.CommittedOffset()
	durable := min(committed, pl.log.Durability.End())
	if pl.log.Durability.IsOn() {
		return durable
	}
	return max(durable, pl.log.TrimNewBlanks(committed))
}
