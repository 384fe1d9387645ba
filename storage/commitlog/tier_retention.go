package commitlog

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// This file has the local retention of a tiered log: it deletes segments from the disk that remote storage has too. The
// caller of its functions holds the log's syncMu and mu.

// selectForDeletion returns how many segments at the beginning of the log can be deleted from the disk. expiredCount is the number of
// segments that have exceeded the local retention. Such a segment can be deleted only if it has been uploaded, or is below the log
// start offset. The method also writes the file of the leader epochs, and may roll the log.
func (t *Tier) selectForDeletion(expiredCount int) (int, error) {
	list := t.segments.list()
	end := t.offsets.end.Load()
	keepFrom, err := t.saveEpochsAndFindFirstNeeded()
	if err != nil {
		return 0, err
	}
	if keepFrom >= end { // the disk need not keep any record
		return expiredCount, nil // if that includes the active segment, the caller rolls the log
	}
	// The index of a segment is also the number of segments before it.
	unneededCount := max(0, indexOfSegment(list, keepFrom))
	deleteCount := min(expiredCount, unneededCount)

	// The active segment is never uploaded. If it has expired, and no sealed segment waits for its upload, roll the log. The segment
	// can then be uploaded, and is deleted by a later call.
	if activeExpired := expiredCount == len(list); !activeExpired {
		return deleteCount, nil
	}
	sealed := list[:len(list)-1]
	waitingForUpload := sealed[deleteCount:]
	hasRecords := func(s *segment) bool { return s.size.Load() > 0 }
	if !slices.ContainsFunc(waitingForUpload, hasRecords) {
		if err := t.appender.roll(end); err != nil && !vfs.IsNoSpace(err) { // a full disk must not prevent the deletion
			return 0, err
		}
	}
	return deleteCount, nil
}

// saveEpochsAndFindFirstNeeded returns the offset below which the disk need not keep the records.
func (t *Tier) saveEpochsAndFindFirstNeeded() (int64, error) {
	uploadedEnd := t.offsets.tierUploadedEnd.Load()
	// An epoch that the file of the leader epochs lacks is stored only in the batches. So write that file before they are deleted.
	if err := t.metadata.write(); vfs.IsNoSpace(err) {
		// Each sync writes this file too, so the epochs of the synced records are already in the file. Delete only those records.
		uploadedEnd = min(uploadedEnd, t.appender.flusher.SyncedOffset())
	} else if err != nil {
		return 0, t.status.fail("writing the metadata", err)
	}
	return max(uploadedEnd, t.offsets.start.Load()), nil
}

// prepareDeletion is called before the local segments below base are deleted. It writes the files that the log needs to
// load correctly after a crash. A full disk is no error, because the deletion makes room. The caller syncs the directory.
func (t *Tier) prepareDeletion(base int64) error {
	// While all records are local, the first segment shows the log start offset. After the deletion, only the checkpoint file
	// shows it, so write that file now. If the file had an older start offset, the log would assume after a crash that remote
	// storage has records which were never uploaded.
	if !t.offsets.hasRemote() {
		if err := t.metadata.writeCheckpoints(); err != nil {
			return err
		}
	}
	if err := t.tierState.createMarkerFile(); err != nil { // it says that the log is tiered
		return err
	}
	list := t.segments.list()
	// The first local segment needs a producer snapshot at its base offset, because the records before it cannot be replayed.
	// list[0] is the first one now. After a crash during the deletion, any later segment up to the one at base may be the first.
	mayBecomeFirst := list[1 : indexOfSegment(list, base)+1]
	for _, s := range mayBecomeFirst {
		err := t.producers.makeSnapshotDurable(s.base)
		if vfs.IsNoSpace(err) || errors.Is(err, kerr.CorruptMessage) { // a full disk or damaged data must not prevent the deletion
			t.status.logger().Warn("deleting a local segment without a producer snapshot at its end", "offset", s.base, "err", err)
		} else if err != nil {
			return err
		}
	}
	return nil
}
