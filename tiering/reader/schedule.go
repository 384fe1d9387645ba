package reader

import (
	"container/list"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// This file decides which download starts next. The callers of all functions hold the cache's lock.

// loadQueues is the part of the cache that has the runs which wait for a load.
type loadQueues struct {
	awaitedQueue list.List // a consumer waits for these runs
	aheadQueue   list.List // these only read ahead
	runningLoads int
	missedAt     time.Time // when a consumer last had to wait

	stalls          int               // how often no load could start for lack of memory or of a free download
	lastStallMetric *budget.Shortages // cache.memoryWaits or cache.loadWaits, whichever has caused the last stall
}

// handleMiss asks for a load after a cache miss: a consumer waits for an offset that the run does not have yet.
func (c *cache) handleMiss(r *run, offset, loadSize int64) {
	r.missedOffset = max(r.missedOffset, offset)
	r.loadSize = max(r.loadSize, loadSize)
	r.missedAt = r.usedAt // the time of the consumer's read
	c.missedAt = r.usedAt
	queueBefore := r.queue
	c.scheduleLoad(r)
	if r.queue != queueBefore { // the run has just joined a queue, or changed to the other one
		c.startQueuedLoads()
	}
}

// scheduleLoad queues a run for a load. A new run lacks the layout, which says how the segment is stored. For such a run,
// scheduleLoad starts to read the layout instead. Call startQueuedLoads afterwards.
func (c *cache) scheduleLoad(r *run) {
	switch {
	case !r.loadTask.due(): // a load is running, or has just failed
	case r.layout == nil:
		c.startLayoutRead(r)
	default:
		c.enqueue(r)
	}
}

// enqueue lets a run wait for a load if it needs one.
func (c *cache) enqueue(r *run) {
	queue := &c.aheadQueue
	if r.awaited() {
		queue = &c.awaitedQueue
	} else if r.downloadedEnd >= min(r.readAheadEnd, r.segmentSize()) {
		return // the read-ahead has reached its goal, or the end of the segment
	}
	if r.queue != queue {
		r.leaveQueue()
		r.queue = queue
		r.place = queue.PushBack(r)
		r.queuedAt = time.Now()
		r.stallsWhenQueued = c.stalls
		r.loadTask.retrying = r.loadTask.err != nil
	}
}

// startQueuedLoads starts loads in order, the awaited ones first, until it reaches a limit: the number of loads, the quota
// or the memory. It evicts no whole batch that a consumer has yet to read.
func (c *cache) startQueuedLoads() {
	const isTick = false
	c.startLoadsUpToLimits(isTick)
}

// evictAndStartQueuedLoads is startQueuedLoads, but may also evict the unread batches of idle runs. Only the periodic tick calls it.
// A fetch must not: if its consumer is slow, the runs of the fetch's other partitions look idle, although it is about to read them.
func (c *cache) evictAndStartQueuedLoads() {
	const isTick = true
	c.startLoadsUpToLimits(isTick)
}

func (c *cache) startLoadsUpToLimits(isTick bool) {
	for !c.goroutines.Stopped() {
		first := c.awaitedQueue.Front()
		if first == nil {
			first = c.aheadQueue.Front()
		}
		if first == nil {
			return
		}
		if c.runningLoads >= c.maxLoads {
			c.recordStall(&c.loadWaits)
			return
		}
		if c.throttle.exceeded(c.stats) {
			return
		}
		r := first.Value.(*run)
		fits := c.makeRoom(r, isTick)
		switch {
		case fits:
			c.countWait(r)
			r.leaveQueue()
			c.startLoad(r, c.plan(r))
		case r.queue == &c.aheadQueue && c.plan(r).bytes() > c.memory.limit/2:
			r.leaveQueue() // so large a read-ahead may never fit, and must not hold up the runs behind it
		default:
			c.recordStall(&c.memoryWaits)
			return
		}
	}
}

// recordStall records that the queued runs must wait for memory or for a free download. metric counts that kind of wait.
func (c *cache) recordStall(metric *budget.Shortages) {
	c.stalls++
	c.lastStallMetric = metric
}

// countWait adds a run's time in the queue to the metric of the latest stall. It does so only if a consumer waits for the run, and
// there has been a stall since the run was queued.
func (c *cache) countWait(r *run) {
	if r.queue == &c.awaitedQueue && r.stallsWhenQueued != c.stalls {
		c.lastStallMetric.CountWait(time.Since(r.queuedAt))
	}
}
