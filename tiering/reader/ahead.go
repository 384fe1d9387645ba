package reader

// This file downloads batches before a consumer asks for them.
//
// The "window" is the bytes after a consumer's latest read that are downloaded ahead. It can span several segments. For example,
// a window of 4 MiB that begins 1 MiB before the end of a segment also covers 3 MiB of the next one, which gets its own run.

const (
	// maxSegmentsAhead limits how many later segments a window reaches into.
	maxSegmentsAhead = 16
	// A segment's manifest says how it is stored, and is needed before its first load. The next segment's manifest is read when that
	// segment begins at most manifestAheadWindows window sizes after the end of the window.
	manifestAheadWindows = 8
)

// readAhead starts the loads that follow a read, in this segment and the next ones. readEnd is the position at which the read has
// ended. The window is twice what the consumer has read so far, but no larger than one load may be. The caller holds the cache's lock.
func (r *Reader) readAhead(run *run, readEnd int64, q *query) {
	c := r.cache
	defer c.startQueuedLoads() // the loop below only puts the runs into a queue
	run.countServed(readEnd)
	windowSize := min(2*run.bytesReadInSequence, c.loadSizeLimit(run))
	// Memory comes in pages, and even a tiny segment takes a whole one. That limits the number of segments too.
	maxLaterSegments := min(maxSegmentsAhead, c.loadSizeLimit(run)/pageSize)
	// A read_committed consumer also needs each segment's list of aborted transactions. If this segment has transactions, the next
	// ones probably have too, so their lists are fetched ahead.
	needsAbortedLists := q.ReadCommitted && run.transactional

	// Each iteration handles one segment. run and these two variables then move on to the next segment.
	windowEnd := readEnd + windowSize
	segmentLast := q.segmentLast // the last offset of the segment that belongs to the log
	for range 1 + maxLaterSegments {
		c.extendReadAhead(run, windowEnd, windowSize)
		nextSegmentIsFar := run.segmentSize()-windowEnd > manifestAheadWindows*windowSize
		isLastSegment := segmentLast+1 >= min(q.UpTo, q.log.LocalStart) // later offsets are not wanted, or are on the local disk
		if nextSegmentIsFar || isLastSegment {
			return
		}
		next, nextLast := r.nextRun(run, segmentLast+1, q)
		if next == nil {
			return
		}
		if needsAbortedLists {
			r.ensureAbortedList(next, q.log, nextLast)
		}
		c.scheduleLoad(next) // a new run first reads its manifest, even if the window does not reach its segment yet
		bytesInNext := windowEnd - run.segmentSize()
		if bytesInNext <= 0 {
			return
		}
		nextStart := next.firstMark().position // a new run begins at position 0, but an existing run may begin later
		windowEnd = nextStart + bytesInNext
		run, segmentLast = next, nextLast
	}
}

// countServed records a read that has ended at the position readEnd. It counts only the bytes that no earlier read has got, and that
// the consumer has not skipped.
func (r *run) countServed(readEnd int64) {
	readStart := r.consumerMark.position
	uncountedStart := max(r.servedEnd, readStart)
	r.bytesReadInSequence += max(readEnd-uncountedStart, 0)
	r.servedEnd = max(r.servedEnd, readEnd)
}

// extendReadAhead lets a run download up to the position windowEnd. It extends the read-ahead only in large steps, or to the segment's
// end. Small steps would need many requests.
func (c *cache) extendReadAhead(r *run, windowEnd, windowSize int64) {
	isLargeStep := windowEnd-r.downloadedEnd >= windowSize/2
	if isLargeStep || windowEnd >= r.segmentSize() {
		r.readAheadEnd = max(r.readAheadEnd, windowEnd)
	}
	c.scheduleLoad(r)
}

// nextRun finds or adds the run for an offset in the segment after previous. It returns nil if that is not possible.
// last is the last offset of that segment that belongs to the log. An unclean election may have removed later ones.
func (r *Reader) nextRun(previous *run, offset int64, q *query) (next *run, last int64) {
	segment, last := q.table.Find(q.log.Lineage, offset)
	if segment == nil {
		return nil, 0
	}
	next = previous.partition.find(segment, offset)
	if next == nil {
		next = r.cache.addRun(previous.partition, segment, offset)
		if next == nil {
			return nil, 0
		}
	}
	r.cache.recordUse(next)
	// The window keeps its size in the next segment.
	next.bytesReadInSequence = max(next.bytesReadInSequence, previous.bytesReadInSequence)
	next.neededLoadSize = max(next.neededLoadSize, previous.neededLoadSize)
	return next, last
}
