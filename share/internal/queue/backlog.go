package queue

import (
	"container/heap"
	"iter"
	"math"
	"slices"
	"sort"
	"time"
	"unsafe"
)

// The backlog has the records of a share-partition that are unfinished but not in flight. Most of them have failed, and wait
// for the end of a back-off, which is their "due" time. There may be millions. So the backlog is a sorted list of chunks, a chunk
// is a short sorted list of entries, and a change touches only one chunk. A heap orders the same chunks by their due times.

// entry is a range of records in the backlog that have the same state.
type entry struct {
	first         int64
	due           time.Duration // the earliest time of their next delivery
	length        int32
	deliveryCount int16
	deliverySize  int16 // how many records were delivered together in their last delivery
}

func (e *entry) last() int64 { return e.first + int64(e.length) - 1 }

// takeFront removes the first n records from an entry, and returns them.
func (e *entry) takeFront(n int64) entry {
	front := *e
	front.length = int32(min(n, int64(e.length)))
	e.first += int64(front.length)
	e.length -= front.length
	return front
}

const (
	// A chunk with more than maxChunk entries is split. A chunk grows by chunkGrowth entries at a time.
	maxChunk    = 128
	chunkGrowth = 16
)

// chunk has consecutive entries of the backlog. It is never empty.
type chunk struct {
	entries []entry
	due     time.Duration // the earliest due time of its entries
	index   int           // its position in backlog.byDue
}

// bytes returns the memory of the chunk, including the backlog's two pointers to it.
func (c *chunk) bytes() int64 {
	const twoPointers = 16
	return int64(cap(c.entries))*int64(unsafe.Sizeof(entry{})) + int64(unsafe.Sizeof(*c)) + twoPointers
}

// backlog has the chunks. The zero value is empty.
type backlog struct {
	chunks  []*chunk // sorted by offset
	byDue   dueHeap  // the same chunks, with the earliest due time first
	records int64
	bytes   int64
	lastDue time.Duration // no entry is due later
}

// first returns the lowest offset, or math.MaxInt64 if the backlog is empty.
func (b *backlog) first() int64 {
	if len(b.chunks) == 0 {
		return math.MaxInt64
	}
	return b.chunks[0].entries[0].first
}

// nextDue returns the earliest due time, or Never if the backlog is empty.
func (b *backlog) nextDue() time.Duration {
	if len(b.byDue) == 0 {
		return Never
	}
	return b.byDue[0].due
}

// search returns the index of the chunk to which an offset belongs.
func (b *backlog) search(offset int64) int {
	after := sort.Search(len(b.chunks), func(i int) bool { return b.chunks[i].entries[0].first > offset })
	return max(after-1, 0)
}

// from iterates in order over the entries that end at offset or later.
func (b *backlog) from(offset int64) iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		for _, c := range b.chunks[b.search(offset):] {
			for i := range c.entries {
				if e := &c.entries[i]; e.last() >= offset && !yield(e) {
					return
				}
			}
		}
	}
}

// add adds an entry. The backlog must not have its records yet.
func (b *backlog) add(e entry) {
	b.records += int64(e.length)
	b.lastDue = max(b.lastDue, e.due)
	if len(b.chunks) == 0 {
		b.insertChunk(0, []entry{e})
		return
	}
	at := b.search(e.first)
	c := b.chunks[at]
	if len(c.entries) == cap(c.entries) { // grow by a fixed step, because doubling would waste memory
		b.bytes -= c.bytes()
		c.entries = append(make([]entry, 0, len(c.entries)+chunkGrowth), c.entries...)
		b.bytes += c.bytes()
	}
	i := sort.Search(len(c.entries), func(i int) bool { return c.entries[i].first > e.first })
	c.entries = slices.Insert(c.entries, i, e)
	switch {
	case len(c.entries) > maxChunk: // split the chunk; this also computes the due times of both halves
		second := slices.Clone(c.entries[maxChunk/2:])
		b.shrink(at, c.entries[:maxChunk/2])
		b.insertChunk(at+1, second)
	case e.due < c.due:
		c.due = e.due
		heap.Fix(&b.byDue, c.index)
	}
}

