package fetch

import (
	"math/bits"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// A fetch that finds no records usually waits with its partitionSet, which has an offset and a watch for each partition. Without
// memory for the set, the fetch does a light wait: it forgets its offsets, and uses the watches of a table that all such fetches
// share. The table has them in blocks of 64, so the fetch keeps one bit for each.
//
// When a partition changes or the time is up, the fetch gets a response without records. The client's next fetch finds the new
// records, so they arrive one round trip later.

// maxLightWait limits a light wait. A watchTable only grows, so it is replaced regularly. The old table can be closed only when all
// the waits that use it have ended.
const maxLightWait = 30 * time.Second

// lightWaits has the memory and the tables of all light waits. It is safe for concurrent use.
type lightWaits struct {
	memory    budget.Memory
	consumers watchTableSource
	followers watchTableSource
}

func (l *lightWaits) init(bytes int64) {
	l.memory.Limit = bytes
	l.consumers.wakingChanges = replica.Commits // a consumer waits for the high watermark to rise
	l.followers.wakingChanges = replica.Appends // a follower waits for any append
}

// begin starts a light wait for the fetch whose partitions c has just read. It returns the waiting fetch, which needs neither c nor
// its set. A light wait cannot return records. So if c has any, even less than minBytes, mustWait is false, and the caller responds now.
func (l *lightWaits) begin(c *collector) (d *Delayed, mustWait bool) {
	if c.hasSomethingToSend() {
		return nil, false
	}
	d = delayedWithoutSet(slimRequest(c))

	source := &l.consumers
	if c.req.Reader.IsFollower() {
		source = &l.followers
	}
	table := source.enter()
	var watches setWatches = table.watchesOf(c.set)
	w := &lightWait{
		memory:   &l.memory,
		table:    table,
		delayed:  d,
		blocks:   blocksOf(watches),
		errs:     downloadErrorsOf(c, watches),
		throttle: c.req.Throttle,
	}
	if fits := l.memory.Take(w.cost()); !fits {
		table.leave()
		d.waitBlindly()
		return d, true
	}
	for _, b := range w.blocks {
		b.block.add(d, b.bits)
	}
	// The watches report changes from now on. Read once more, because a partition may have changed since the first read.
	c.readForResponse()
	if c.hasSomethingToSend() {
		w.end()
		return nil, false
	}
	for i := range c.results {
		watches.ofResult(c, i).update(&c.results[i]) // the watch keeps the high watermark and other offsets for the response
	}
	d.buildResponse = w.endAndBuildResponse
	return d, true
}

// setWatches has the watch of each entry of a set, at the entry's index. It has nil for an unused entry.
type setWatches []*sharedWatch

// ofResult returns the watch of the partition to which c.results[i] belongs.
func (watches setWatches) ofResult(c *collector, i int) *sharedWatch {
	return watches[c.resultIndexes[i]]
}

// delayedWithoutSet returns a waiting fetch that has no partitions. Every Delayed needs a collector with a set, so it gets empty ones.
func delayedWithoutSet(req *Request) *Delayed {
	emptySet := newSet(req.ByID, 0)
	return &Delayed{collector: collector{set: emptySet, req: req}, waitsWithoutSet: true}
}

// slimRequest returns a copy of c's request for a light wait. The copy lacks the fields that would keep memory in use.
func slimRequest(c *collector) *Request {
	req := *c.req
	req.Partitions = nil
	req.Forgotten = nil
	req.Throttle = nil
	if c.awaitsDownload() { // its records are being downloaded from tiered storage, which may take longer than MaxWait
		maxDownloadWait := c.set.lastDownload.Wait
		req.MaxWait = max(req.MaxWait, maxDownloadWait)
	}
	req.MaxWait = min(req.MaxWait, maxLightWait)
	return &req
}

// waitBlindly is for a fetch that has no memory even for a light wait. It watches nothing, so new records do not end the wait,
// and its response has no partitions. Call it before the wait starts.
func (d *Delayed) waitBlindly() {
	d.collector.req.MaxWait = min(d.collector.req.MaxWait, maxBlindWait)
	d.buildResponse = func([]Result, time.Duration) Response { return Response{Throttled: blindThrottle} }
}

const (
	maxBlindWait  = 500 * time.Millisecond // the usual MaxWait of clients
	blindThrottle = time.Millisecond       // clients accept a response without partitions only from a broker that throttles them
)

// lightWait is one fetch that waits lightly.
type lightWait struct {
	memory   *budget.Memory
	table    *watchTable
	delayed  *Delayed
	blocks   []blockBits
	errs     map[*sharedWatch]error       // the failed downloads from tiered storage, which the response reports
	throttle func([]Result) time.Duration // Request.Throttle, or nil
}

// blockBits selects watches of one block, with one bit for each.
type blockBits struct {
	block *watchBlock
	bits  uint64
}

// The memory of the parts of a light wait, in bytes.
const (
	lightWaitBytes = 1400 // includes the delayed fetch
	blockBitsBytes = 60   // includes the fetch's entry in the block
	errorBytes     = 60
)

func (w *lightWait) cost() int64 {
	return lightWaitBytes + int64(len(w.blocks))*blockBitsBytes + int64(len(w.errs))*errorBytes
}

// downloadErrorsOf returns the errors in the results of c. They are failed downloads from tiered storage. After any other error, the
// collector has the fetch respond at once, so no wait begins.
func downloadErrorsOf(c *collector, watches setWatches) (errs map[*sharedWatch]error) {
	for i := range c.results {
		if c.results[i].Err == nil {
			continue
		}
		if errs == nil {
			errs = map[*sharedWatch]error{}
		}
		errs[watches.ofResult(c, i)] = c.results[i].Err
	}
	return errs
}

func blocksOf(watches setWatches) []blockBits {
	byBlock := map[*watchBlock]uint64{}
	for _, w := range watches {
		if w != nil {
			byBlock[w.block] |= w.bit
		}
	}
	blocks := make([]blockBits, 0, len(byBlock))
	for block, bits := range byBlock {
		blocks = append(blocks, blockBits{block, bits})
	}
	return blocks
}

// end removes the wait from its blocks and its table, and releases its memory.
func (w *lightWait) end() {
	for _, b := range w.blocks {
		b.block.remove(w.delayed)
	}
	w.table.leave()
	w.memory.Add(-w.cost())
}

// endAndBuildResponse ends the wait, and returns a response without records. It has every partition, unless the client is throttled.
// The two arguments, results and a throttle time, are ignored: they come from the fetch's empty set and its slim request.
func (w *lightWait) endAndBuildResponse([]Result, time.Duration) Response {
	defer w.end()
	watches := w.watches()
	results := newResults(len(watches))
	for _, watch := range watches {
		results = append(results, w.result(watch))
	}
	var throttleTime time.Duration
	if w.throttle != nil {
		throttleTime = w.throttle(results)
	}
	if throttleTime > 0 {
		recycle(results)
		return Response{Throttled: throttleTime}
	}
	return Response{Results: results, Throttled: throttleTime}
}

func (w *lightWait) result(watch *sharedWatch) Result {
	if err := w.errs[watch]; err != nil {
		return Result{Key: watch.key, Err: err, ReadResult: noResult}
	}
	r := watch.result()
	if w.delayed.collector.req.Reader.ReadCommitted {
		r.Aborted = []commitlog.AbortedTxn{} // an empty list instead of null
	}
	return r
}

// watches returns the watches of the fetch's partitions. They are sorted by topic, because some clients
// read only the last entry of a topic that a response names twice.
func (w *lightWait) watches() []*sharedWatch {
	n := 0
	for _, b := range w.blocks {
		n += bits.OnesCount64(b.bits)
	}
	list := make([]*sharedWatch, 0, n)
	for _, b := range w.blocks {
		for remaining := b.bits; remaining != 0; remaining &= remaining - 1 { // visits each 1 bit, lowest first
			list = append(list, &b.block.watches[bits.TrailingZeros64(remaining)])
		}
	}
	slices.SortFunc(list, func(a, b *sharedWatch) int { return strings.Compare(a.key.Topic, b.key.Topic) })
	return list
}
