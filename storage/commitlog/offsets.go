package commitlog

import (
	"sync"
	"sync/atomic"
)

// logOffsets are the offsets that readers see.
//
// Whenever nobody holds the log's mu, the offsets of a log are in this order:
//
//	0 ≤ base offset ≤ start ≤ last stable offset ≤ high watermark ≤ end
//	0 ≤ recovery point ≤ synced offset ≤ end (see Flusher)
//	−1 ≤ cleaned offset ≤ end (see Compactor)
//
// The chains are independent: a follower may have synced records that are not committed, and
// records may be committed or deleted before they are synced. Each load is atomic, but two loads
// may see different moments.
type logOffsets struct {
	// start is the first offset that can be read. It is not below the base offset of the first
	// segment. Only truncation lowers it. It changes with the log's mu held.
	start atomic.Int64
	// highWatermark is between start and end. Truncation and a follower may lower it. It changes
	// with hwMu held.
	highWatermark atomic.Int64
	// end is the offset of the next record. It is not below the base offset of the active segment.
	// Only truncation lowers it. It changes with the log's mu held.
	end atomic.Int64
	// lostBelow is 0, or was above end when the log was loaded; see Log.LostBelow.
	lostBelow atomic.Int64

	// hwMu keeps the high watermark in its range. It is held only for comparisons, so that moving
	// the high watermark never waits for the disk.
	hwMu sync.Mutex
}

// advanceHighWatermark raises the high watermark, at most to the end, and returns it.
func (o *logOffsets) advanceHighWatermark(offset int64) int64 {
	o.hwMu.Lock()
	defer o.hwMu.Unlock()
	if now := o.highWatermark.Load(); offset <= now {
		return now
	}
	return o.storeHighWatermark(offset)
}

// setHighWatermark sets the high watermark, limited to the range of the log, and returns it.
func (o *logOffsets) setHighWatermark(offset int64) int64 {
	o.hwMu.Lock()
	defer o.hwMu.Unlock()
	return o.storeHighWatermark(offset)
}

// storeHighWatermark is setHighWatermark for a caller that holds hwMu.
func (o *logOffsets) storeHighWatermark(offset int64) int64 {
	offset = max(min(offset, o.end.Load()), o.start.Load())
	o.highWatermark.Store(offset)
	return offset
}

// raiseStart sets the start offset to a higher one. The caller holds the log's mu.
func (o *logOffsets) raiseStart(offset int64) {
	o.hwMu.Lock()
	defer o.hwMu.Unlock()
	o.start.Store(offset)
	o.highWatermark.Store(max(o.highWatermark.Load(), offset)) // a follower's high watermark may have decreased meanwhile
}

// truncate lowers the end, and the offsets that are above it. The caller holds the log's mu.
func (o *logOffsets) truncate(end int64) {
	o.hwMu.Lock()
	defer o.hwMu.Unlock()
	lower(&o.highWatermark, end)
	lower(&o.start, end)
	o.end.Store(end)
}

// lower sets an offset to limit if it is above it. Nobody else may change it meanwhile.
func lower(offset *atomic.Int64, limit int64) {
	if offset.Load() > limit {
		offset.Store(limit)
	}
}
