package reader

import (
	"slices"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// pageSize is the unit of memory. All pages have the same size, so any free page fits any download.
const pageSize = 64 << 10

type page [pageSize]byte

// buffer has consecutive bytes of a segment. Its methods take positions in the segment.
type buffer struct {
	base  int64 // the position of the first page
	pages []*page
}

// pagesEnd returns the position after the last page.
func (b *buffer) pagesEnd() int64 { return b.base + int64(len(b.pages))*pageSize }

// piece returns the bytes between two positions, but stops at the end of the page that has from.
func (b *buffer) piece(from, to int64) []byte {
	index, inPage := (from-b.base)/pageSize, (from-b.base)%pageSize
	rest := b.pages[index][inPage:]
	return rest[:min(int64(len(rest)), to-from)]
}

// headerBytes returns the bytes between two positions, but at most the size of a batch header.
func (b *buffer) headerBytes(from, to int64) []byte {
	return b.joined(from, min(to, from+record.HeaderSize))
}

// joined returns the bytes between two positions, which are at most pageSize apart. It copies them if they span two pages.
func (b *buffer) joined(from, to int64) []byte {
	head := b.piece(from, to)
	from += int64(len(head))
	if from < to {
		return slices.Concat(head, b.piece(from, to))
	}
	return head
}

// pagesFor returns how many pages hold n bytes.
func pagesFor(n int64) int64 { return (max(n, 0) + pageSize - 1) / pageSize }

// memory is the budget for downloaded batches. It keeps freed pages for reuse, as far as they fit into the budget, so that
// downloads make no garbage.
type memory struct {
	limit, used int64
	peak        int64 // the highest value of used since the cache was last empty
	free        []*page
}

// reserve adds n bytes to the used memory, and returns a slice for the given number of pages. n is the size of these pages
// and of anything else that the caller needs, such as memory for decoding. release subtracts only the pages.
// reserve fills the slice with free pages, as far as there are any. The caller has to allocate the entries that stay nil.
func (m *memory) reserve(n, pages int64) []*page {
	m.used += n
	m.peak = max(m.peak, m.used)
	// Take the pages from the end of the free list.
	taken := make([]*page, pages)
	keep := max(int64(len(m.free))-pages, 0)
	copy(taken, m.free[keep:])
	// Of the other free pages, keep only as many as still fit into the budget. The garbage collector gets the rest.
	fitting := max(m.limit-m.used, 0) / pageSize
	keep = min(keep, fitting)
	clear(m.free[keep:])
	m.free = m.free[:keep]
	return taken
}

// release takes pages back, and clears the slice. It keeps a page for reuse if the used and the free memory stay within the limit.
func (m *memory) release(pages []*page) {
	m.used -= int64(len(pages)) * pageSize
	for _, p := range pages {
		if p != nil && m.used+int64(len(m.free)+1)*pageSize <= m.limit {
			m.free = append(m.free, p)
		}
	}
	clear(pages)
}
