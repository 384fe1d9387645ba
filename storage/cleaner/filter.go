package cleaner

import (
	"math"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// This file decides which records of a batch survive a compaction. Tombstones and transaction markers stay until their delete
// horizon, a time that compaction writes into their batch (KIP-534).

// appendNeededRecords appends a batch to c.out, with only the records that are still needed. It appends nothing if there are none.
func (c *copier) appendNeededRecords(b record.Batch) (record.Retained, error) {
	if b.Magic() < 2 {
		return c.appendIf(b, record.Horizon{}, c.isNeededFunc(c.retainLegacy))
	}
	horizonMS, hasHorizon := b.DeleteHorizon()
	horizonHasPassed := hasHorizon && horizonMS <= c.now.UnixMilli()
	if b.IsControl() {
		return c.appendMarker(b, horizonHasPassed)
	}
	aborted := c.txns.addData(b)
	if aborted {
		c.stats.RecordsRead += int64(b.Count())
		return record.Retained{}, nil
	}
	keepTombstones := !horizonHasPassed
	return c.appendIf(b, record.Horizon{MS: c.newHorizonMS()}, c.isNeededFunc(keepTombstones))
}

// appendMarker is appendNeededRecords for a transaction marker. A marker gets a delete horizon when no batch of its transaction is
// left, and is removed after that time.
func (c *copier) appendMarker(b record.Batch, horizonHasPassed bool) (record.Retained, error) {
	transactionIsGone, err := c.txns.addMarker(b)
	c.stats.RecordsRead += int64(b.Count())
	if err != nil {
		return record.Retained{}, err
	}
	if transactionIsGone && horizonHasPassed {
		return record.Retained{}, nil
	}
	horizon := record.Horizon{
		MS:     c.newHorizonMS(),
		Marker: transactionIsGone, // whether a marker gets this horizon
	}
	return c.appendIf(b, horizon, func(record.Outline) bool { return true })
}

// appendIf appends b to c.out, with only the records for which isNeeded is true. The batch gets h if it needs a delete horizon and
// has none.
func (c *copier) appendIf(b record.Batch, h record.Horizon, isNeeded func(record.Outline) bool) (kept record.Retained, err error) {
	c.out, kept, err = c.batchFilter.Retain(c.out, b, c.maxDecompressedSize(b), h, isNeeded)
	return kept, err
}

// isNeededFunc returns the function that decides whether a record stays. That function also counts the records.
func (c *copier) isNeededFunc(keepTombstones bool) func(record.Outline) bool {
	return func(r record.Outline) bool {
		c.stats.RecordsRead++
		switch {
		case r.Offset > c.keys.last:
			return true // the key map ends before this record, so nothing shows that it is obsolete
		case r.Key == nil:
			return false // a record without a key was written before the topic became a compacted one
		case r.Offset < c.keys.offset(r.Key):
			return false // the key has a newer record
		}
		return r.HasValue || keepTombstones
	}
}

// newHorizonMS returns the delete horizon for the tombstones and markers that this compaction finds for the first time:
// the time in ms until which they stay.
func (c *copier) newHorizonMS() int64 {
	now := c.now.UnixMilli()
	return now + min(c.cfg.DeleteRetentionMS, math.MaxInt64-now)
}
