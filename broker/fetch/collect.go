package fetch

import (
	"math"
	"slices"
)

// collector reads the partitions of one fetch, and collects their results. The fetch first calls run. If the results are not
// enough, it waits, and reads again (collect_waiting.go). A waiting fetch keeps no records, so it drops its results first, and notes
// their partitions as "postponed". At the end the fetch calls markResultsSent.
type collector struct {
	set    *partitionSet
	lookup lookup // finds a partition on this broker
	req    *Request
	// isFullFetch is true if the response must have every partition of the set. An incremental response has only the partitions with
	// records, errors or changed offsets.
	isFullFetch bool
	// defersWatching is true if the collector subscribes to the changes of partitions only when the fetch has to wait. That saves
	// work for a new set that will probably get no session.
	defersWatching     bool
	maxBytes, minBytes int64

	results        []Result
	bytes          int64 // the bytes of records in results
	openFiles      int   // the number of results that keep a file open
	mustRespondNow bool  // a result must be sent without waiting for more

	// These lists name partitions by their index in set.entries.
	resultIndexes []uint32 // the partition of each result
	postponed     []uint32 // those to read again after the wait, oldest first
	throttled     []uint32 // those whose records a replication throttle withholds from the follower
	indexBuffer   []uint32 // reusable memory for the list that is being read
}

// run reads the partitions. It reports whether the fetch can get its response: there are enough bytes,
// or the request does not wait.
func (c *collector) run() (done bool) {
	if c.req.Refuse != nil { // the client is not authorized
		c.refuse()
		return true
	}
	c.maxBytes = int64(max(c.req.MaxBytes, 0))
	c.minBytes = min(int64(c.req.MinBytes), c.maxBytes)
	c.readForResponse()
	if c.canRespond() || c.set.size() == 0 {
		return true
	}
	return c.req.MaxWait <= 0 && !c.awaitsDownload() // even a request without a wait waits for a download
}

// refuse adds a result with the request's error for every partition.
func (c *collector) refuse() {
	for index := range c.set.entries {
		if e := &c.set.entries[index]; e.used() {
			c.results = append(c.results, Result{Key: e.key(), Err: c.req.Refuse, ReadResult: noResult})
			c.resultIndexes = append(c.resultIndexes, uint32(index))
		}
	}
}

// readForResponse reads all partitions that the response needs. It replaces any earlier results.
func (c *collector) readForResponse() {
	if c.isFullFetch {
		c.readWholeSet()
	} else {
		c.readQueuedAndPostponed()
	}
}

// readWholeSet replaces the results by those of all partitions.
func (c *collector) readWholeSet() {
	c.dropResults()
	c.postponed = c.postponed[:0]
	// Allocate the final size at once. Growing step by step would allocate several times as much.
	c.results = newResults(c.set.size())
	c.resultIndexes = slices.Grow(c.resultIndexes, c.set.size())
	c.collectEach(c.set.takeAll(c.indexBuffer))
}

// readQueuedAndPostponed replaces the results by those of the partitions that are in the set's queue or postponed.
func (c *collector) readQueuedAndPostponed() {
	c.dropResults()
	if len(c.postponed) > 0 {
		c.set.enqueue(c.postponed...)
		c.postponed = c.postponed[:0]
	}
	c.addQueuedResults()
}

// addQueuedResults empties the set's queue, and collects the results of those partitions.
func (c *collector) addQueuedResults() { c.collectEach(c.set.takeQueue(c.indexBuffer)) }

// collectEach collects the results of some partitions, in order. If an incremental response reaches its limit of bytes or of
// partitions, the remaining partitions go back to the front of the queue, so that the next fetch reads them first.
func (c *collector) collectEach(indexes []uint32) {
	c.indexBuffer = indexes
	maxResults := c.maxResults()
	for i, index := range indexes {
		if !c.set.entries[index].used() { // the partition was removed from the set
			continue
		}
		atByteLimit := c.bytes >= c.maxBytes && c.bytes > 0 // even with maxBytes 0, the first batch is read
		if !c.isFullFetch && atByteLimit {
			c.set.putBackInFront(indexes[i:])
			return
		}
		n := len(c.results)
		if n == maxResults {
			c.set.putBackInFront(indexes[i:])
			c.mustRespondNow = true // the response has no room for more results, so waiting is useless
			return
		}
		if n >= manyResults && n == cap(c.results) { // make room for a result of every remaining partition
			remaining := len(indexes) - i
			c.results = append(newResults(min(n+remaining, maxResults)), c.results...)
		}
		c.collectOne(index)
	}
}

