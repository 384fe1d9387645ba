package copier

import (
	"context"
	"errors"

	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// A fetcher normally fetches at the end offset of the log here. The first fetch from a leader may differ:
//
//   - It asks for the last batch here again. If the source has another batch there, the partition is diverged, and the copy stops.
//     Partition.divergedErr remembers that. The fetch is tried again after pauses, and only an equal batch clears the error.
//   - It asks for a later offset, because the source has deleted the records in between.
//   - It asks for an earlier offset, because the source has lost the last records here (source_gaps.go).
//
// This file handles the response to such a fetch.

// align moves the partition's fetchOffset to the end of the log, and returns the records that are new. If it needs a whole batch
// for that and the response has none, it leaves fetchOffset as it is.
func (f *fetcher) align(ctx context.Context, part *responsePart) ([]byte, error) {
	switch p := part.partition; {
	case p.lostTailErr != nil:
		return f.passLostTail(part)
	case p.expectedHeader != nil && part.requestedOffset == part.logEndBefore-1:
		// The fetch has asked for the last offset of the log here again. The source should have sent the same batch as the log has.
		return p.skipExpected(part.log, part.RecordBatches)
	case part.requestedOffset < part.logEndBefore:
		return nil, errors.New("the log has grown during a fetch")
	case part.requestedOffset > part.logEndBefore: // the source's log starts after the end of the log here
		missed, err := p.skipDeleted(ctx, part.log, part.RecordBatches, part.HighWatermark)
		if missed > 0 {
			p.progress.addMissed(missed)
			f.copier.logger.Warn("the source has deleted records before they were copied; the copy starts again behind them",
				"partition", p.name.String(), "from", part.logEndBefore, "offsets", missed)
		}
		return part.RecordBatches, err
	}
	return part.RecordBatches, nil
}

// expectLastBatch makes the next fetch ask for the last batch here again, so that align compares it.
func (p *Partition) expectLastBatch() error {
	log, err := p.leadership.Log()
	if err != nil {
		return err
	}
	own, err := tailAt(log, log.EndOffset())
	if err != nil {
		return err
	}
	if own.last == nil {
		return errors.New("the log has no last batch to compare")
	}
	p.expectedHeader = own.last
	p.fetchOffset = own.end - 1
	return nil
}

// skipExpected compares the first fetched batch with the last batch of the log here. It returns the batches that are new.
func (p *Partition) skipExpected(log *commitlog.Log, records []byte) ([]byte, error) {
	first, rest, err := record.NextEntry(records)
	compacted := log.Config().Compact
	switch {
	case errors.Is(err, record.ErrTruncated):
		return nil, nil // a later response has the whole batch
	case err != nil:
		return nil, damagedAt(p.fetchOffset, err)
	case skipsOffset(first, p.fetchOffset, compacted):
		// Compaction has removed the expected batch, so all records are new.
		rest = records
	case isSameBatch(p.expectedHeader, first, compacted):
		p.divergedErr = nil
		if isGap(first) { // it may end later than the gap here
			rest = records
		}
	default:
		return nil, divergedAt("the source has another record at offset %d", p.fetchOffset)
	}
	p.expectedHeader = nil
	p.fetchOffset = log.EndOffset()
	return rest, p.divergedErr // a diverged partition stays diverged, unless the batches were equal
}

// skipsOffset reports whether b, the first batch of a fetch at this offset, shows that compaction has removed the requested batch.
// A BaseOffset above the offset shows that. In the formats 0 and 1 it can also mean that b is compressed, because such a batch has
// the offset of its last record as BaseOffset. For these formats, skipsOffset assumes compaction only in a compacted topic.
func skipsOffset(b record.Batch, offset int64, compacted bool) bool {
	return b.BaseOffset() > offset && (b.Magic() >= 2 || compacted)
}

// skipDeleted handles a fetch at the source's log start offset, which lies after the end of the log here. It returns how many
// offsets were missed. There are three outcomes:
//   - The source's log starts inside of a batch that directly continues the log here. Nothing is missing.
//   - Offsets are missing. The log is emptied, and begins again with the source's first batch.
//   - Offsets are missing, but the mirror must keep the records here. The copy stops.
func (p *Partition) skipDeleted(ctx context.Context, log *commitlog.Log, records []byte, highWatermark int64) (missed int64, _ error) {
	oldEnd := log.EndOffset()
	newStart, isKnown, err := firstBatchOffset(records, p.fetchOffset, highWatermark)
	if err != nil {
		return 0, err
	}
	if !isKnown {
		return 0, nil // a later response will show it
	}
	isEmpty := log.StartOffset() == oldEnd
	if isEmpty {
		// The first batch may begin with records that the source has deleted. raiseLogStart deletes them here, up to this offset.
		p.sourceStartWhenEmpty = p.fetchOffset
	}
	if newStart <= oldEnd { // nothing is missing
		p.fetchOffset = log.EndOffset()
		return 0, nil
	}
	if !isEmpty && p.copier.ownRetention.Load() {
		// With its own retention, the mirror must keep the records here, so the log cannot be emptied. Nor can it just skip
		// the missing offsets: the recovery from a crash would end the log before them. The copy stops.
		return 0, overtakenAt(oldEnd, newStart)
	}
	if err := p.leadership.ReportLostTail(ctx, newStart); err != nil {
		return 0, err
	}
	if err := p.leadership.RestartMirrored(newStart); err != nil {
		return 0, err
	}
	isFirstCopy := oldEnd <= 0 && p.progress.lastCaughtUpAt().IsZero()
	if !isFirstCopy { // a first copy misses nothing: it begins at the source's start
		missed = newStart - oldEnd
	}
	p.fetchOffset = log.EndOffset()
	return missed, nil
}

// firstBatchOffset returns the offset from which the source's batches are copied. records is the response to a fetch at sourceStart,
// the source's log start offset. The result is lower than sourceStart if that lies inside of a batch.
func firstBatchOffset(records []byte, sourceStart, highWatermark int64) (offset int64, isKnown bool, _ error) {
	first, _, err := record.NextEntry(records)
	switch {
	case err == nil:
		return min(sourceStart, first.BaseOffset()), true, nil
	case !errors.Is(err, record.ErrTruncated):
		return 0, false, damagedAt(sourceStart, err)
	case highWatermark > sourceStart: // the source has a batch, but has not sent all of it
		return 0, false, nil
	default: // the source has no batch
		return sourceStart, true, nil
	}
}

// overtakenAt returns the error for a source whose log starts beyond the end of the log here. Normally the copy then empties the
// log and goes on. This error is for a mirror with its own retention, which must keep the records here.
func overtakenAt(end, sourceStart int64) error {
	return source.Stop(mirrorstatus.Overtaken, "the source has deleted the offsets %d to %d before they were copied, and the earlier records "+
		"stay by the mirror's own retention; keep them with gracchus mirror failover --topics, "+
		"or save them and delete the topic here to copy it again",
		end, sourceStart-1)
}
