package cleaner

import (
	"context"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// The first half of a compaction reads the dirty part of the log, and fills p.keys, the map from each key to its newest offset.

// buildKeyMap adds the dirty part of the log to the map. It ends at p.limit, or before the
// first record that does not fit.
func (p *pass) buildKeyMap(ctx context.Context) error {
	gaps, err := p.log.Gaps(p.firstDirty)
	if err != nil {
		return err
	}
	p.keys = newKeyMap(keyShare(p.limits), p.limits.DedupeLoadFactor, gaps.Between(p.firstDirty, p.limit))
	p.keys.extendTo(p.firstDirty - 1)
	txns := newTransactions()
	aborted, err := p.log.Reader.AbortedTransactions(p.firstDirty, p.limit)
	if err != nil {
		return err
	}
	txns.addAborted(aborted)
	for _, s := range segmentsFrom(p.log.Sealed(), p.firstDirty) {
		if s.BaseOffset >= p.limit {
			break
		}
		full, err := p.addSegmentKeys(ctx, s, txns)
		p.stats.KeysFull = full
		if err != nil || full {
			return err
		}
		p.keys.extendTo(s.NextOffset - 1) // the map covers the whole segment, even if its last offsets have no records
	}
	return nil
}

// addSegmentKeys adds the keys of a segment to the map. full is true if a key did not fit.
func (p *pass) addSegmentKeys(ctx context.Context, s commitlog.Sealed, txns *transactions) (full bool, err error) {
	err = p.eachBatch(ctx, s, p.firstDirty, func(b record.Batch, lastOffset int64) (more bool, err error) {
		full, err = p.addKeys(b, txns)
		if err != nil || full {
			return false, err
		}
		if lastOffset >= p.firstDirty {
			p.keys.extendTo(lastOffset) // the map covers the whole batch, even if the batch has added no key
		}
		return true, nil
	})
	return full, err
}

// addKeys adds the keys of a batch to the map. full is true if a key did not fit.
func (p *pass) addKeys(b record.Batch, txns *transactions) (full bool, err error) {
	if b.Magic() >= 2 {
		if b.IsControl() {
			_, err := txns.addMarker(b)
			return false, err
		}
		aborted := txns.addData(b)
		if aborted {
			return false, nil // consumers skip it, so it replaces no record
		}
	}
	// An outline is what compaction needs to know of a record, such as its offset and key. The callback returns true to go on.
	err = p.batchFilter.Outlines(b, p.maxDecompressedSize(b), func(r record.Outline) bool {
		if r.Key == nil || r.Offset < p.firstDirty {
			return true
		}
		full = !p.keys.put(r.Key, r.Offset)
		if full {
			p.keys.extendTo(r.Offset - 1)
		}
		return !full
	})
	return full, err
}

// keyShare returns the memory for the keys of one compaction. Each cleaner thread gets an equal share.
func keyShare(limits config.Cleaner) int64 { return limits.DedupeBytes / int64(max(limits.Threads, 1)) }
