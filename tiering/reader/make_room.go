package reader

import (
	"math"
	"time"
)

// This file frees memory for a download. A run waits for its load in cache.awaitedQueue if a consumer waits for it, and
// otherwise in cache.aheadQueue, which is for reading ahead.
//
// The callers of all functions hold the cache's lock.

// makeRoom frees memory for the next load of the run needy, and reports whether that was enough. It has four stages:
//
//  1. It frees batches that all consumers have read, even if the load would fit, so that the load gets used pages.
//  2. It frees batches that the latest consumer of their run has read.
//  3. If a consumer waits for needy, it frees batches that are only partly downloaded.
//  4. If the cache's periodic tick is the caller, it evicts batches that nobody has read yet.
func (c *cache) makeRoom(needy *run, isTick bool) bool {
	now := time.Now()
	neededByAny := func(r *run) int64 { return r.partition.cursors.lowestOffset(now) } // the lowest offset that a consumer will read
	c.freeConsumedBatches(needy, c.bytesToReuse, neededByAny, now)
	nothingMore := func(*run) int64 { return math.MaxInt64 }
	missing := c.freeConsumedBatches(needy, c.bytesToFree, nothingMore, now)
	if missing > 0 && needy.queue == &c.awaitedQueue {
		sparedBytes := c.memory.limit / 4
		if isTick && c.runningLoads == 0 { // no load is running that could complete a batch, so waiting would not help
			sparedBytes = 0
		}
		c.freeIncompleteBatches(needy, sparedBytes)
		missing = c.bytesToFree(needy)
	}
	if isTick {
		missing = c.evictUnreadBatches(needy, missing, now)
	}
	return missing <= 0
}

// bytesToReuse returns how many bytes must be freed, so that a run's load takes no new pages beyond the working memory.
func (c *cache) bytesToReuse(r *run) int64 {
	p := c.plan(r)
	newPages := p.pages - int64(len(c.memory.free))
	return min(newPages*pageSize, c.memory.used+p.bytes()-c.workingBytes)
}

// bytesToFree returns how many bytes must be freed before a run can load. Zero or less means that the load fits.
func (c *cache) bytesToFree(r *run) int64 {
	m := &c.memory
	loadBytes := c.plan(r).bytes()
	if r.queue == &c.aheadQueue {
		readAheadLimit := m.limit * 7 / 8 // the rest is for waiting consumers
		return m.used + loadBytes - readAheadLimit
	}
	// A first batch that alone needs more than the limit could never fit. Such a run is allowed to exceed the limit, as soon as all
	// other runs together use at most a quarter of it.
	if !r.hasWholeBatch() && r.memoryBytes()+loadBytes > m.limit {
		usedByOthers := m.used - r.memoryBytes()
		return usedByOthers - m.limit/4
	}
	return m.used + loadBytes - m.limit
}

// freeConsumedBatches frees batches that consumers have read, beginning with the least recently used run. lacks returns how many
// bytes needy lacks, and keepFrom the offset from which a run keeps its records. The result is how many bytes needy still lacks.
func (c *cache) freeConsumedBatches(needy *run, lacks, keepFrom func(*run) int64, now time.Time) int64 {
	missing := lacks(needy)
	for r := range runsOf(&c.runs) {
		if missing <= 0 {
			break
		}
		usedBefore := c.memory.used
		r.dropConsumed(&c.memory, missing, keepFrom(r), now)
		readToEnd := r.firstMark().offset > r.segment.End // all batches up to the segment's end have been read and freed
		if readToEnd && r != needy && !r.busy(now) {
			c.remove(r)
		}
		if c.memory.used != usedBefore || r == needy { // a change of needy itself may change the size of its load
			missing = lacks(needy)
		}
	}
	return missing
}

// freeIncompleteBatches empties the other awaited runs that have only the beginning of a batch. Thousands of such runs could fill the
// memory, and then none could go on. It spares those at the front of the queue, up to sparedBytes.
func (c *cache) freeIncompleteBatches(needy *run, sparedBytes int64) {
	incompleteBytes := int64(0)
	for r := range runsOf(&c.awaitedQueue) {
		if r == needy || r.hasWholeBatch() || len(r.pages) == 0 {
			continue
		}
		incompleteBytes += r.memoryBytes()
		if incompleteBytes > sparedBytes {
			r.dropUnchecked(&c.memory)
			r.bytesReadInSequence = 0 // so that its next load is small
			c.dropBody(r)             // the next tick closes its open response from the store
		}
	}
}

// evictUnreadBatches is like freeConsumedBatches, but empties whole runs.
func (c *cache) evictUnreadBatches(needy *run, missing int64, now time.Time) int64 {
	for r := range runsOf(&c.runs) {
		if missing <= 0 {
			break
		}
		if r.memoryBytes() > 0 && !r.busy(now) && c.mayEvict(r, needy) {
			c.evict(r)
			missing = c.bytesToFree(needy)
		}
	}
	return missing
}

// slowAfter is how long a consumer may take to read what was loaded, while other consumers wait for memory.
const slowAfter = 4 * time.Second

// mayEvict reports whether the unread batches of victim are allowed to be evicted for the run needy, which lacks memory.
func (c *cache) mayEvict(victim, needy *run) bool {
	if needy.queue == &c.aheadQueue { // a mere read-ahead takes memory only from a consumer that seems to be gone
		return needy.usedAt.Sub(victim.usedAt) >= goneAfter
	}
	// c.missedAt, the latest cache miss of any consumer, serves as the current time here. So time passes only while some consumer is
	// still asking for records.
	unusedFor := c.missedAt.Sub(victim.usedAt)
	unreadFor := c.missedAt.Sub(victim.loadedAt)
	return unusedFor >= idleAfter || unreadFor >= slowAfter
}
