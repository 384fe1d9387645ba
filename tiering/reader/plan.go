package reader

// This file chooses the size of a load. A load usually stops inside of a batch, so a run has three positions near its end:
//
//	checkedEnd().position  the end of the last whole, checked batch
//	downloadedEnd          the end of the downloaded bytes
//	nextCheckEnd           how far the download must go before the next batch can be checked
//
// The callers of all functions hold the cache's lock.

const (
	// minLoad and maxFirstLoad bound the first load of a run.
	minLoad, maxFirstLoad = 128 << 10, 1 << 20
	// maxAhead bounds loadSizeLimit, and with it the read-ahead of one consumer in one partition.
	maxAhead = 16 << 20
)

// plan describes the next load of a run.
type plan struct {
	to      int64 // the position at which the load ends
	pages   int64 // the number of new pages
	scratch int64 // the bytes that decoding needs
	// verifyOnly means that the next batch claims to be huge, which may be damage. The load then keeps no bytes, and only
	// verifies the batch's checksum. That confirms the length before the batch gets its memory.
	verifyOnly bool
}

func (p plan) bytes() int64 { return p.pages*pageSize + p.scratch }

// plan chooses the size of a run's next load.
func (c *cache) plan(r *run) plan {
	nextBatchIsHuge := r.nextCheckEnd-r.checkedEnd().position > c.memory.limit/2
	lengthConfirmed := r.confirmedEnd == r.nextCheckEnd // a load with verifyOnly has succeeded for this batch
	if nextBatchIsHuge && !lengthConfirmed {
		return plan{to: r.nextCheckEnd, scratch: r.layout.scratch, verifyOnly: true}
	}
	wanted := r.readAheadEnd - r.downloadedEnd // what the read-ahead still lacks
	if r.awaited() {
		// A consumer waits for r.loadSize bytes. The loads grow while it keeps reading.
		wanted = max(wanted, r.loadSize, 2*r.bytesReadInSequence)
	}
	size := min(max(wanted, minLoad), c.loadSizeLimit(r))
	to := max(r.downloadedEnd+size, r.nextCheckEnd) // the next batch must be completed, even beyond the size limit
	alignment := r.layout.alignment
	to = min((to+alignment-1)/alignment*alignment, r.segmentSize()) // round up to a multiple of alignment
	return plan{to: to, pages: pagesFor(to - r.pagesEnd()), scratch: r.layout.scratch}
}

// loadSizeLimit returns how many bytes one load of a run may have. That is its share of the working memory. If the store is too slow
// for that, it is up to its share of all memory.
func (c *cache) loadSizeLimit(r *run) int64 {
	wanted := max(c.shareOfLoad(c.workingBytes), r.neededLoadSize)
	limit := min(wanted, c.shareOfLoad(c.memory.limit), maxAhead, c.throttle.loadSizeLimit()) // the throttle enforces the quota
	return max(limit, minLoad)
}

// shareOfLoad divides memory among loads. All consumers together should use about 3/4 of it. Each consumer has about two loads in
// memory, so one load gets half of a consumer's share: 3/8 of the memory, divided by the number of consumers.
func (c *cache) shareOfLoad(memoryBytes int64) int64 {
	return memoryBytes * 3 / 8 / int64(max(c.consumers, 1))
}