// maxFollowerResults is how many partitions an incremental response to a follower has at most. A fail-over changes all
// partitions of its session, and each result takes about 700 bytes on the two brokers. The next fetch gets the rest at once.
const maxFollowerResults = 4096

func (c *collector) maxResults() int {
	if c.isFullFetch || !c.req.Reader.IsFollower() {
		return math.MaxInt
	}
	return maxFollowerResults
}

// manyResults is the number of results above which collectEach expects a result for every remaining partition, as after a
// fail-over. It then allocates room for all of them, because growing step by step would copy the results many times.
const manyResults = 64

// canRespond reports whether the results are enough for a response.
func (c *collector) canRespond() bool {
	if c.mustRespondNow {
		return true
	}
	if c.bytes >= c.minBytes && !c.awaitsDownload() {
		return true
	}
	return c.bytes > 0 && c.atSegmentEnd()
}

// hasSomethingToSend reports whether the results have any records, however few, or something urgent such as an error.
func (c *collector) hasSomethingToSend() bool { return c.bytes != 0 || c.mustRespondNow }

// awaitsDownload reports whether the fetch has nothing to send, but needs records that must be downloaded from tiered storage.
func (c *collector) awaitsDownload() bool {
	return c.set.needsDownload() && !c.hasSomethingToSend()
}

// atSegmentEnd reports whether a partition returned fewer bytes than requested because its records
// continue in another segment. Waiting would not add any: a read returns one segment's records.
func (c *collector) atSegmentEnd() bool {
	for i := range c.results {
		r := &c.results[i]
		e := &c.set.entries[c.resultIndexes[i]]
		partial := r.Range.Len > 0 && r.Range.Len < int(e.data.MaxBytes)
		if partial && e.partition.Continues(r.Range, r.End) {
			return true
		}
	}
	return false
}

// markResultsSent stores in the set which offsets the response tells the client. A partition goes back to the queue if it has
// an error, if it has records (there may be more, or the client may not process them), or if its reader is sent to another
// offset or replica.
func (c *collector) markResultsSent() {
	c.set.enqueue(c.throttled...)
	for i := range c.results {
		r, e := &c.results[i], &c.set.entries[c.resultIndexes[i]]
		e.highWatermark = r.HighWatermark
		e.logStart = r.LogStart
		if r.Err != nil {
			e.highWatermark = -1 // so that the next read counts as a change, and the client learns that the error is over
		} else if e.partition != nil {
			e.partition.CountSent(r.Range.Len+len(r.Loaded), c.req.Reader.ReplicaID) // only one of the two has the records
		}
		if r.Err != nil || needsAnotherFetch(e, &r.ReadResult) {
			c.set.enqueue(c.resultIndexes[i])
		}
		// If the request names topics by id, the result may lack the topic's name. The read of a later partition may have found the
		// name.
		r.Key = e.key()
	}
}

// leaveToNextFetch drops the results of a client that has exceeded its quota, and queues their partitions again.
func (c *collector) leaveToNextFetch() {
	c.set.enqueue(c.resultIndexes...)
	c.set.enqueue(c.throttled...)
	c.dropResults()
}

// dropResults drops the results, and releases their file ranges.
func (c *collector) dropResults() {
	for i := range c.results {
		c.results[i].Range.Release()
	}
	recycle(c.results)
	c.results = nil
	c.resultIndexes = c.resultIndexes[:0]
	c.bytes = 0
	c.openFiles = 0
	c.mustRespondNow = false
}
