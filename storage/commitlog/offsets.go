package commitlog

import (
	"sync"
	"sync/atomic"
)

// logOffsets are the offsets that readers see.
//
// Whenever nobody holds the log's mu, the offsets of a log are in this order:
//
//	0 ≤ start ≤ last stable offset ≤ high watermark ≤ end
//	local start = max(start, base offset) ≤ high watermark
//	−1 ≤ uploaded offset < end (see Tier)
//	0 ≤ recovery point ≤ synced offset ≤ end (see Flusher)
//	−1 ≤ cleaned offset ≤ end (see Compactor)
//
// These lines are independent of each other: a follower can have synced records that are not committed, and
// records can be committed or deleted before they are synced. Each offset is read atomically, but two reads
// can see different moments.
//
// The uploaded offset is the last one that is in tiered storage.
type logOffsets struct {
	// start is the first offset that can be read. Only in a tiered log can it be below the first local
	// segment. Only truncation lowers it. It changes with the log's mu held.
	start atomic.Int64
	// The records in [start, remoteEnd) are only in tiered storage. If there are any, remoteEnd equals the base offset.
	// Otherwise it is at most start, and 0 in a log that was never tiered. It changes with the log's mu held.
	remoteEnd atomic.Int64
	// tierUploadedEnd is the uploaded offset plus one. It changes with hwMu held.
	tierUploadedEnd atomic.Int64
	// highWatermark is between the local start and end. Truncation and a follower may lower it. It changes
	// with hwMu held.
	highWatermark atomic.Int64
	// A follower lowers its high watermark if a new leader has a lower one. The records up to the old value are still committed,
	// so earlierHighWatermark remembers the highest such value. Only the last step of a truncation lowers it. It changes with
	// hwMu held.
	earlierHighWatermark atomic.Int64
	// end is the offset of the next record. It is not below the base offset of the active segment.
	// Only truncation lowers it. It changes with the log's mu held.
	end atomic.Int64
	// lostBelow is normally 0. If loading or truncating the log has lost committed records, the records from end to lostBelow − 1 are
	// the missing ones. It is set directly, without hwMu; see Log.LostBelow.
	lostBelow atomic.Int64

	// hwMu keeps the high watermark in its range. It is held only for comparisons, so that moving
	// the high watermark never waits for the disk.
	hwMu sync.Mutex
}

func (o *logOffsets) localStart() int64 { return max(o.start.Load(), o.remoteEnd.Load()) }

func (o *logOffsets) hasRemote() bool { return o.start.Load() < o.remoteEnd.Load() }

// isRemote reports whether the record at an offset is only in remote storage.
func (o *logOffsets) isRemote(offset int64) bool {
	return offset < o.remoteEnd.Load() && offset >= o.start.Load()
}

// advanceHighWatermark raises the high watermark, at most to the end, and returns it.
func (o *logOffsets) advanceHighWatermark(offset int64) int64 {
	o.hwMu.Lock()
	defer o.hwMu.Unlock()
	if current := o.highWatermark.Load(); offset <= current {
		return current
	}
	return o.storeHighWatermark(offset)
}

// setHighWatermark sets the high watermark, limited to the range of the log, and returns it.
func (o *logOffsets) setHighWatermark(offset int64) int64 {
	o.hwMu.Lock()
	defer o.hwMu.Unlock()
	// If the high watermark goes down, remember the old value. That value is limited to the end, because the method reset lowers the
	// end first, and leaves it to its caller to set the high watermark.
	if current := min(o.highWatermark.Load(), o.end.Load()); offset < current {
		o.earlierHighWatermark.Store(max(o.earlierHighWatermark.Load(), current))
	}
	return o.storeHighWatermark(offset)
}

// committed returns the highest value that the high watermark has had for the records of the log.
func (o *logOffsets) committed() int64 {
	o.hwMu.Lock()
	defer o.hwMu.Unlock()
	return max(o.highWatermark.Load(), o.earlierHighWatermark.Load())
}

// rememberCommitted raises earlierHighWatermark to offset, if it is lower.
func (o *logOffsets) rememberCommitted(offset int64) {
	o.hwMu.Lock()
	defer o.hwMu.Unlock()
	o.earlierHighWatermark.Store(max(o.earlierHighWatermark.Load(), offset))
}

// forgetCommittedPastEnd lowers earlierHighWatermark to the log end offset, as the last step of a truncation. The caller
// holds the log's mu.
func (o *logOffsets) forgetCommittedPastEnd() {
	o.hwMu.Lock()
	defer o.hwMu.Unlock()
	lower(&o.earlierHighWatermark, o.end.Load())
}

// storeHighWatermark sets the high watermark, limited to the range of the local log, and returns it. The caller holds hwMu.
func (o *logOffsets) storeHighWatermark(offset int64) int64 {
	offset = max(min(offset, o.end.Load()), o.localStart())
	o.highWatermark.Store(offset)
	return offset
}

// raiseStart sets the start offset to a higher one. The caller holds the log's mu.
func (o *logOffsets) raiseStart(offset int64) {
	o.hwMu.Lock()
	defer o.hwMu.Unlock()
	o.start.Store(offset)
	// The high watermark must not be below start. A follower may have lowered it since the caller chose offset.
	o.highWatermark.Store(max(o.highWatermark.Load(), offset))
}

// raiseLocalStart notes that the segments below base leave the disk. The caller holds the log's mu.
func (o *logOffsets) raiseLocalStart(base int64) {
	o.hwMu.Lock()
	defer o.hwMu.Unlock()
	o.remoteEnd.Store(base)
	o.storeHighWatermark(o.highWatermark.Load()) // raises it to the new local start, if it is below
}

// skipRemote moves the end of an empty log past records in remote storage, as when a new replica of a tiered partition starts. The
// caller holds the log's mu.
func (o *logOffsets) skipRemote(end int64) {
	o.hwMu.Lock()
	defer o.hwMu.Unlock()
	o.remoteEnd.Store(end)
	o.end.Store(end)
	o.tierUploadedEnd.Store(end)
	o.highWatermark.Store(end)
}

// setTierUploadedEnd sets tierUploadedEnd, at most to the end.
func (o *logOffsets) setTierUploadedEnd(offset int64) {
	o.hwMu.Lock()
	defer o.hwMu.Unlock()
	o.tierUploadedEnd.Store(min(offset, o.end.Load()))
}

// reset makes the log begin and end at offset. The caller holds the log's mu, and sets the high watermark.
func (o *logOffsets) reset(offset int64) {
	o.hwMu.Lock()
	defer o.hwMu.Unlock()
	o.remoteEnd.Store(0)
	o.tierUploadedEnd.Store(0)
	o.start.Store(offset)
	o.end.Store(offset)
}

// truncate lowers the end, and the offsets that are above it. The caller holds the log's mu.
func (o *logOffsets) truncate(end int64) {
	o.hwMu.Lock()
	defer o.hwMu.Unlock()
	lower(&o.highWatermark, end)
	lower(&o.start, end)
	lower(&o.tierUploadedEnd, end)
	o.end.Store(end)
}

// lower reduces an offset to at most limit. The caller must exclude other writers of the offset.
func lower(offset *atomic.Int64, limit int64) {
	if offset.Load() > limit {
		offset.Store(limit)
	}
}
