package commitlog

import (
	"errors"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
)

// A Transfer of a log to another log directory continues after a restart. Its target then has records already, but the source may have
// been truncated since they were copied. This file finds where the two logs diverge, and cuts the target back to there.

// removeDifference removes everything from the target that the source does not have. If the target's beginning does not fit the
// source, it empties the target. Otherwise it truncates the target where the two logs diverge.
func (t *Transfer) removeDifference() error {
	// A history consists of a log's leader epochs, a start offset and the end offset. BaseOffset is where a log's first segment
	// begins. That segment may still have records below the log start offset, and the target's history includes those records.
	sourceHistory := t.source.Metadata.history(t.source.StartOffset())
	targetHistory := t.target.Metadata.history(min(t.target.BaseOffset(), t.target.StartOffset()))
	sourceLocalStart := t.source.LocalStartOffset()

	if t.targetPredatesEmptying(sourceHistory, targetHistory) || t.targetBeginsLater(sourceHistory.start, sourceLocalStart) {
		return t.target.TruncateFullyAndStartAt(sourceHistory.start)
	}
	endByEpochs := commonEnd(sourceHistory, targetHistory, t.source.HighWatermark())
	sharedEnd, err := t.lowerToSharedBatch(sourceLocalStart, endByEpochs)
	if err != nil {
		return err
	}
	if sharedEnd >= targetHistory.end { // the source has all records of the target
		return nil
	}
	t.target.status.logger().Info("the copy differs from the log and is truncated", "from", targetHistory.end, "to", sharedEnd)
	return t.target.TruncateTo(sharedEnd)
}

// targetPredatesEmptying reports whether the source was emptied at some offset, say 500, while the target begins below it. A
// truncation to 500 would not do: the target would keep its earlier records, and the producers' state that stems from them.
func (t *Transfer) targetPredatesEmptying(source, target history) bool {
	sourceHasNoLocalRecords := t.source.BaseOffset() == source.end
	return sourceHasNoLocalRecords && target.start < source.end
}

// targetBeginsLater reports whether the target lacks the source's first records. That can happen if a crash has set the source's
// start offset back.
func (t *Transfer) targetBeginsLater(sourceStart, sourceLocalStart int64) bool {
	return t.target.StartOffset() > sourceStart || t.target.LocalStartOffset() > sourceLocalStart
}

// lowerToSharedBatch lowers end until the target's last batch below it also exists in the source, and returns the new end. It looks no
// further back than start.
//
// This finds a difference that the leader epochs miss. For example, both logs have offsets 0 to 9 in epoch 1. The source, a follower,
// is truncated to 5, and then fetches epoch 2 from offset 10 on, because compaction has left a hole on the leader. By their epochs the
// logs still agree up to 10, but only the target has the offsets 5 to 9.
func (t *Transfer) lowerToSharedBatch(start, end int64) (int64, error) {
	for {
		h, found, err := t.target.segments.lastBatchBelow(end)
		if err != nil {
			return end, err
		}
		if !found || h.last < start { // no batch is left to compare
			return end, nil
		}
		// Read only the source's first batch at or above this offset. minOneBatch lets that batch exceed the limit of 1 byte.
		const maxBytes, minOneBatch = 1, true
		r, err := t.source.Reader.Read(max(h.base, start), maxBytes, math.MaxInt64, minOneBatch)
		if errors.Is(err, kerr.OffsetOutOfRange) || errors.Is(err, ErrRemote) {
			return end, nil // retention has removed it meanwhile
		}
		if err != nil {
			return end, err
		}
		inSource := r.Len > 0 && r.BaseOffset <= h.last
		r.Release()
		if inSource {
			return end, nil
		}
		end = h.base
	}
}

// lastBatchBelow returns the last batch that ends below an offset. Nobody may change the log meanwhile.
func (sl *segmentList) lastBatchBelow(offset int64) (last header, found bool, err error) {
	list := sl.list()
	// Begin with the segment that contains offset-1, and go back while no batch is found.
	for i := indexOfSegment(list, offset-1); i >= 0 && !found; i-- {
		last, found, err = list[i].lastBatchBelow(offset)
		if err != nil {
			return header{}, false, sl.dir.status.storageError("reading", err)
		}
	}
	return last, found, nil
}

func (s *segment) lastBatchBelow(offset int64) (last header, found bool, err error) {
	_, position, err := s.indexes().offsets.lookup(offset - 1)
	if err != nil {
		return header{}, false, err
	}
	_, _, err = s.file.findBatch(position, s.size.Load(), func(h header, _ []byte) (stop bool) {
		if h.last >= offset {
			return true
		}
		last = h
		found = true
		return false
	})
	return last, found, err
}
