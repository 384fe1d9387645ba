package copier

import (
	"sync/atomic"
	"time"
)

// caughtUpClock knows when a mirrored partition last had all records of the source cluster. It is not safe for concurrent use.
//
// The responses of a fetch session leave out a partition that has caught up. Yet each successful fetch shows that the partition
// still has all records. So while it is caught up, the clock reads the time of its fetcher's last successful fetch.
type caughtUpClock struct {
	fetcherSuccessAt *atomic.Pointer[time.Time] // nil while the partition is not caught up
	saved            time.Time                  // the last time at which it was known to be caught up, apart from fetcherSuccessAt
}

// holds reports whether the partition is caught up now, as far as is known.
func (c *caughtUpClock) holds() bool { return c.fetcherSuccessAt != nil }

// lastTime returns when the partition last was caught up, or zero.
func (c *caughtUpClock) lastTime() time.Time {
	if !c.holds() {
		return c.saved
	}
	return later(c.saved, *c.fetcherSuccessAt.Load())
}

// begin records that the partition is caught up. The time in fetcherSuccessAt must never fall.
func (c *caughtUpClock) begin(fetcherSuccessAt *atomic.Pointer[time.Time]) {
	c.saved = c.lastTime()
	c.fetcherSuccessAt = fetcherSuccessAt
}

// end records that the partition is behind, or has left its fetcher.
func (c *caughtUpClock) end() {
	c.saved = c.lastTime()
	c.fetcherSuccessAt = nil
}

// confirm records that a partition which is caught up still had all records at this time.
func (c *caughtUpClock) confirm(at time.Time) {
	if c.holds() {
		c.saved = later(c.saved, at)
	}
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
