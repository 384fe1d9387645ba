package tiering

import (
	"context"
	"fmt"
	"math"

	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/storage/remote/objects"
)

// A log needs its lineage to recognize its remote segments. This file mends a log that lacks epochs: restoreEpochs takes the
// missing epochs from a remote segment. If there is no such segment, raiseStartToEpochs lets the log start where its epochs begin.
// correctEpochs mends a lineage that a damaged disk has changed.

// restoreEpochs takes the leader epochs from a remote segment, if the log has lost its own.
func restoreEpochs(ctx context.Context, r *round) error {
	if !r.log.Tier.LacksEpochs() {
		return nil
	}
	limit := int32(math.MaxInt32)
	if epochs := r.log.Tier.Lineage().Epochs; len(epochs) > 0 {
		limit = epochs[0].Epoch
	}
	s, _ := segmentBefore(r.table, firstWithEpoch(r), limit)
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

// segmentBefore returns a finished segment that has the record before offset, and the epoch of that record. The log does not know
// that epoch, so after unclean elections several segments can match. Epochs never decrease within a log, so limit is the epoch at
// offset. Among the segments that meet this limit, segmentBefore chooses the one with the highest epoch.
func segmentBefore(table *remote.Table, offset int64, limit int32) (best *remote.Segment, bestEpoch int32) {
	bestEpoch = -1
	for _, s := range table.Segments() {
		epoch, _ := remote.Lineage{Epochs: s.Epochs, End: s.End + 1}.EpochAt(offset - 1) // −1 if s lacks the record
		if s.State == remote.CopyFinished && epoch > bestEpoch && epoch <= limit {
			best = s
			bestEpoch = epoch
		}
	}
	return best, bestEpoch
}

// correctEpochs mends the lineage of the records that are no longer on the disk, where no local batch can reveal damage. Wrong
// epochs look like a missing range, because no segment in the table matches them. If the epochs that a remote segment has stored
// fill the first missing range, they replace the log's.
func correctEpochs(ctx context.Context, r *round) error {
	if r.log.Tier.LacksEpochs() {
		return nil
	}
	start, localStart := r.log.StartOffset(), r.log.LocalStartOffset()
	lineage := r.log.Tier.Lineage()
	missing := r.table.FirstMissing(lineage, start)
	if missing >= localStart {
		return nil
	}
	if atMissing, _ := segmentBefore(r.table, missing+1, math.MaxInt32); atMissing == nil { // no epoch can fill this missing range
		return nil
	}
	lineage.End = math.MaxInt64                  // so that EpochAt(localStart) works even if the disk has no record
	listed, _ := lineage.EpochAt(localStart - 1) // the epoch that the log assumes for the last record before its local ones
	limit, _ := lineage.EpochAt(localStart)
	s, epoch := segmentBefore(r.table, localStart, limit)
	if s == nil || epoch < listed { // an unclean election may have removed the records of s
		return nil
	}
	files, err := r.segmentStore.readIndexes(ctx, s, objects.Epochs)
	if err != nil {
		return fmt.Errorf("check the leader epochs: %w", err)
	}
	epochs, err := commitlog.ParseEpochs(files[0])
	if err != nil {
		return fmt.Errorf("check the leader epochs: %w", err)
	}
	if r.table.FirstMissing(remote.Lineage{Epochs: epochs, End: localStart}, start) <= missing {
		return nil
	}
	return localError(r.log.Tier.CorrectEpochs(files[0], localStart))
}

// raiseStartToEpochs makes a log that lacks epochs start at its first offset with a known epoch.
//
// Usually the records below that offset were deleted on purpose, and a crash has only brought back an older start offset.
//
// But the table may still list finished segments with those records. Suppose that the known epochs begin at 200, and the table has a
// segment with 0 to 99. restoreEpochs needs the segment with offset 199, and has found none. Raising the start to 200 would let
// retention delete the segment with 0 to 99. So the function leaves the start alone, and returns an error that asks for the missing
// segment.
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
