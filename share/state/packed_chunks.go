package state

import (
	"slices"
)

// This file splits and joins the chunks of a packedList. A chunk has the bytes of some packed batches. The start of each batch is
// stored as the gap after its predecessor, so a batch that gets another predecessor must be packed again.

// maxChunkBytes is the size of the data above which a chunk is split.
const maxChunkBytes = 320

// rebalance splits the chunk at p if it is too large. It joins a small one to its predecessor, if the result still has room to grow.
func (l *packedList) rebalance(p place) {
	switch size := len(l.chunk(p).data); {
	case size > maxChunkBytes:
		l.split(p)
	case size < maxChunkBytes/4 && p.index > 0:
		before := place{p.branch, p.index - 1}
		if len(l.chunk(before).data)+size < maxChunkBytes*3/4 {
			l.join(before, p)
		}
	}
}

// split replaces a chunk by chunks of about half the largest size.
func (l *packedList) split(p place) {
	whole := *l.chunk(p)
	parts := make([]chunk, 0, 2)
	var b Batch
	reader := l.coder(whole.first)
	for at := 0; at < len(whole.data); {
		// The first batch of a part is packed again. The bytes of the following batches are copied.
		at = reader.read(whole.data, at, &b)
		part := chunk{first: b.First}
		writer := l.coder(b.First)
		head := writer.append(make([]byte, 0, oneBatchCapacity), b)
		from := at
		for at < len(whole.data) {
			isHalfFull := at-from >= maxChunkBytes/2
			restIsTiny := len(whole.data)-at < maxChunkBytes/4
			if isHalfFull && !restIsTiny {
				break
			}
			at = reader.read(whole.data, at, &b)
		}
		part.last = b.Last
		part.data = slices.Concat(head, whole.data[from:at])
		parts = append(parts, part)
	}
	l.replace(p, 1, parts...)
}

// join moves the batches of the chunk at next to the end of the chunk at p, which is the one before it.
func (l *packedList) join(p, next place) {
	c := l.chunk(p)
	other := l.chunk(next)
	var b Batch
	reader := l.coder(other.first)
	writer := l.coder(c.last + 1)
	// Only the first batch is packed again, because its gap now counts from the end of c.
	firstEnd := reader.read(other.data, 0, &b)
	data := writer.append(make([]byte, 0, maxChunkBytes+16), b)
	data = append(data, other.data[firstEnd:]...)
	l.splice(c, len(c.data), len(c.data), data)
	c.last = other.last
	l.removeChunk(next)
}

// splice replaces c.data[from:to] by data. It moves the chunk to a new array if the old one is too small or much too large.
func (l *packedList) splice(c *chunk, from, to int, data []byte) {
	size := len(c.data) - (to - from) + len(data)
	wastesMemory := cap(c.data) > size*3/2+64
	if size <= cap(c.data) && !wastesMemory {
		c.data = slices.Replace(c.data, from, to, data...)
		return
	}
	roomToGrow := size/8 + 16
	moved := append(slices.Grow([]byte(nil), size+roomToGrow), c.data[:from]...)
	moved = append(moved, data...)
	moved = append(moved, c.data[to:]...)
	l.bytes += cap(moved) - cap(c.data)
	c.data = moved
}
