package reader

import (
	"container/list"
	"time"

	"github.com/gracchus-mq/gracchus/storage/remote"
)

// run is the cached part of a segment. Most of its fields are in the embedded structs, which follow below. The cache's lock guards
// them all. These points of a run are in ascending order:
//
//	base           position  the start of the memory
//	firstMark()    mark      the first batch that can be served
//	consumerMark   mark      where the latest consumer reads
//	checkedEnd()   mark      the end of the checked batches
//	downloadedEnd  position  the end of the downloaded bytes
//	segmentSize()  position  the end of the segment
type run struct {
	partition *partition
	segment   *remote.Segment
	minOffset int64         // the run serves no lower offset
	usedAt    time.Time     // when a read, a lease or the read-ahead last used the run
	element   *list.Element // its entry in cache.runs; nil after its removal

	runBatches
	runConsumer
	runDemand
	runLoadState
	runAborts
	runQueueEntry
}

// runBatches has the downloaded bytes of a run.
type runBatches struct {
	buffer
	marks         []mark // the batches between the first and the last mark are checked, and may be served
	downloadedEnd int64
	nextCheckEnd  int64 // the check of the next batch needs the bytes up to this position
	transactional bool  // a batch has belonged to a transaction
}

// runConsumer says how far consumers have read a run.
type runConsumer struct {
	lastReadOffset      int64    // the offset of the latest read
	consumerMark        mark     // the latest consumer needs nothing before this mark
	servedEnd           int64    // the highest position that a read has reached
	bytesReadInSequence int64    // including those of earlier segments; it sizes the read-ahead
	leases              []*lease // each lends batches of the run to a fetch response
	readAt              time.Time
}

// runDemand says what a run should download next.
type runDemand struct {
	missedOffset int64     // the highest offset that a consumer waits for, or −1
	missedAt     time.Time // when a consumer last had to wait
	loadSize     int64     // how many bytes to download for that waiting consumer
	readAheadEnd int64     // the position up to which to read ahead
	// neededLoadSize grows whenever the read-ahead was too short for the store's delay; see load.growIfAwaited.
	neededLoadSize int64
}

// runLoadState has what one load of a run leaves for the next one.
type runLoadState struct {
	loadTask   task // whether a load is running, and how the last one has failed
	loadedAt   time.Time
	layout     *layout // nil until the manifest and the offset index were read
	badIndexes int     // how often the offset index has led to no valid batch
	// The length in a header may be damaged, so a huge batch is first downloaded only to verify its checksum (plan.verifyOnly).
	// confirmedEnd is the position at which the last such batch ends.
	confirmedEnd int64
	body         *body // the store's response to the last load if it is still open, or nil
}

// runAborts has the aborted transactions of a run.
type runAborts struct {
	abortedList *abortedList // nil until a read_committed consumer needs it
	searchTask  task         // builds that list from the transaction indexes
	seenAborts  []seenTxn    // ABORT markers that loads have seen; abortedList has yet to be checked against them
	txns        txnTracker   // finds seenAborts in the batches; a running load owns it
}

// runQueueEntry is the place of a run in one of the cache's queues, while it waits for a load to start.
type runQueueEntry struct {
	queue            *list.List    // cache.awaitedQueue if a consumer waits for the load, cache.aheadQueue for a read-ahead, or nil
	place            *list.Element // the run's element in queue
	queuedAt         time.Time
	stallsWhenQueued int // the value of cache.stalls at queuedAt; see cache.countWait
}

func (r *run) segmentSize() int64 { return int64(r.segment.Size) }
func (r *run) firstMark() mark    { return r.marks[0] }
func (r *run) checkedEnd() mark   { return r.marks[len(r.marks)-1] }

func (r *run) hasWholeBatch() bool { return len(r.marks) > 1 }

func (r *run) reachesSegmentEnd() bool {
	return r.layout != nil && r.checkedEnd().position == r.segmentSize()
}

// confirmNextBatchLength records that the batch after checkedEnd has the right checksum, and so also the right length.
func (r *run) confirmNextBatchLength() { r.confirmedEnd = r.nextCheckEnd }

// forgetNextBatchLength forgets where the batch after checkedEnd has claimed to end.
func (r *run) forgetNextBatchLength() { r.nextCheckEnd = 0 }

// awaited reports whether a consumer waits for the next batch.
func (r *run) awaited() bool {
	return r.missedOffset >= r.checkedEnd().offset && !r.reachesSegmentEnd()
}

// covers reports whether a read at an offset of the segment belongs to this run.
func (r *run) covers(offset int64) bool {
	if offset < max(r.minOffset, r.firstMark().offset) {
		return false // the run begins later
	}
	if offset <= r.checkedEnd().offset {
		return true // the run has the offset, or its next load begins there
	}
	// The latest read may still be waiting. Suppose that it is for offset 900, and the loads have reached 700. The run will then load
	// everything up to 900, so it also covers a read at 800.
	if offset <= r.lastReadOffset {
		return true
	}
	return r.reachesSegmentEnd() // the segment has no further batches, so no other run could serve the offset
}

func (r *run) memoryBytes() int64 { return int64(len(r.pages))*pageSize + r.abortedList.bytes() }

// leaveQueue ends the wait for a load.
func (r *runQueueEntry) leaveQueue() {
	if r.queue != nil {
		r.queue.Remove(r.place)
		r.queue = nil
		r.place = nil
	}
}
