package reader

import (
	"context"
	"runtime/debug"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// This file has the periodic work of the cache. A run's body is the store's response to its last load, if that is still open.

const (
	// tickInterval is how often the cache looks for idle memory, and lets waiting fetches read again.
	tickInterval = 200 * time.Millisecond
	// goneAfter is the time without a sign of a consumer, such as a read or a load, after which it counts as gone.
	goneAfter = 2 * time.Second
	// forgetAfter is the time without use after which a run is removed.
	forgetAfter = 15 * time.Second
	// worthCollecting is the peak memory above which an emptied cache asks the runtime to return memory to the system.
	worthCollecting = 16 << 20
)

// tickUntilEmpty ticks at intervals while the cache has partitions. The caller does not hold the lock.
func (c *cache) tickUntilEmpty(ctx context.Context) {
	for async.Sleep(ctx, tickInterval) == nil {
		result := c.lockAndTick()
		closeBodies(result.bodiesToClose)
		if !result.cacheIsEmpty {
			continue
		}
		if result.peakMemory >= worthCollecting {
			debug.FreeOSMemory() // an idle broker collects its garbage only after minutes
		}
		return
	}
}

// tickResult describes the work that a tick leaves for the time after the lock is released.
type tickResult struct {
	bodiesToClose []*body
	cacheIsEmpty  bool
	peakMemory    int64
}

// lockAndTick calls tick. If that leaves the cache empty, it frees the remaining memory.
func (c *cache) lockAndTick() tickResult {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tick(time.Now())
	result := tickResult{bodiesToClose: c.bodiesToClose, cacheIsEmpty: len(c.partitions) == 0, peakMemory: c.memory.peak}
	c.bodiesToClose = nil
	if result.cacheIsEmpty {
		c.ticking = false
		c.memory.free = nil
		c.memory.peak = 0
		c.indexes.clear()
	}
	return result
}

// tick counts the active consumers, frees what idle runs hold, and wakes the waiting reads.
func (c *cache) tick(now time.Time) {
	c.consumers = 0
	for r := range runsOf(&c.runs) {
		c.tickRun(r, now)
	}
	c.evictAndStartQueuedLoads()
	for id, p := range c.partitions {
		p.wake() // the waiting reads try again, which restarts the downloads that have failed
		if len(p.runs) == 0 && !p.lookupTask.running && now.Sub(p.usedAt) >= forgetAfter {
			delete(c.partitions, id)
		}
	}
}

// tickRun counts a run's consumer if it is active. It also gives up what an unused run holds, step by step: first the open
// response and the place in the queue for loads, and later the whole run.
func (c *cache) tickRun(r *run, now time.Time) {
	wasReadLately := now.Sub(r.readAt) < goneAfter
	hasMoreToServe := r.servedEnd < r.segmentSize() // both are byte positions
	if wasReadLately && hasMoreToServe {
		c.consumers++
	}
	wasLoadedLately := now.Sub(r.loadedAt) < goneAfter
	if r.body != nil && !wasLoadedLately {
		c.dropBody(r)
		r.bytesReadInSequence = 0 // loads grow with this count, so a slow consumer gets short ones again
	}
	// A waiting consumer reads again after each tick. Each such read misses the cache, and so renews missedAt. usedAt is renewed by
	// any use of the run, for example when a response sends its bytes.
	waiterIsGone := now.Sub(r.missedAt) >= goneAfter && r.awaited()
	unusedFor := now.Sub(r.usedAt)
	if waiterIsGone || unusedFor >= goneAfter { // nobody needs the run's next load any more
		r.missedOffset = -1 // no consumer waits for an offset
		r.readAheadEnd = 0  // cancels the read-ahead
		r.leaveQueue()
	}
	if unusedFor >= forgetAfter && !r.busy(now) {
		c.remove(r)
	}
}