func (b *backlog) insertChunk(at int, entries []entry) {
	c := &chunk{entries: entries, due: earliest(entries)}
	b.chunks = slices.Insert(b.chunks, at, c)
	heap.Push(&b.byDue, c)
	b.bytes += c.bytes()
}

// shrink replaces the entries of the chunk at an index by kept. It removes the chunk if kept is empty.
func (b *backlog) shrink(at int, kept []entry) {
	c := b.chunks[at]
	b.bytes -= c.bytes()
	if len(kept) == 0 {
		heap.Remove(&b.byDue, c.index)
		b.chunks = slices.Delete(b.chunks, at, at+1)
		if len(b.chunks) == 0 {
			*b = backlog{}
		}
		return
	}
	if cap(kept) > len(kept)+2*chunkGrowth { // free the spare capacity once there is much of it
		kept = slices.Clone(kept)
	}
	c.entries = kept
	c.due = earliest(kept)
	heap.Fix(&b.byDue, c.index)
	b.bytes += c.bytes()
}

func earliest(entries []entry) time.Duration {
	due := Never
	for i := range entries {
		due = min(due, entries[i].due)
	}
	return due
}

// remove takes records out of the chunk at an index, and passes them to removed. For each entry, howMany returns the number of
// records to take from its front. A number below 0 counts as 0, and one above the entry's length counts as that length.
func (b *backlog) remove(at int, howMany func(*entry) int64, removed func(entry)) {
	c := b.chunks[at]
	kept := c.entries[:0]
	for _, e := range c.entries {
		if n := howMany(&e); n > 0 {
			front := e.takeFront(n)
			b.records -= int64(front.length)
			removed(front)
		}
		if e.length > 0 {
			kept = append(kept, e)
		}
	}
	b.shrink(at, kept)
}

// takeDue removes at most n records that are due, and passes them to taken. It begins with the chunk that has the
// earliest due time.
func (b *backlog) takeDue(now time.Duration, n int64, taken func(entry)) {
	howMany := func(e *entry) int64 {
		if e.due > now {
			return 0
		}
		take := min(n, int64(e.length))
		n -= take
		return take
	}
	for n > 0 && b.nextDue() <= now {
		oldest := b.byDue[0]
		at := b.search(oldest.entries[0].first)
		b.remove(at, howMany, taken)
	}
}

// endWait makes the record at an offset due now. It does nothing if the record shares its entry with others. That costs
// little, because records share an entry only if their back-off is short.
func (b *backlog) endWait(offset int64) {
	if len(b.chunks) == 0 {
		return
	}
	c := b.chunks[b.search(offset)]
	i := slices.IndexFunc(c.entries, func(e entry) bool { return e.first == offset && e.length == 1 })
	if i >= 0 {
		c.entries[i].due = 0
		c.due = 0
		heap.Fix(&b.byDue, c.index)
	}
}

// dropBelow removes the records below an offset, and passes them to dropped.
func (b *backlog) dropBelow(offset int64, dropped func(entry)) {
	for b.first() < offset {
		b.remove(0, func(e *entry) int64 { return offset - e.first }, dropped)
	}
}

// due returns the number of records that are due. next is the earliest due time of all other records, or Never.
func (b *backlog) due(now time.Duration) (records int64, next time.Duration) {
	next = Never
	for _, c := range b.chunks {
		if c.due > now {
			next = min(next, c.due)
			continue
		}
		for i := range c.entries {
			if e := &c.entries[i]; e.due <= now {
				records += int64(e.length)
			} else {
				next = min(next, e.due)
			}
		}
	}
	return records, next
}

// dueHeap implements heap.Interface. It orders chunks by their due times, and then by their offsets.
type dueHeap []*chunk

func (h dueHeap) Len() int { return len(h) }

func (h dueHeap) Less(i, j int) bool {
	a, b := h[i], h[j]
	if a.due != b.due {
		return a.due < b.due
	}
	return a.entries[0].first < b.entries[0].first
}

func (h dueHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index = i
	h[j].index = j
}

func (h *dueHeap) Push(c any) {
	c.(*chunk).index = len(*h)
	*h = append(*h, c.(*chunk))
}

func (h *dueHeap) Pop() any {
	last := len(*h) - 1
	c := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return c
}
