package reader

import "time"

// This file frees memory for a download. A run holds consecutive batches of one remote segment in memory (run.go), and a load is
// one download that extends a run. A run waits for its load in cache.awaitedQueue if a consumer waits for it, and otherwise in
// cache.aheadQueue, which is for reading ahead. A run is "busy" while background work or a fetch response uses it.
//
// The callers of all functions hold the cache's lock.

// slowAfter is how long a consumer may take to read what was loaded. After that time, its run may be evicted for a waiting load, even
// if the run is not idle.
const slowAfter = 4 * time.Second

// bytesToFree returns how many bytes must be freed before a run can load. Zero or less means that the load fits.
func (c *cache) bytesToFree(r *run) int64 {
	m := &c.memory
	loadBytes := c.plan(r).bytes()
	if r.queue == &c.aheadQueue { // the read-ahead leaves an eighth of the memory for waiting consumers
		return m.used + loadBytes - m.limit*7/8
	}
	// A first batch that alone needs more than the limit could never fit. Such a run is allowed to exceed the limit, as soon as all
	// other runs together use at most a quarter of it.
	if !r.hasWholeBatch() && r.memoryBytes()+loadBytes > m.limit {
		return m.used - r.memoryBytes() - m.limit/4
	}
	return m.used + loadBytes - m.limit
}

// makeRoom frees memory for the next load of a run, and reports whether that was enough. mayEvictUnread also allows it to evict
// batches that no consumer has read yet. Only the cache's periodic tick allows that.
func (c *cache) makeRoom(needy *run, mayEvictUnread bool) bool {
	now := time.Now()
	missing := c.freeReadBatches(needy, c.bytesToFree(needy), now)
	if missing > 0 && needy.queue == &c.awaitedQueue {
		// The cache is stuck if even the tick lacks memory, and no load is running that could complete a batch.
		stuck := mayEvictUnread && c.runningLoads == 0
		c.dropIncomplete(needy, stuck)
		missing = c.bytesToFree(needy)
	}
	if mayEvictUnread {
		missing = c.evictUnreadBatches(needy, missing, now)
	}
	return missing <= 0
}

// freeReadBatches frees batches that consumers have read, beginning with the least recently used run. missing is how many bytes
// needy lacks. The result is how many it still lacks.
func (c *cache) freeReadBatches(needy *run, missing int64, now time.Time) int64 {
	for r := range runsOf(&c.runs) {
		if missing <= 0 {
			break
		}
		usedBefore := c.memory.used
		r.dropPassed(&c.memory, missing, now)
		readToEnd := r.firstMark().offset > r.segment.End // all batches up to the segment's end have been read and freed
		if readToEnd && r != needy && !r.busy(now) {
			c.remove(r)
		}
		if c.memory.used != usedBefore || r == needy { // a change of needy itself may change the size of its load
			missing = c.bytesToFree(needy)
		}
	}
	return missing
}

// evictUnreadBatches is like freeReadBatches, but empties whole runs.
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

// mayEvict reports whether the unread batches of victim are allowed to be evicted for the run needy, which lacks memory.
func (c *cache) mayEvict(victim, needy *run) bool {
	if needy.queue == &c.aheadQueue { // a mere read-ahead takes memory only from a consumer that seems to be gone
		return needy.usedAt.Sub(victim.usedAt) >= goneAfter
	}
	// c.missedAt, the latest cache miss of any consumer, serves as the current time here. So a run becomes idle or slow only while
	// some consumer is still asking for records.
	isIdle := c.missedAt.Sub(victim.usedAt) >= idleAfter
	isSlow := c.missedAt.Sub(victim.loadedAt) >= slowAfter // its consumer takes long to read what was loaded
	return isIdle || isSlow
}

// dropIncomplete frees the memory of awaited runs that have only the beginning of a batch. Thousands of such runs could fill the
// memory, and then none could go on. It spares the run nextToLoad. Unless the cache is stuck, it also spares the runs
// at the front of the queue, up to a quarter of the memory.
func (c *cache) dropIncomplete(nextToLoad *run, stuck bool) {
	incompleteBytes := int64(0)
	for r := range runsOf(&c.awaitedQueue) {
		if r == nextToLoad || r.hasWholeBatch() || len(r.pages) == 0 {
			continue
		}
		incompleteBytes += r.memoryBytes()
		if stuck || incompleteBytes > c.memory.limit/4 {
			r.dropUnchecked(&c.memory) // frees the incomplete batch
			r.bytesReadInSequence = 0  // so that its next load is small
			c.dropBody(r)              // the next tick closes its open response from the store
		}
	}
}
