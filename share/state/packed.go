package state

import (
	"iter"
	"slices"
	"sort"
)

// This file keeps a long list of batches in little memory.
//
// A coder packs each batch into a few bytes, and stores its start as the gap after the previous batch. Packed batches can therefore
// only be read in order. To keep that cheap, the list is divided into small chunks, each of which can be read by itself.

// packedList keeps the batches of a large state in a few bytes each (coder.go). It is a tree with three levels: the list has
// branches, a branch has chunks, and a chunk has batches. A change rewrites only the bytes of the neighbouring batches.
type packedList struct {
	branches [][]chunk // no branch is empty
	dueBase  int64     // the first due time (the end of a back-off) that the list has seen; due times are packed relative to it
	bytes    int       // the list's memory
	recent   bookmark  // where the last change began (packed_put.go); it is cleared when chunks move
}

// chunk has the packed batches of the offsets from first to last.
type chunk struct {
	first, last int64
	data        []byte
}

// place is where a chunk is in a packedList.
type place struct{ branch, index int }

func (l *packedList) chunk(p place) *chunk { return &l.branches[p.branch][p.index] }

// coder returns a coder that counts the gap of its first batch from the offset gapBase.
func (l *packedList) coder(gapBase int64) coder { return coder{gapBase: gapBase, dueBase: l.dueBase} }

// find returns the first chunk that ends at offset or later, or else the last one. Both searches leave out the last element,
// so they return its index if no other element fits.
func (l *packedList) find(offset int64) place {
	var p place
	p.branch = sort.Search(len(l.branches)-1, func(i int) bool { return l.branches[i][len(l.branches[i])-1].last >= offset })
	chunks := l.branches[p.branch]
	p.index = sort.Search(len(chunks)-1, func(i int) bool { return chunks[i].last >= offset })
	return p
}

// after returns the chunk that follows p. ok is false if p is the last one.
func (l *packedList) after(p place) (next place, ok bool) {
	if p.index+1 < len(l.branches[p.branch]) {
		return place{p.branch, p.index + 1}, true
	}
	return place{p.branch + 1, 0}, p.branch+1 < len(l.branches)
}

// from iterates over the batches, beginning with the chunk of an offset.
func (l *packedList) from(offset int64) iter.Seq[Batch] {
	return func(yield func(Batch) bool) {
		if len(l.branches) == 0 {
			return
		}
		p := l.find(offset)
		for {
			c := l.chunk(p)
			for b := range l.coder(c.first).batches(c.data) {
				if !yield(b) {
					return
				}
			}
			next, ok := l.after(p)
			if !ok {
				return
			}
			p = next
		}
	}
}

func (l *packedList) insertChunk(p place, c chunk) { l.replace(p, 0, c) }

// removeChunk removes the chunk at p. The places before p stay valid.
func (l *packedList) removeChunk(p place) { l.replace(p, 1) }

// maxBranchChunks is the number of chunks above which a branch is split.
const maxBranchChunks = 128

// replace replaces n chunks from p on, within one branch. It splits a branch that gets too long, and removes an empty one.
func (l *packedList) replace(p place, n int, chunks ...chunk) {
	l.recent = bookmark{}
	branch := l.branches[p.branch]
	l.bytes += dataBytes(chunks) - dataBytes(branch[p.index:p.index+n])
	l.bytes -= branchBytes(branch)
	branch = slices.Replace(branch, p.index, p.index+n, chunks...)
	branches := [][]chunk{branch} // the branches that take its place; usually only the branch itself
	switch {
	case len(branch) == 0:
		branches = nil
	case len(branch) > maxBranchChunks: // split it into halves
		branches = nil
		for part := range slices.Chunk(branch, maxBranchChunks/2+1) {
			branches = append(branches, slices.Clone(part))
		}
	case cap(branch) > 3*len(branch): // free the unused capacity
		branches[0] = slices.Clone(branch)
	}
	for _, made := range branches {
		l.bytes += branchBytes(made)
	}
	if len(branches) == 1 {
		l.branches[p.branch] = branches[0]
	} else {
		l.branches = slices.Replace(l.branches, p.branch, p.branch+1, branches...)
	}
}

// These are the bytes that a chunk and a branch take in memory, without their contents.
const chunkOverhead, branchOverhead = 40, 48

// branchBytes returns the memory of a branch without the data of its chunks.
func branchBytes(branch []chunk) int { return cap(branch)*chunkOverhead + branchOverhead }

func dataBytes(chunks []chunk) (n int) {
	for _, c := range chunks {
		n += cap(c.data)
	}
	return n
}
