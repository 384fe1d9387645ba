package commitlog

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// Retention is the part of a log that removes its beginning. It moves the start offset, deletes expired segments, and removes
// the files of all deleted segments after a delay. In a tiered log, it deletes only the local files, so only the local start
// offset moves.
type Retention struct {
	*core
	appender *appender
	tier     *Tier

	deleted deletedFiles
	// startByEpochs is where the leader epochs began when the log was loaded. That was the start offset when their file was written.
	startByEpochs int64
	noted         atomic.Pointer[recordsBelow] // see NoteRecordsEnd; nil before its first call
}

// AdvanceStartOffset moves the log start offset. This happens for DeleteRecords (KIP-107), and when a follower
// takes over its leader's start offset. A lower offset changes nothing. The next DeleteExpired removes the
// files. The error wraps kerr.OffsetOutOfRange if offset is above the high watermark.
func (r *Retention) AdvanceStartOffset(offset int64) error {
	// A log that ends below its start offset after a crash begins anew, and a replay could not continue it inside of a batch.
	if d := r.appender.durability; offset > d.flusher.SyncedOffset() && d.UsesJournal() {
		if err := d.Sync(); err != nil {
			return err
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.status.checkOpen(); err != nil {
		return err
	}
	if hw := r.offsets.highWatermark.Load(); offset > hw {
		return fmt.Errorf("start of %s at %d, above the high watermark %d: %w", r.status.partition, offset, hw, kerr.OffsetOutOfRange)
	}
	r.advanceStart(offset)
	return nil
}

// RestoreStartOffset gives a leader the start offset back that a damaged or older checkpoint file has lost. Otherwise it would serve
// records again that DeleteRecords has removed. Two witnesses must agree that a record was deleted: a follower, whose start offset
// is followerStart, and the file of this log's leader epochs. It reports whether the start offset has moved.
func (r *Retention) RestoreStartOffset(followerStart int64) (moved bool) {
	if followerStart <= r.offsets.start.Load() || !r.cfg.Load().Delete { // nearly every fetch
		return false
	}
	start := min(followerStart, r.startByEpochs, r.offsets.highWatermark.Load())
	if start <= r.offsets.start.Load() {
		return false
	}
	if err := r.AdvanceStartOffset(start); err != nil { // the log was closed or truncated meanwhile
		return false
	}
	r.status.logger().Info("the log start offset is restored from a follower", "start", start)
	return true
}

// advanceStart is AdvanceStartOffset without the checks for errors. The caller holds mu.
func (r *Retention) advanceStart(offset int64) {
	if offset <= r.offsets.start.Load() {
		return
	}
	r.offsets.raiseStart(offset)
	r.tier.producers.truncateStart(offset)
	r.tier.metadata.truncateStart(offset)
}

// DeleteExpired removes the oldest segments, and returns how many. It removes segments that are
// completely below the log start offset, but normally not the active one. If cleanup.policy includes delete, it also removes
// those that exceed retention.bytes or retention.ms. It never removes a segment that reaches
// above the high watermark. The files are renamed now and removed by PurgeDeleted. If the disk
// is too full for a new segment, the active one stays for now. That is an error only if no other segment can be removed.
//
// A segment is deleted by age only if its batches confirm that age. So a damaged one stays until its repair, unless it exceeds
// retention.bytes or is below the start offset.
//
// A tiered log has the limits local.retention.bytes and local.retention.ms instead. They remove only segments that are
// uploaded, and do not move the log start offset.
//
// DeleteExpired also rewrites the file of the leader epochs, if the start offset has changed since the last write.
func (r *Retention) DeleteExpired(now time.Time) (int, error) {
	r.tier.completeSnapshots() // a tiered log needs all producer snapshots, and tiering may have been switched on since the last call
	proven, proofErr := r.proveAges(now)
	r.noteExpiry(proven)
	r.syncMu.Lock()
	defer r.syncMu.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.status.checkOpen(); err != nil {
		return 0, err
	}
	n, err := r.deleteExpired(now, proven)
	if err != nil {
		return n, err
	}
	if proofErr != nil { // only a read has failed, so the log goes on
		return n, r.status.storageError("applying retention", proofErr)
	}
	if r.offsets.end.Load() == 0 { // a log that never had a record puts off its metadata files until its first append
		return n, nil
	}
	// A full disk does not fail the log. The next call tries the write again.
	if err := r.tier.metadata.write(); err != nil && !vfs.IsNoSpace(err) {
		return n, r.status.fail("writing the leader epochs", err)
	}
	return n, nil
}

// deleteExpired removes the segments for DeleteExpired. proven is the result of proveAges. The caller holds syncMu and mu.
func (r *Retention) deleteExpired(now time.Time, proven map[*segment]bool) (int, error) {
	limits := r.limits()
	n, err := r.expired(limits, func(s *segment) (bool, error) {
		if !proven[s] {
			return false, nil
		}
		return r.looksTooOld(s, limits, now) // an append or a new limit may have changed that since the proof
	})
	if err != nil {
		return 0, r.status.fail("applying retention", err)
	}
	if n > 0 && limits.tiered {
		n, err = r.tier.selectForDeletion(n) // keeps the segments that still have to be uploaded
		if err != nil {
			return 0, err
		}
	}
	if n == 0 {
		return 0, nil
	}
	if n == len(r.segments.list()) {
		if n, err = r.rollToDeleteAll(n); err != nil {
			return 0, err
		}
	}
	list := r.segments.list()
	// Move the start offset before the segments leave the list, so that no reader looks for an offset in a missing segment.
	if err := r.beginAt(list[n].base, limits.tiered); err != nil {
		return 0, err
	}
	r.segments.publish(slices.Clone(list[n:]))
	if err := r.deleted.dropAll(slices.All(list[:n])); err != nil {
		return 0, r.status.fail("applying retention", err)
	}
	return n, nil
}

// rollToDeleteAll begins a new segment, so that all n present ones can be deleted. If the disk is too full for that, the active
// segment stays. The result is the number of segments to delete.
func (r *Retention) rollToDeleteAll(n int) (int, error) {
	err := r.appender.roll(r.offsets.end.Load())
	if err == nil {
		return n, nil
	}
	onlyLacksRoom := vfs.IsNoSpace(err) && r.status.err() == nil // the failed roll has left the log usable
	if onlyLacksRoom && n > 1 {
		return n - 1, nil
	}
	return 0, err
}

// beginAt moves the start offset to base, the offset of the first segment that stays. In a tiered log, only the local start
// offset moves.
func (r *Retention) beginAt(base int64, tiered bool) (err error) {
	if tiered {
		err = r.tier.prepareDeletion(base)
	} else {
		// The log may have been tiered earlier, and still have the empty file that marks it so. With that file, a load after a crash
		// could take the deleted records for remote ones.
		err = r.tier.tierState.removeMarkerFile()
	}
	if err != nil {
		return r.status.fail("applying retention", err)
	}
	// Sync the directory before any file is deleted. Otherwise a crash could lose a newly rolled segment while the old ones are gone.
	if err := r.dir.syncOrFail(); err != nil {
		return err
	}
	if tiered {
		r.offsets.raiseLocalStart(base)
	} else {
		r.advanceStart(base)
	}
	return nil
}

// PurgeDeleted removes the files that were deleted at least file.delete.delay.ms ago, or all
// deleted files if force is set. It returns how many are left.
func (r *Retention) PurgeDeleted(now time.Time, force bool) (waiting int, err error) {
	delay := config.Milliseconds(r.cfg.Load().FileDeleteDelayMS)
	r.mu.Lock()
	due, waiting := r.deleted.take(func(f deletedFile) bool { return force || now.Sub(f.at) >= delay })
	r.mu.Unlock()
	if err := r.deleted.remove(due); err != nil {
		return waiting, r.status.storageError("removing a deleted file", err)
	}
	return waiting, nil
}
