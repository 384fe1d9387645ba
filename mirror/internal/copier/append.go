package copier

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// This file appends one partition's part of a fetch response to the log here. It splits the part into "runs" of whole batches, and
// makes one append for each run.

const maxAppendBytes = 128 << 10 // the size limit of one append

// appendPart appends one partition's records, and calls afterAppend after each append. Then it raises the log start offset to the
// source's. It does so even if an append has failed, because deleting old records can free space on a full disk.
func (f *fetcher) appendPart(ctx context.Context, part *responsePart, afterAppend func(bytes int)) error {
	// Normally the fetch offset is the end of the log here. But the first fetch from a leader repeats the last batch to compare it,
	// or skips records that the source has deleted. align handles both, so that the two offsets agree again.
	records, err := f.align(ctx, part)
	if err != nil {
		return err
	}
	p := part.partition
	if p.fetchOffset != part.log.EndOffset() {
		return nil // align needs a whole batch, and this response has none; a later one will
	}
	p.sourceStart = part.LogStartOffset
	p.logEndBeforeResponse = p.fetchOffset
	appendErr := part.appendRuns(ctx, records, afterAppend)
	startErr := p.raiseLogStart()
	if appendErr != nil {
		return appendErr
	}
	return startErr
}

// appendRuns appends the records in runs of at most maxAppendBytes, until no whole batch is left.
func (part *responsePart) appendRuns(ctx context.Context, records []byte, afterAppend func(bytes int)) error {
	for {
		rest, err := part.partition.skipGap(ctx, part.log, records, part.HighWatermark)
		if err != nil {
			return err
		}
		if len(rest) < len(records) { // another gap may follow
			records = rest
			continue
		}
		n, err := part.partition.appendRun(part.log, records, part.HighWatermark, min(maxAppendBytes, int(part.log.Config().SegmentBytes)))
		if err != nil || n == 0 {
			return err
		}
		records = records[n:]
		afterAppend(n)
	}
}

// appendRun appends a run, and returns its size. A run is the first of the given batches, and as many further ones as fit into
// maxBytes. highWatermark is the source's.
func (p *Partition) appendRun(log *commitlog.Log, records []byte, highWatermark int64, maxBytes int) (int, error) {
	if p.doubt.provenStale.Load() {
		return 0, errStale
	}
	r, err := nextRun(records, runLimits{from: p.fetchOffset, to: highWatermark, epoch: p.maxCopyableEpoch(), bytes: maxBytes})
	if len(r.batches) == 0 {
		return 0, err // nil if records has no whole batch to append, and an error if the first batch is damaged
	}
	err = p.guardAgainstLostTombstones(log, r, highWatermark)
	if err == nil {
		err = p.leadership.AppendMirrored(r.batches)
	}
	switch {
	case errors.Is(err, kerr.CorruptMessage) && maxBytes > 0:
		// One of the batches is damaged. Retry with only the first batch (maxBytes 0), so that the copy gets as far as the damaged one.
		return p.appendRun(log, records, highWatermark, 0)
	case errors.Is(err, kerr.CorruptMessage):
		return 0, damagedAt(p.fetchOffset, err)
	case err != nil:
		return 0, err
	}
	p.advanceUpToDateAt(r.timestamp) // the log now has the tombstones that were written before this time
	p.fetchOffset = log.EndOffset()
	p.window.bytes += len(r.batches) // counts how far this leader runs ahead of its followers
	return len(r.batches), nil
}

// raiseLogStart raises the log start offset to the source's, but not above the high watermark here. A mirror with its own retention
// does not follow the source's deletions. It raises the start only to where the source's log started when the copying began
// (sourceStartWhenEmpty), because the first copied batch can begin with records that the source had already deleted.
func (p *Partition) raiseLogStart() error {
	if p.doubt.provenStale.Load() {
		return errStale
	}
	start := p.sourceStart
	if p.copier.ownRetention.Load() {
		start = p.sourceStartWhenEmpty
	}
	log, err := p.leadership.Log()
	if err != nil {
		return err
	}
	if min(start, log.HighWatermark()) <= log.StartOffset() {
		return nil
	}
	return p.leadership.FollowLogStart(start)
}
