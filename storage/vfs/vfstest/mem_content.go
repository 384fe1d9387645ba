package vfstest

import (
	"io"
	"maps"
	"slices"
)

const pageSize = 4096

// zeros stands for every page that was allocated, but never written. All files share it, so it must never be changed: a write
// replaces it with a new page.
var zeros [pageSize]byte

// content is the content of a file in a Mem. Pages that were neither written nor allocated are missing and read as zeros, so
// that Kafka's sparse index files take no memory.
type content struct {
	pages map[int64]*[pageSize]byte
	size  int64
}

func (c *content) readAt(p []byte, off int64) (n int, err error) {
	if off >= c.size {
		if len(p) == 0 {
			return 0, nil
		}
		return 0, io.EOF
	}
	if rest := c.size - off; int64(len(p)) > rest {
		p = p[:rest]
		err = io.EOF
	}
	for n < len(p) {
		at := off + int64(n)
		inPage := at % pageSize
		count := min(len(p)-n, int(pageSize-inPage)) // the bytes to read from this page
		if page := c.pages[at/pageSize]; page != nil {
			copy(p[n:n+count], page[inPage:])
		} else {
			clear(p[n : n+count])
		}
		n += count
	}
	return n, err
}

func (c *content) writeAt(p []byte, off int64) {
	if c.pages == nil {
		c.pages = map[int64]*[pageSize]byte{}
	}
	for n := 0; n < len(p); {
		at := off + int64(n)
		page := c.pages[at/pageSize]
		if page == nil || page == &zeros {
			page = new([pageSize]byte)
			c.pages[at/pageSize] = page
		}
		n += copy(page[at%pageSize:], p[n:])
	}
	c.size = max(c.size, off+int64(len(p)))
}

func (c *content) truncate(size int64) {
	if size < c.size {
		for i, page := range c.pages {
			switch start := i * pageSize; {
			case start >= size:
				delete(c.pages, i)
			case start+pageSize > size && page != &zeros:
				clear(page[size-start:]) // these bytes must read as zeros if the file grows again
			}
		}
	}
	c.size = size
}

func (c *content) clone() content {
	d := content{size: c.size, pages: maps.Clone(c.pages)}
	for i, page := range d.pages {
		if page != &zeros {
			p := *page
			d.pages[i] = &p
		}
	}
	return d
}

// allocate adds all missing pages up to size, like fallocate.
func (c *content) allocate(size int64) {
	if c.pages == nil {
		c.pages = map[int64]*[pageSize]byte{}
	}
	for i := int64(0); i*pageSize < size; i++ {
		if c.pages[i] == nil {
			c.pages[i] = &zeros
		}
	}
	c.size = max(c.size, size)
}

// apply carries out a recorded operation: an allocation up to op.off, a truncation to op.off, or a write at op.off.
func (op dataOp) apply(c *content) {
	switch {
	case op.allocate:
		c.allocate(op.off)
	case op.data == nil:
		c.truncate(op.off)
	default:
		c.writeAt(op.data, op.off)
	}
}

// cloneOps copies a list of operations. The data in it never changes.
func cloneOps(ops []dataOp) []dataOp { return slices.Clone(ops) }
