package state

import (
	"iter"
	"math"
	"slices"
	"sort"
)

const (
	// chunkSize is the number of batches in a chunk after a split. A chunk has at most twice as many.
	chunkSize = 64
	// In a list with joinFinalFrom batches or more, adjacent final batches are joined even if their states and counts differ.
	// The reason: while one record waits for its retry, the batches at higher offsets cannot be dropped. Without the joining, every
	// rejected record among them would make the list longer.
	joinFinalFrom = 1024
)

// batchList has the batches of a share-partition, sorted and without overlaps. They are kept in chunks, so that an
// insertion shifts only the batches of one chunk. The zero value is empty.
type batchList struct {
	chunks [][]Batch   // no chunk is empty
	packed *packedList // a compact encoding for many batches; if it is set, chunks is empty
	tally
}

// tally counts the batches of a list.
type tally struct {
	count int   // the number of batches
	final int64 // the number of offsets in final batches
}

func (t *tally) add(b Batch) {
	t.count++
	if b.State.Final() {
		t.final += b.Last - b.First + 1
	}
}

func (t *tally) subtract(b Batch) {
	t.count--
	if b.State.Final() {
		t.final -= b.Last - b.First + 1
	}
}

// exchange counts the batches in made instead of those in old.
func (t *tally) exchange(old, made []Batch) {
	for _, b := range old {
		t.subtract(b)
	}
	for _, b := range made {
		t.add(b)
	}
}

func (l *batchList) all() iter.Seq[Batch] { return l.from(0) }

// from iterates over the batches from an offset on. A batch that contains the offset is shortened to begin there.
func (l *batchList) from(offset int64) iter.Seq[Batch] {
	return func(yield func(Batch) bool) {
		visit := func(b Batch) bool {
			b.First = max(b.First, offset)
			if b.First > b.Last { // the whole batch is below offset, so skip it
				return true
			}
			return yield(b)
		}
		if l.packed != nil {
			l.packed.from(offset)(visit)
			return
		}
		for _, chunk := range l.chunks {
			for _, b := range chunk {
				if !visit(b) {
					return
				}
			}
		}
	}
}

// end returns the offset after the last batch, or 0.
func (l *batchList) end() int64 {
	switch {
	case l.count == 0:
		return 0
	case l.packed != nil:
		return l.packed.chunk(l.packed.find(math.MaxInt64)).last + 1 // a search for the highest offset finds the last chunk
	}
	last := l.chunks[len(l.chunks)-1]
	return last[len(last)-1].Last + 1
}

// bytes returns the memory that the batches take.
func (l *batchList) bytes() int {
	if l.packed != nil {
		return l.packed.bytes
	}
	return l.count * batchBytes
}

// fit packs a list with more than limit batches. It unpacks a list only when it has shrunk to an eighth of limit, so that a list
// near the limit is not converted back and forth.
func (l *batchList) fit(limit int) {
	var other batchList // the same batches in the other form
	switch {
	case l.packed == nil && l.count > limit:
		other.packed = &packedList{}
	case l.packed != nil && l.count <= limit/8: // other is left unpacked
	default: // the present form is right
		return
	}
	for _, b := range slices.Collect(l.all()) {
		other.put(b)
	}
	*l = other
}

// dropBelow removes the offsets below start.
func (l *batchList) dropBelow(start int64) {
	if l.packed != nil {
		l.packed.dropBelow(start, &l.tally)
		return
	}
	for len(l.chunks) > 0 && l.chunks[0][0].First < start {
		b := &l.chunks[0][0]
		l.tally.subtract(*b)
		if b.Last >= start {
			b.First = start
			l.tally.add(*b)
			continue
		}
		l.chunks[0] = l.chunks[0][1:]
		if len(l.chunks[0]) == 0 {
			l.chunks[0] = nil
			l.chunks = l.chunks[1:]
		}
	}
}

// put sets the offsets b.First to b.Last to the state and count of b. Offsets in a final state keep it, unless b is final too.
func (l *batchList) put(b Batch) {
	if l.packed != nil {
		l.packed.put(b, &l.tally)
		return
	}
	if len(l.chunks) == 0 {
		l.chunks = [][]Batch{{b}}
		l.tally.add(b)
		return
	}
	fromChunk := l.findChunk(b.First - 1)
	chunk, toChunk := l.joinChunks(fromChunk, b.Last+1)
	// chunk[from:to] are the batches that overlap b or are adjacent to it.
	from := sort.Search(len(chunk), func(i int) bool { return chunk[i].Last >= b.First-1 })
	to := sort.Search(len(chunk), func(i int) bool { return chunk[i].First > b.Last+1 })

	// Replace those batches by the result of laying b over them.
	var memory [8]Batch
	merged := overlay(memory[:0], chunk[from:to], b, l.count >= joinFinalFrom)
	l.tally.exchange(chunk[from:to], merged)
	l.replace(fromChunk, toChunk, slices.Replace(chunk, from, to, merged...))
}

// findChunk returns the index of the first chunk that ends at offset or later, or else that of the last chunk.
func (l *batchList) findChunk(offset int64) int {
	lastChunk := len(l.chunks) - 1 // sort.Search returns this index if no earlier chunk fits
	return sort.Search(lastChunk, func(i int) bool { return l.chunks[i][len(l.chunks[i])-1].Last >= offset })
}

// joinChunks returns the batches of l.chunks[fromChunk:toChunk] as one chunk. It takes all chunks that begin at offset or earlier. To
// keep small chunks from accumulating, it takes further ones as long as the result stays within chunkSize.
func (l *batchList) joinChunks(fromChunk int, offset int64) (joined []Batch, toChunk int) {
	joined = l.chunks[fromChunk]
	for toChunk = fromChunk + 1; toChunk < len(l.chunks); toChunk++ {
		next := l.chunks[toChunk]
		if next[0].First > offset && len(joined)+len(next) > chunkSize {
			break
		}
		joined = append(joined, next...)
	}
	return joined, toChunk
}

// replace replaces l.chunks[fromChunk:toChunk] by chunk. It splits a chunk that is too long, and copies one that wastes memory.
func (l *batchList) replace(fromChunk, toChunk int, chunk []Batch) {
	wastesMemory := cap(chunk) > 4*len(chunk)+8 // less than about a quarter is used
	if len(chunk) <= 2*chunkSize && !wastesMemory {
		l.chunks[fromChunk] = chunk
		if toChunk > fromChunk+1 {
			l.chunks = slices.Delete(l.chunks, fromChunk+1, toChunk)
		}
		return
	}
	var parts [][]Batch
	for part := range slices.Chunk(chunk, chunkSize) {
		parts = append(parts, slices.Clone(part))
	}
	l.chunks = slices.Replace(l.chunks, fromChunk, toChunk, parts...)
}
