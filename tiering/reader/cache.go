package reader

import (
	"container/list"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/storage/remote/objects"
)

const (
	// idleAfter is how long a run, or the part of it that a fetch response sends, must be unused before a load may take its memory.
	idleAfter = time.Second

	// The limit of runs is one for each budgetPerRun bytes of memory, but no lower than minRuns.
	budgetPerRun = 8 << 10
	minRuns      = 2048

	// maxWorkingBytes bounds cache.workingBytes. Filling a new page takes several times the processor time of filling a used one,
	// because the kernel has to provide it. This size holds the loads of one consumer, and some of what it has read.
	maxWorkingBytes = 48 << 20
)

// cache has the runs of all partitions, and loads them.
//
// Concurrency: mu guards the fields below it, and all partitions, runs and leases. It is never held during a download,
// a checksum or a copy of batches. The caller of a method holds mu, unless the method's comment says otherwise.
type cache struct {
	store    *objects.Store
	indexes  *indexes
	failures *failures
	stats    *stats
	isListed func(s *remote.Segment, offset int64) bool // reports whether the catalog still has the offset
	turns    *turns                                     // a semaphore that keeps downloads from using all processors
	// workingBytes is how much memory the runs use in any case. They take more only as far as consumers gain by it.
	workingBytes int64
	maxRuns      int
	maxLoads     int
	goroutines   async.Group

	memoryWaits, loadWaits budget.Shortages // how long consumers have waited for memory, and for a free download

	mu         sync.Mutex
	partitions map[remote.Partition]*partition
	runs       list.List // the least recently used one is the first
	memory     memory
	consumers  int  // the number of runs that were read lately
	ticking    bool // a periodic tick runs, which removes unused runs
	throttle   throttle
	loadQueues

	// The HTTP body of a download may stay open after a load, so that the next load can continue with it.
	bodySlotsTaken int     // the number of such bodies, including those that running loads may leave
	bodiesToClose  []*body // the next tick closes them, without the lock
}

// partition finds or adds a partition.
func (c *cache) partition(id remote.Partition) *partition {
	p := c.partitions[id]
	if p == nil {
		p = &partition{runs: map[remote.SegmentID][]*run{}}
		c.partitions[id] = p
		if !c.ticking {
			c.ticking = c.goroutines.Go(c.tickUntilEmpty) // Go returns false if the cache has been stopped
		}
	}
	p.usedAt = time.Now()
	return p
}

// addRun adds an empty run for a read at offset. If the cache has too many runs, the new one replaces the least recently used one.
// addRun returns nil if that one was used lately, or is busy: background work or a fetch response uses it.
func (c *cache) addRun(p *partition, s *remote.Segment, offset int64) *run {
	now := time.Now()
	if c.runs.Len() >= c.maxRuns {
		oldest := c.runs.Front().Value.(*run)
		if oldest.busy(now) || now.Sub(oldest.usedAt) < idleAfter {
			c.runs.MoveToBack(oldest.element) // the next call tries another one
			return nil
		}
		c.remove(oldest)
	}
	start := mark{position: 0, offset: s.Start} // the segment's start; the run moves closer to offset once the offset index is read
	r := &run{
		partition:   p,
		segment:     s,
		minOffset:   offset,
		runBatches:  runBatches{marks: []mark{start}},
		runConsumer: runConsumer{lastReadOffset: offset, consumerMark: start},
		runDemand:   runDemand{missedOffset: -1}, // no consumer waits yet
		usedAt:      now,
	}
	r.element = c.runs.PushBack(r)
	p.runs[s.ID] = append(p.runs[s.ID], r)
	return r
}

// recordUse records any use of a run, which keeps it from being idle.
func (c *cache) recordUse(r *run) {
	r.usedAt = time.Now()
	c.runs.MoveToBack(r.element)
}

// recordConsumerRead calls recordUse, and also counts the run's consumer as active.
func (c *cache) recordConsumerRead(r *run) {
	c.recordUse(r)
	// loadSizeLimit divides the memory by c.consumers. Each tick recounts the consumers, but a new one counts at once. A consumer
	// that has only moved on from the previous segment is not new.
	isFirstRead := r.readAt.IsZero()
	comesFromPreviousSegment := r.bytesReadInSequence != 0 // the read-ahead has copied this field from that segment's run
	if isFirstRead && !comesFromPreviousSegment {
		c.consumers++
	}
	r.readAt = r.usedAt
}

// evict frees the memory of a run that is not busy. The run remembers where its consumer goes on.
func (c *cache) evict(r *run) {
	r.restartAt(&c.memory, r.consumerMark) // frees the batches
	r.setAbortedList(&c.memory, nil)
	r.readAheadEnd = 0        // cancels the read-ahead
	r.bytesReadInSequence = 0 // loads grow with this count, so the next one is small again
	c.dropBody(r)
	if r.queue == &c.aheadQueue { // a run that a consumer waits for keeps its place in the queue for loads
		r.leaveQueue()
	}
}

// remove removes a run that is not busy.
func (c *cache) remove(r *run) {
	c.evict(r)
	r.leaveQueue()
	c.runs.Remove(r.element)
	r.element = nil
	runs, id := r.partition.runs, r.segment.ID
	runs[id] = slices.DeleteFunc(runs[id], func(other *run) bool { return other == r })
	if len(runs[id]) == 0 {
		delete(runs, id)
	}
}

// runsOf yields the runs of a list. The caller is allowed to remove the current run while it iterates.
func runsOf(l *list.List) iter.Seq[*run] {
	return func(yield func(*run) bool) {
		for e := l.Front(); e != nil; {
			r := e.Value.(*run)
			e = e.Next()
			if !yield(r) {
				return
			}
		}
	}
}

// stop ends all waits, and returns the open bodies of downloads, which the caller must close. It takes the lock.
func (c *cache) stop() (toClose []*body) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for r := range runsOf(&c.runs) {
		c.dropBody(r)
	}
	for _, p := range c.partitions {
		p.wake()
	}
	toClose = c.bodiesToClose
	c.bodiesToClose = nil
	return toClose
}
