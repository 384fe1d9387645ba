package copier

import (
	"context"
	"errors"

	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// A source that runs Gracchus covers the offsets of records that it has lost with an empty batch, a gap (record.Gap). It sends
// a mirror such a batch only if no record follows, so a gap can also show as a "hole": missing offsets before the first batch of a
// response. Either way the log here gets a gap of its own, from its end to the source's next record.
//
// The log here may have the lost records. It keeps them, and its gap begins later:
//
//	offsets   0 to 59   60 to 99       100 to 10,099   from 10,100
//	source    epoch 0   gap, epoch 1   gap, epoch 1    epoch 1
//	here      epoch 0   epoch 0        gap, epoch 1    epoch 1
//
// No offset then has different records in the two logs, and their ends are equal. A compacted topic cannot keep lost records: the kept
// records would replace older ones that the source still has.

// maxGapOffsets bounds the batches that one gap can cause here. The gaps of Gracchus are far smaller.
const maxGapOffsets = 1 << 40

// largeHole is the size from which a hole in a compacted topic counts as a gap when the speed of the copy is measured.
const largeHole = 1 << 29

// forkOfLostTail returns the offset from which the source lacks the last records here, if it may have a gap in their place.
func forkOfLostTail(log *commitlog.Log, own tail, theirs source.Log) (fork int64, mayBeGap bool) {
	if log.Config().Compact || own.epoch < 0 || theirs.Epoch < 0 || theirs.HighWatermark < own.end {
		return 0, false
	}
	// theirs.Epoch is the source's last epoch that is not above ours. If both logs have it, they are equal until it ends in one.
	epoch, end := log.Metadata.EndOffsetForEpoch(theirs.Epoch)
	fork = max(min(end, theirs.EpochEnd), theirs.Start)
	return fork, epoch == theirs.Epoch && fork < own.end
}

// passLostTail handles the response to a fetch at the fork, or after it. The partition goes on if the source has no record up to the
// end of the log here. passLostTail then returns the records, which skipGap takes first.
func (f *fetcher) passLostTail(part *responsePart) ([]byte, error) {
	p := part.partition
	first, _, err := record.NextEntry(part.RecordBatches)
	if errors.Is(err, record.ErrTruncated) {
		return nil, nil // a later response has the whole batch
	}
	if err != nil {
		return nil, damagedAt(p.fetchOffset, err)
	}
	end := part.log.EndOffset()
	next := nextRecordOffset(first)
	switch {
	case first.Magic() < 2, next < end && !isGap(first):
		return nil, p.lostTailErr
	case next < end: // a large gap has several batches
		p.fetchOffset = max(p.fetchOffset, next)
		return nil, nil
	}
	fits, err := p.leadership.AbortMirrored(p.lostTailFrom, next)
	if err != nil {
		return nil, err
	}
	if !fits {
		return nil, p.lostTailErr
	}
	if next > end { // otherwise the log stays as it is, and each new connection finds the same
		f.copier.logger.Warn("the source has lost records that this cluster has; they stay here, and the copy goes on",
			"partition", p.name.String(), "from", p.lostTailFrom, "offsets", end-p.lostTailFrom)
	}
	p.lostTailErr = nil
	p.fetchOffset = part.log.EndOffset()
	return part.RecordBatches, nil
}

// isGap is Batch.IsGap for any format.
func isGap(b record.Batch) bool { return b.Magic() >= 2 && b.IsGap() }

// nextRecordOffset returns the lowest offset that a record can have from the batch b on.
func nextRecordOffset(b record.Batch) int64 {
	if isGap(b) {
		return record.EntryEnd(b)
	}
	return b.BaseOffset()
}

// skipGap appends a gap if records begin with one, or after a hole. It returns the records after it. If it returns them unchanged,
// the append finds out whether their first batch is damaged.
func (p *Partition) skipGap(ctx context.Context, log *commitlog.Log, records []byte, highWatermark int64) ([]byte, error) {
	first, rest, err := record.NextEntry(records)
	if err != nil || first.Magic() < 2 {
		return records, nil
	}
	end := log.EndOffset()
	next := nextRecordOffset(first)
	isHole := first.BaseOffset() > end+1 // one missing offset is no hole: it is an empty record.Settlement batch
	if isHole && log.Config().Compact {  // the hole may have had tombstones, which the append checks
		if next-end >= largeHole {
			p.progress.recordGap()
		}
		return records, nil
	}
	if !isHole && !isGap(first) {
		return records, nil
	}
	limits := runLimits{to: highWatermark, epoch: p.maxCopyableEpoch()}
	if !limits.allow(first, 0) || next < end || next-end > maxGapOffsets || first.CheckCRC() != nil {
		return records, nil
	}
	if !isGap(first) {
		rest = records
	}
	if next == end {
		return rest, nil
	}
	if p.doubt.provenStale.Load() {
		return nil, errStale
	}
	if next == highWatermark {
		p.doubt.blockPromotion()
	}
	if err := p.leadership.ReportLostTail(ctx, next); err != nil {
		return nil, err
	}
	if err := p.leadership.SkipMirrored(next, first.LeaderEpoch()); err != nil {
		return nil, err
	}
	p.fetchOffset = log.EndOffset()
	p.progress.recordGap()
	return rest, nil
}
