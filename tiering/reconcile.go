package tiering

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/storage/remote"
)

// searchInterval is the time between two searches of the store for records that are missing.
const searchInterval = 10 * time.Minute

// errNoCompleteSegment begins the message about a missing range. The message goes on with the offsets.
var errNoCompleteSegment = errors.New("neither " + remoteconfig.MetadataTopicName + " nor the store has a complete segment")

// reconciler makes sure that the table lists a remote segment for each record that is no longer on the leader's disk.
//
// Kafka raises the log start offset to the first listed segment. That gives up all remote records if the list is lost. Here the
// start moves only past records that were deleted on purpose. For other missing ranges, the reconciler searches the store, and adds
// the segments that it finds to the table. It reports the ranges that remain missing.
//
// A remote segment belongs to this log only where its epochs match the lineage. Elsewhere it has records that an unclean election has
// removed.
//
// A log can lack epochs for two reasons. Either their file was lost, and a remote segment can supply them. Or records were deleted on
// purpose, and a crash has brought back the older start offset, which is then raised again.
type reconciler struct {
	wasComplete bool      // the last run has found no missing range
	checkedUpTo int64     // the table has no missing range below this offset
	searchedAt  time.Time // the last successful search of the store
}

// allowsRetention reports whether retention is safe: the table has no missing range, or the store has been searched for the missing
// segments. Before that, retention would raise the log start offset past records that the search might still find.
func (rec *reconciler) allowsRetention() bool {
	return rec.wasComplete || !rec.searchedAt.IsZero()
}

// run fills the missing ranges that it can, and returns an error for one that remains. r has the log and the table of one partition.
func (rec *reconciler) run(ctx context.Context, r *round) error {
	// First move the log start past the segments that the table lists as deleted. For a mirror's copy, do that only after the
	// search below: the mirror may have copied those offsets again, and the store may have the new segments.
	if r.log.MirrorState() == mirrorconfig.NoState {
		if err := raiseStartPastDeleted(r); err != nil {
			return err
		}
	}
	rec.wasComplete = rec.checkMissing(r) == nil
	if rec.wasComplete {
		return nil
	}
	if rec.searchedAt.IsZero() || time.Since(rec.searchedAt) >= searchInterval {
		if err := addSegmentsFromStore(ctx, r); err != nil {
			return fmt.Errorf("search the store for segments that %s lacks: %w", remoteconfig.MetadataTopicName, err)
		}
		rec.searchedAt = time.Now()
	}
	// The log may lack the epochs of its oldest records. Take them from a remote segment, or else start where the epochs begin.
	if err := restoreEpochs(ctx, r); err != nil {
		return err
	}
	if err := raiseStartToEpochs(r); err != nil {
		return err
	}
	if err := correctEpochs(ctx, r); err != nil {
		return err
	}
	// The table and the lineage may have grown. Tell the log how far it is uploaded now, and look for missing ranges once more.
	r.updateUploaded()
	raiseErr := raiseStartPastDeleted(r)
	missingErr := rec.checkMissing(r)
	return errors.Join(raiseErr, missingErr)
}

// raiseStartPastDeleted raises the log start offset past remote segments that another leader has deleted.
func raiseStartPastDeleted(r *round) error {
	start := r.log.StartOffset()
	localStart := r.log.LocalStartOffset()
	lineage := r.log.Tier.Lineage()
	if start >= localStart || !r.table.WasDeleted(lineage, start) {
		return nil
	}
	newStart := min(r.table.FirstPresent(lineage, start), localStart)
	return r.raiseStart(newStart, "an earlier leader has deleted the remote segments")
}

// checkMissing returns an error if an offset below the local start offset is in no remote segment. It continues where the last
// call stopped.
func (rec *reconciler) checkMissing(r *round) error {
	localStart := r.log.LocalStartOffset()
	lineage := r.log.Tier.Lineage()
	if r.log.Tier.LacksEpochs() {
		rec.checkedUpTo = 0 // check the whole log again, so that the offsets without epochs count as missing
	}
	missingStart := r.table.FirstMissing(lineage, max(r.log.StartOffset(), rec.checkedUpTo))
	// Stop at localStart, so that later offsets are checked when they have left the disk. The table may have lost them by then.
	rec.checkedUpTo = min(missingStart, localStart)
	if missingStart >= localStart {
		return nil
	}
	missingEnd := min(r.table.FirstPresent(lineage, missingStart), localStart)
	return fmt.Errorf("%w with the offsets %d to %d; check the store's location and its objects, "+
		"or delete the records before offset %d", errNoCompleteSegment, missingStart, missingEnd-1, missingEnd)
}

// addSegmentsFromStore searches the store for complete segments of the log, and adds them to the table as finished. This is how
// the table is rebuilt when a cluster is restored from the store.
func addSegmentsFromStore(ctx context.Context, r *round) error {
	start := r.log.StartOffset()
	lineage := r.log.Tier.Lineage()
	lacksEpochs := r.log.Tier.LacksEpochs()
	isWanted := func(s *remote.Segment) bool {
		if !tableNeeds(r, s) {
			return false
		}
		matchesLineage := lineage.LastShared(s) >= start
		// A log that lacks epochs cannot test this, so it wants every segment that reaches the start offset.
		return matchesLineage || (lacksEpochs && s.End >= start)
	}
	return r.segmentStore.addToCatalog(ctx, r.table.Partition(), isWanted)
}

// tableNeeds reports whether the table should take up s, which is complete in the store.
func tableNeeds(r *round, s *remote.Segment) bool {
	listed := r.table.Segment(s.ID)
	switch {
	case listed == nil:
		return true
	case listed.State == remote.CopyStarted:
		// Its uploader may believe that the upload has failed, and delete s. So rely on s only if nothing else has its records.
		return fillsMissingRange(r, s)
	}
	return false // s is listed as finished or deleted
}

// fillsMissingRange reports whether a segment has an offset that neither the disk nor a finished segment has.
func fillsMissingRange(r *round, s *remote.Segment) bool {
	missing := r.table.FirstMissing(r.log.Tier.Lineage(), max(s.Start, r.log.StartOffset()))
	return missing <= s.End && missing < r.log.LocalStartOffset()
}
