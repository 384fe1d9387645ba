package tiering

import (
	"context"
	"fmt"

	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/storage/remote/objects"
)

// A log's "lineage" says which leader epoch wrote which offsets. The log needs it to recognize its remote segments. A log "lacks
// epochs" if its lineage begins above its start offset. This file mends that: restoreEpochs takes the missing epochs from a remote
// segment. If there is no such segment, raiseStartToEpochs lets the log start where its epochs begin.
//
// r.table is the partition's list of remote segments, which are also called copies.

// restoreEpochs takes the leader epochs from a remote segment, if the log has lost its own.
func restoreEpochs(ctx context.Context, r *round) error {
	if !r.log.Tier.LacksEpochs() {
		return nil
	}
	s := segmentBefore(r.table, r.log.Tier.Lineage(), firstWithEpoch(r))
	if s == nil {
		return nil
	}
	files, err := r.segmentStore.readIndexes(ctx, s, objects.Epochs)
	if err != nil {
		return fmt.Errorf("restore the leader epochs: %w", err)
	}
	return localError(r.log.Tier.RestoreEpochs(files[0]))
}

// firstWithEpoch returns the first offset whose leader epoch the log knows, or the local start offset if that is lower.
func firstWithEpoch(r *round) int64 {
	first := r.log.LocalStartOffset()
	if epochs := r.log.Tier.Lineage().Epochs; len(epochs) > 0 {
		return min(first, epochs[0].Start)
	}
	return first
}

// segmentBefore returns a finished copy that has the record before offset. The log does not know that record's epoch, so
// after unclean elections several copies can match. Epochs never decrease within a log, so the record's epoch cannot exceed the
// first one in the log's own lineage. Among the copies that meet this limit, segmentBefore chooses the one with the highest epoch.
func segmentBefore(table *remote.Table, logLineage remote.Lineage, offset int64) (best *remote.Segment) {
	bestEpoch := int32(-1)
	for _, s := range table.Segments() {
		epoch, _ := remote.Lineage{Epochs: s.Epochs, End: s.End + 1}.EpochAt(offset - 1) // −1 if s lacks the record
		meetsLimit := len(logLineage.Epochs) == 0 || epoch <= logLineage.Epochs[0].Epoch
		if s.State == remote.CopyFinished && epoch > bestEpoch && meetsLimit {
			best = s
			bestEpoch = epoch
		}
	}
	return best
}

// raiseStartToEpochs makes a log that lacks epochs start at its first offset with a known epoch.
//
// Usually the records below that offset were deleted on purpose, and a crash has only brought back an older start offset.
//
// But the table may still list finished copies of those records. Suppose that the known epochs begin at 200, and the table has a
// copy of 0 to 99. restoreEpochs needs the segment with offset 199, and has found none. Raising the start to 200 would let retention
// delete the copy of 0 to 99. So the function leaves the start alone, and returns an error that asks for the missing segment.
func raiseStartToEpochs(r *round) error {
	if !r.log.Tier.LacksEpochs() {
		return nil
	}
	oldStart := r.log.StartOffset()
	newStart := firstWithEpoch(r)
	for _, s := range r.table.Segments() {
		wouldBeDeleted := oldStart <= s.End && s.End < newStart
		if s.State == remote.CopyFinished && wouldBeDeleted {
			return fmt.Errorf("%w with the offset %d, from which the log would restore its leader epochs; "+
				"bring back its objects, or delete the records before offset %d", errNoCompleteSegment, newStart-1, newStart)
		}
	}
	return r.raiseStart(newStart, "its leader epochs begin there")
}
