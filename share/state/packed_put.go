package state

// This file changes the batches of a packedList. The list keeps them packed, in small chunks of bytes. The chunks are grouped in
// branches, and a place names a chunk by its branch and its index there.
//
// The start of a packed batch is stored as a gap: after 10-19, the batch 25-29 has the gap 5, counted from the "gap base" 20. So a batch
// must be packed again when its predecessor changes. The gap base of a chunk's first batch is chunk.first.

// These are the initial capacities of buffers for one packed batch, and for a few.
const oneBatchCapacity, fewBatchesCapacity = 48, 128

// firstPlace is the place of the list's first chunk.
var firstPlace = place{branch: 0, index: 0}

// put sets the offsets from b.First to b.Last to the state of b. Offsets in a final state keep that state, unless b is final
// too. put keeps the counts in t up to date.
func (l *packedList) put(b Batch, t *tally) {
	if l.dueBase == 0 { // the ends of back-offs (DueMS) are packed relative to the first one that the list sees
		l.dueBase = b.DueMS
	}
	if len(l.branches) == 0 { // begin with one empty chunk
		l.branches = append(l.branches, nil)
		l.bytes += branchOverhead
		l.insertChunk(firstPlace, chunk{})
	}
	// Bring all batches that overlap or touch b into one chunk.
	p := l.find(b.First - 1)
	for {
		next, ok := l.after(p)
		if !ok || l.chunk(next).first > b.Last+1 {
			break
		}
		l.join(p, next)
	}
	l.putInto(p, b, t)
	l.rebalance(p)
}

// section is the part of a chunk's data that putInto rewrites. It has the batches that overlap or touch the new batch, and then
// their successor, whose gap may change.
type section struct {
	from, to     int   // positions in the data
	gapBase      int64 // the gap base at the position from
	successor    Batch
	hasSuccessor bool // false at the end of the chunk
}

// bookmark is the position at which the last change began; the list keeps it in l.recent. A change of higher offsets in the same
// chunk can start reading there. The zero value is no bookmark.
type bookmark struct {
	place
	position int   // in the chunk's data
	gapBase  int64 // the gap base at that position
}

// findSection returns the section for b in the chunk at p. It appends the batches that overlap or touch b to scratch.
func (l *packedList) findSection(p place, b Batch, scratch []Batch) (s section, touching []Batch) {
	c := l.chunk(p)
	s.gapBase = c.first
	// If the bookmark is in this chunk and before b, the batches before the bookmark need not be read.
	if l.recent.position > 0 && l.recent.place == p && l.recent.gapBase < b.First {
		s.from = l.recent.position
		s.gapBase = l.recent.gapBase
	}
	position := s.from
	touching = scratch
	reader := l.coder(s.gapBase)
	var old Batch
	for position < len(c.data) && !s.hasSuccessor {
		position = reader.read(c.data, position, &old)
		switch {
		case old.Last < b.First-1: // old is before b, so the section begins after it
			s.from = position
			s.gapBase = reader.gapBase
		case old.First > b.Last+1:
			s.successor = old
			s.hasSuccessor = true
		default:
			touching = append(touching, old)
		}
	}
	s.to = position
	return s, touching
}

// putInto puts b into the chunk at p, which has all batches that overlap or touch b. It unpacks these batches, lays b over them,
// and packs the result in their place.
func (l *packedList) putInto(p place, b Batch, t *tally) {
	var touchingMemory, mergedMemory [8]Batch // they save allocations in the usual case
	s, touching := l.findSection(p, b, touchingMemory[:0])
	const joinFinal = true // adjacent batches in final states become one
	merged := overlay(mergedMemory[:0], touching, b, joinFinal)
	t.exchange(touching, merged)

	c := l.chunk(p)
	if s.hasSuccessor {
		merged = append(merged, s.successor)
	} else { // the chunk has a new last batch
		c.last = merged[len(merged)-1].Last
	}
	if s.from == 0 { // the chunk has a new first batch
		c.first = merged[0].First
		s.gapBase = c.first
	}
	l.recent = bookmark{place: p, position: s.from, gapBase: s.gapBase}
	writer := l.coder(s.gapBase)
	data := make([]byte, 0, fewBatchesCapacity)
	for _, made := range merged {
		data = writer.append(data, made)
	}
	l.splice(c, s.from, s.to, data)
}

// dropBelow removes the offsets below start. It keeps t up to date.
func (l *packedList) dropBelow(start int64, t *tally) {
	for len(l.branches) > 0 && l.chunk(firstPlace).first < start {
		c := l.chunk(firstPlace)
		var b Batch
		at := 0
		reader := l.coder(c.first)
		// Read up to the first batch that reaches start, or else to the end of the chunk.
		for at < len(c.data) {
			at = reader.read(c.data, at, &b)
			t.subtract(b)
			if b.Last >= start {
				break
			}
		}
		if b.Last < start { // the whole chunk is below start
			l.removeChunk(firstPlace)
			continue
		}
		// The rest of b becomes the first batch of the chunk.
		b.First = max(b.First, start)
		t.add(b)
		writer := l.coder(b.First)
		c.first = b.First
		l.recent = bookmark{}
		l.splice(c, 0, at, writer.append(make([]byte, 0, oneBatchCapacity), b))
	}
}
