package storage

import (
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// flushLog is the flusher's check of one log. It syncs the log for one of these reasons:
//
//   - Its topic has become durable.
//   - flush.ms has passed for some of its records.
//   - The log has rolled, and the old (sealed) segment is not durable yet.
//   - Recovery after a crash would have too much to check.
func (f *flusher) flushLog(pl *partitionLog, previousCheckAt, now time.Time) error {
	if err := f.updateDurability(pl); err != nil {
		return err
	}
	synced := pl.log.Flusher.SyncedOffset()
	end := pl.log.EndOffset()
	isSynced := synced >= end
	if isSynced {
		pl.unsyncedSince = time.Time{}
	} else if pl.unsyncedSince.IsZero() {
		pl.unsyncedSince = previousCheckAt // the time of the append is unknown, so assume the earliest possible one
	}
	period, hasFlushMS := pl.flushPeriod()
	switch {
	case !isSynced && hasFlushMS && now.Sub(pl.unsyncedSince) >= period:
		return f.syncAndNotify(pl, end)
	case pl.log.Flusher.SealedUnsynced():
		return pl.log.Flusher.Sync(synced + 1) // this syncs the whole log, as does any offset above synced
	default:
		return f.checkpointIfDue(pl, end, now)
	}
}

func (f *flusher) syncAndNotify(pl *partitionLog, end int64) error {
	if err := pl.log.Flusher.Sync(end); err != nil {
		return err
	}
	pl.unsyncedSince = time.Time{}
	f.onDurable([]protocol.TopicPartition{pl.tp})
	return nil
}

// checkpointAfterBytes is how many bytes of a log the recovery may have to check after a crash. Most of the data is already on the
// disk when the log has grown by this much.
const checkpointAfterBytes = 64 << 20

// checkpointIfDue syncs a log with its indexes and raises its recovery point, if the log has grown by checkpointAfterBytes.
func (f *flusher) checkpointIfDue(pl *partitionLog, end int64, now time.Time) error {
	// Checkpoints of a log are at least checkpointEvery apart, because recovery points are written to the disk only that often.
	if !f.mayNeedCheckpoint(pl, end) || now.Sub(pl.lastCheckpointAt) < f.checkpointEvery {
		return nil
	}
	if pl.log.Flusher.UncheckedBytes() < checkpointAfterBytes {
		pl.checkpointSkippedOffset = end // so the bytes are not counted again until the log's end moves
		return nil
	}
	pl.lastCheckpointAt = now
	return pl.log.Flusher.Checkpoint()
}

// mayNeedCheckpoint reports whether checkpoints are enabled, and none was skipped at this end offset.
func (f *flusher) mayNeedCheckpoint(pl *partitionLog, end int64) bool {
	return f.checkpointEvery > 0 && end != pl.checkpointSkippedOffset
}

// hasWorkLater reports whether a later call of flushLog will have work for a log, even if the log does not change.
func (f *flusher) hasWorkLater(pl *partitionLog) bool {
	end := pl.log.EndOffset()
	isSynced := pl.log.Flusher.SyncedOffset() >= end
	mustSetUnsyncedSince := !isSynced && pl.unsyncedSince.IsZero()
	mustClearUnsyncedSince := isSynced && !pl.unsyncedSince.IsZero()
	if mustSetUnsyncedSince || mustClearUnsyncedSince {
		return true
	}
	if _, hasFlushMS := pl.flushPeriod(); hasFlushMS && !isSynced {
		return true
	}
	return pl.log.Flusher.SealedUnsynced() || f.mayNeedCheckpoint(pl, end)
}
