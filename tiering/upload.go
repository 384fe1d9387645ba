package tiering

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket"
	"github.com/gracchus-mq/gracchus/storage/remote/objects"
)

// This file uploads one segment of a leader's log.

// uploadNext uploads the first segment that is not uploaded yet. If whole is false, it uploads only the segment's part below the
// last stable offset.
func (u *uploader) uploadNext(ctx context.Context, r *round, whole bool) (uploaded bool, err error) {
	// Wait for one of the broker's slots for uploads. That can take hours, and retention must go on meanwhile.
	if err := r.applyRetentionDuring(ctx, r.segmentStore.uploaders.Acquire); err != nil {
		return false, err
	}
	defer r.segmentStore.uploaders.Release()

	from := r.log.Tier.Uploaded() + 1
	var files *commitlog.SealedFiles
	if whole {
		files, err = r.log.Tier.Open(from)
	} else {
		files, err = r.log.Tier.OpenStablePart(from, time.Now())
	}
	if files == nil { // there is nothing to upload, or err says why the log cannot be read
		return false, localError(err)
	}
	defer files.Release()
	if err := checkStore(ctx, r); err != nil {
		r.segmentStore.stats.countRequest(ctx, r.role.id.Topic, uploadRequests, uploadErrors, err)
		return false, err
	}
	awaitQuota := func(ctx context.Context) error { return r.segmentStore.quota.take(ctx, int(files.Log.Size())) }
	if err := r.applyRetentionDuring(ctx, awaitQuota); err != nil {
		return false, err
	}
	s, err := describe(r, files)
	if s == nil { // the records were deleted during the wait, or err says why they cannot be described
		return false, err
	}
	yieldToProducers := uploadPause(ctx, s, r.log.EndOffset, r.segmentStore.uploaders, r.segmentStore.producers)
	// Local retention deletes the segment on all replicas once it is uploaded, so the remote segment must be intact.
	if err := files.Verify(yieldToProducers); err != nil {
		return false, localError(err)
	}
	if err := u.upload(bucket.WithPause(ctx, yieldToProducers), r, s, files); err != nil {
		return false, err
	}
	err = u.finishUpload(ctx, r)
	return err == nil, err
}

// checkStore checks that the store is the one that has the log's earlier segments. Without the check, a mistyped URL or a missing
// mount would spread a log over two stores. It looks for the last remote segment and then for the first, and passes if it finds either.
// It also passes if the log has no remote segments.
func checkStore(ctx context.Context, r *round) (missing error) {
	start := r.log.StartOffset()
	lineage := r.log.Tier.Lineage()
	for _, offset := range []int64{r.log.Tier.Uploaded(), start} {
		s, _ := r.table.Find(lineage, offset)
		if s == nil || offset < start {
			continue // no remote segment has this offset, or its records are deleted
		}
		_, err := r.segmentStore.objects.Manifest(ctx, s)
		switch {
		case err == nil:
			return nil
		case errors.Is(err, objects.ErrDamaged), errors.Is(err, bucket.ErrTooShort), errors.Is(err, bucket.ErrArchived):
			return nil // the manifest cannot be read, but it exists, so this is the right store
		case errors.Is(err, bucket.ErrNotFound):
			missing = fmt.Errorf("the store lacks the partition's earlier segments; "+
				"check its URL or mount, or delete the records before offset %d: %w", r.log.Tier.Uploaded()+1, err)
		default:
			return err
		}
	}
	return missing
}

// describe returns the metadata of a new remote segment. It returns nil if the log no longer has the segment's records.
//
// It fails if the log has no leader epoch for the segment's first record. The round has already tried to read missing epochs from the
// batches (Tier.CompleteEpochs). That does not work if their epochs do not ascend, so the error names this cause.
func describe(r *round, files *commitlog.SealedFiles) (*remote.Segment, error) {
	s := &remote.Segment{
		Partition:      r.table.Partition(),
		ID:             remote.SegmentID(protocol.NewTopicID()), // a random UUID
		Broker:         r.segmentStore.brokerID,
		Start:          files.Base,
		End:            files.Next - 1,
		Size:           int32(files.Log.Size()),
		MaxTimestamp:   files.MaxTimestamp,
		EventTimestamp: time.Now().UnixMilli(),
		Epochs:         r.log.Tier.Lineage().Between(files.Base, files.Next-1),
	}
	switch first := max(s.Start, r.log.StartOffset()); {
	case first > s.End:
		return nil, nil
	case len(s.Epochs) == 0 || s.Epochs[0].Start > first:
		return nil, localError(errors.New("its first records have leader epochs that do not ascend; " +
			"delete the records before the first offset in its leader-epoch-checkpoint"))
	}
	return s, nil
}

// upload stores the files of the segment s. Depending on the result, s becomes u.storedUpload or u.failedUpload.
func (u *uploader) upload(ctx context.Context, r *round, s *remote.Segment, files *commitlog.SealedFiles) error {
	custom, err := r.segmentStore.upload(ctx, s, objects.Files{
		Log:         files.Log,
		OffsetIndex: files.OffsetIndex,
		TimeIndex:   files.TimeIndex,
		Snapshot:    files.Snapshot,
		Epochs:      files.Epochs,
		TxnIndex:    files.TxnIndex,
	})
	s.Custom = custom
	if err != nil {
		u.failedUpload = s
		u.backoff.recordFailure(err)
		return err
	}
	u.storedUpload = s
	u.backoff.recordSuccess(s.End)
	return nil
}

// finishUpload sets the state of u.storedUpload to CopyFinished, and lets local retention delete the local segment.
func (u *uploader) finishUpload(ctx context.Context, r *round) error {
	// currentLog fails if this broker no longer leads. As a follower, it could have truncated the file during the upload.
	if _, err := r.role.currentLog(); err != nil {
		return err
	}
	s := u.storedUpload
	if err := r.segmentStore.setState(ctx, remote.CopyFinished, s); err != nil {
		return err
	}
	u.storedUpload = nil
	u.finishedUpload = s
	r.updateUploaded()
	if err := u.detectVanishedUpload(r); err != nil {
		return err
	}
	r.segmentStore.logger.Info("copied a segment to tiered storage",
		"partition", s.Partition.TopicPartition.String(), "id", s.ID.String(), "first", s.Start, "last", s.End, "bytes", s.Size)
	return nil
}
