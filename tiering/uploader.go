package tiering

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/tiering/catalog"
)

// cleanupTime is how long the next upload waits for the deletion of a failed one. The wait has a limit, because some
// credentials allow uploads, but no deletions.
const cleanupTime = 5 * time.Minute

// uploader uploads the sealed segments of a leader's log. An upload enters the table in the state CopyStarted. When all its objects are
// stored, the uploader changes the state to CopyFinished.
//
// Even a failed upload takes space in __remote_log_metadata for good, so the uploader avoids uploads that are bound to fail. After a
// failure, it first tries to delete the objects of the failed upload, because a successful deletion shows that the store works again.
// It retries that for up to cleanupTime, and uploads nothing meanwhile.
type uploader struct {
	// These fields track the latest upload, and may be nil.
	storedUpload   *remote.Segment // its objects are stored, but its state is not CopyFinished yet
	finishedUpload *remote.Segment // its state is CopyFinished; nil again once detectVanishedUpload has found it missing
	failedUpload   *remote.Segment // storing its objects has failed, but some of them may exist

	stall   stall
	backoff uploadBackoff
}

// run uploads the segments that are due. After stepTime it stops and returns more = true, so that the round can go on to deletions.
func (u *uploader) run(ctx context.Context, r *round) (more bool, err error) {
	if err := u.settleLastUpload(ctx, r); err != nil {
		return false, err
	}
	if err := u.backoff.check(); err != nil {
		return false, err
	}
	if !r.log.Tier.Enabled() {
		return false, nil
	}
	// The records that clients write in a drill are truncated at its end, so they must not be uploaded.
	if r.log.MirrorState().InDrill() {
		return false, nil
	}
	var rollErr error // returned only at the end: a full disk must not stop the uploads that make room
	if age := r.segmentStore.settings().UploadAfter; age > 0 {
		rollErr = localError(r.log.Tier.RollIfOlder(age, time.Now()))
	}
	more, err = u.uploadBacklog(ctx, r)
	return more, errors.Join(err, rollErr)
}

// uploadBacklog uploads segments until none is due, or stepTime is over.
func (u *uploader) uploadBacklog(ctx context.Context, r *round) (more bool, _ error) {
	// Normally only whole, committed segments are uploaded. If records stay uncommitted for long, the followers' disks are
	// perhaps full. The committed part of a segment is then uploaded, so that the followers can delete it and make room.
	stalled := u.stall.lasts(r.log.HighWatermark(), r.log.EndOffset(), time.Now())
	began := time.Now()
	for time.Since(began) < stepTime {
		b := r.log.Tier.Backlog()
		whole := b.Segments > 0 && !b.Unstable // a sealed segment waits, and is below the last stable offset
		if !whole && !stalled {
			return false, nil
		}
		if err := u.detectVanishedUpload(r); err != nil {
			return false, err
		}
		uploaded, err := u.uploadNext(ctx, r, whole)
		if !uploaded { // the upload has failed, or there was nothing to upload
			return false, err
		}
		if !whole { // one upload of a part is enough for this round
			u.stall.noteUpload(time.Now())
			return false, nil
		}
	}
	return true, nil
}

// settleLastUpload finishes the last upload if it was stored, or deletes it if it failed. After an error the next upload must wait.
func (u *uploader) settleLastUpload(ctx context.Context, r *round) error {
	if u.storedUpload != nil {
		if err := u.finishUpload(ctx, r); err != nil {
			return err
		}
	}
	if u.failedUpload == nil {
		return nil
	}
	deleteErr := deleteUnfinished(ctx, r, u.failedUpload)
	if deleteErr != nil && time.Since(u.backoff.failedAt) < cleanupTime {
		if uploadErr := u.backoff.err; causeOf(deleteErr) == causeOf(uploadErr) {
			return uploadErr // the same fault persists, so keep reporting it in the same words
		}
		return fmt.Errorf("clean up after a failed upload: %w", deleteErr)
	}
	u.failedUpload = nil // if objects are left, the expirer deletes them later
	return nil
}

// deleteUnfinished deletes a failed upload. An upload can report an error and still succeed:
//
//   - Its objects may arrive after this deletion. So the upload is noted in r.lateUploads, and is deleted a second time later.
//   - Its objects may all be there already. If a search of the store for missing segments (reconcile.go) has found them, the state is
//     CopyFinished by now. Such an upload is not deleted.
func deleteUnfinished(ctx context.Context, r *round, s *remote.Segment) error {
	s = r.table.Segment(s.ID)
	if s == nil || s.State == remote.CopyFinished {
		return nil
	}
	return r.segmentStore.delete(ctx, r.table, []*remote.Segment{s}, r.lateUploads)
}

// detectVanishedUpload begins a backoff and returns an error if the last upload has vanished from the table. That happens if
// the metadata topic loses records, or another leader deletes the segment. Without the backoff, the uploader would upload the same
// segment again at once.
func (u *uploader) detectVanishedUpload(r *round) error {
	s := u.finishedUpload
	// Tier.Uploaded is the last offset that is uploaded according to the table. All is well if it has reached the upload's last
	// offset, or if the uploaded records are deleted.
	if s == nil || s.End <= r.log.Tier.Uploaded() || s.End < r.log.StartOffset() {
		return nil
	}
	u.finishedUpload = nil
	// The message reads: "__remote_log_metadata is not available: it has lost <the segment> or an earlier one, ...".
	err := fmt.Errorf("%w: it has lost %v or an earlier one, or another leader has deleted it", catalog.ErrUnavailable, s)
	u.backoff.recordFailure(err)
	return err
}
