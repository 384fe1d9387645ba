package commitlog

import (
	"math"
	"sync/atomic"
	"time"
)

// newestFor is the longest time for which a record counts as one of the newest. Such a record is still in the page cache, so a read
// does not depend on the disk, and needs no check.
const newestFor = 2 * time.Second

// clockBegan lets the log measure time with one number.
var clockBegan = time.Now()

// newest knows which records were appended a moment ago. It has two marks, the newer one first. All records from a mark's offset on
// were appended at its time or later. Each second brings a new mark, so a reader that is less than a second behind meets no check.
type newest struct {
	offsets [2]atomic.Int64
	ticks   [2]atomic.Uint32
}

// tick is the unit of a mark's time. The number repeats after 13 years.
const tick = 100 * time.Millisecond

func nowInTicks() uint32 { return uint32(time.Since(clockBegan) / tick) }

func (n *newest) init() {
	n.offsets[0].Store(math.MaxInt64)
	n.offsets[1].Store(math.MaxInt64)
}

// noteAppend is called before the records from an offset on become visible. The caller holds the log's mu.
func (n *newest) noteAppend(offset int64) {
	now, from, since := nowInTicks(), n.offsets[0].Load(), n.ticks[0].Load()
	if offset >= from && now-since < uint32(newestFor/tick/2) {
		return
	}
	// A mark's offset is stored first, and read last. A torn read thus has the earlier time with the later offset.
	n.offsets[1].Store(from)
	n.ticks[1].Store(since)
	n.offsets[0].Store(offset)
	n.ticks[0].Store(now)
}

// has reports whether the records from an offset on are among the newest.
func (n *newest) has(offset int64) bool {
	now := nowInTicks()
	for i := range n.offsets {
		if now-n.ticks[i].Load() < uint32(newestFor/tick) && offset >= n.offsets[i].Load() {
			return true
		}
	}
	return false
}
