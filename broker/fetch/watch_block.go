package fetch

import (
	"math/bits"
	"sync"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/replica"
)

// watchBlock watches up to blockSize partitions on behalf of many waiting fetches. To save memory, it keeps only one uint64 for a
// fetch, with a bit for each partition that the fetch waits for. When one of them changes, the fetch gets a response without
// records, and its client fetches again.
type watchBlock struct {
	watches [blockSize]sharedWatch

	mu      sync.Mutex
	fetches map[*Delayed]uint64 // the waiting fetches, each with the bits of its partitions
	// awaitedBits is the union of the bits in fetches, and can still have bits of removed fetches. It saves Changed the search
	// for a partition that no fetch awaits.
	awaitedBits uint64
}

// blockSize is the number of watches in a block: one for each bit of a uint64.
const blockSize = 64

func (b *watchBlock) add(d *Delayed, bits uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fetches[d] = bits
	b.awaitedBits |= bits
}

func (b *watchBlock) remove(d *Delayed) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.fetches, d)
}

// Changed implements replica.Watcher. endsWait says whether the change is of a kind that ends a wait. The returned function
// ends the fetches that await the partition. It is nil if there are none.
func (b *watchBlock) Changed(index uint32, endsWait bool) (resume func()) {
	bit := uint64(1) << index
	b.mu.Lock()
	defer b.mu.Unlock()
	if !endsWait || b.awaitedBits&bit == 0 {
		return nil
	}
	b.awaitedBits = 0 // the loop computes it anew from the fetches that go on waiting
	var woken []*Delayed
	for d, bits := range b.fetches {
		if bits&bit == 0 {
			b.awaitedBits |= bits
			continue
		}
		woken = append(woken, d)
		delete(b.fetches, d)
	}
	if len(woken) == 0 {
		return nil
	}
	return func() { go endAll(woken) } // in another goroutine, because the producer must not wait for many fetches
}

func endAll(fetches []*Delayed) {
	const disconnected = false
	for _, d := range fetches {
		d.End(disconnected)
	}
}

// sharedWatch is one partition of a block.
type sharedWatch struct {
	block *watchBlock
	bit   uint64 // 1 << its index in block.watches
	key   Key    // names the partition in responses
	// The partition's offsets as some fetch last saw them, or −1. The responses report them.
	highWatermark, lastStable, logStart atomic.Int64
}

func (w *sharedWatch) index() uint32 { return uint32(bits.TrailingZeros64(w.bit)) }

// update stores the offsets of a result. It writes only if they have changed, so that idle fetches do not contend for a
// cache line.
func (w *sharedWatch) update(r *Result) {
	same := r.HighWatermark == w.highWatermark.Load() && r.LastStableOffset == w.lastStable.Load() && r.LogStart == w.logStart.Load()
	if r.Err == nil && !same {
		w.store(&r.ReadResult)
	}
}

func (w *sharedWatch) store(r *replica.ReadResult) {
	w.highWatermark.Store(r.HighWatermark)
	w.lastStable.Store(r.LastStableOffset)
	w.logStart.Store(r.LogStart)
}

// result returns a result without records. It reads in the opposite order of store, so that the high watermark is not
// older than the other offsets.
func (w *sharedWatch) result() Result {
	r := Result{Key: w.key, ReadResult: noResult}
	r.LogStart = w.logStart.Load()
	r.LastStableOffset = w.lastStable.Load()
	r.HighWatermark = w.highWatermark.Load()
	return r
}
