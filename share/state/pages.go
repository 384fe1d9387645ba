package state

import (
	"encoding/binary"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// This file reads the state of a share-partition in pages, if it is large. Each page takes one request, so that no response
// is large and no request keeps the coordinator busy for long. The coordinator makes the pages (pageFrom), and its client
// collects them (pagedRead).
//
// A coder packs consecutive batches into bytes. coder.gapBase is the offset after the last batch that was packed or unpacked.

// pageTag is a tagged field that Gracchus adds to each partition in ReadShareGroupState. In the request it has the offset at which the
// page should begin. In the response it has the page.
const pageTag = 10_002

// page has consecutive packed batches.
type page struct {
	data    []byte
	dueBase int64 // the times at which batches are due for delivery are packed as differences from this time, in ms
	next    int64 // the offset at which the next page begins; 0 if this is the last one
}

// pageHeaderBytes is the size of next and dueBase, which precede data in an encoded page.
const pageHeaderBytes = 16

// pageFrom returns the batches from an offset on, in about maxBytes.
func (l *batchList) pageFrom(offset int64, maxBytes int) page {
	var p page
	var c coder
	for b := range l.from(offset) {
		if len(p.data) >= maxBytes {
			p.next = c.gapBase
			break
		}
		if c.dueBase == 0 {
			c.dueBase = b.DueMS // the page's first due time becomes the base; a batch without one has 0
		}
		p.data = c.append(p.data, b)
	}
	p.dueBase = c.dueBase
	return p
}

// encode returns the value of pageTag in a response.
func (p page) encode() []byte {
	field := make([]byte, 0, pageHeaderBytes+len(p.data))
	field = wire.AppendInt64(field, p.next)
	field = wire.AppendInt64(field, p.dueBase)
	return append(field, p.data...)
}

// parsePage reads the result of encode, and checks its batches.
func parsePage(field []byte) (p page, ok bool) {
	if len(field) < pageHeaderBytes {
		return page{}, false
	}
	p = page{next: wire.Int64(field), dueBase: wire.Int64(field[8:]), data: field[pageHeaderBytes:]}
	var b Batch
	var c coder
	for at := 0; at < len(p.data); {
		previousEnd := c.gapBase
		at = c.read(p.data, at, &b)
		isComplete := at <= len(p.data) // read returns a position past the end if the batch is truncated
		isKnownState := b.State <= Archived
		isInOrder := b.First >= previousEnd
		if !isComplete || !b.valid() || !isInOrder || !isKnownState {
			return page{}, false
		}
	}
	if p.next == 0 {
		return p, true
	}
	return p, p.next == c.gapBase // the next page must begin where this one ends
}

// parsePageOffset reads the field of a request. The offset is −1 if the field is malformed.
func parsePageOffset(field []byte) int64 {
	offset, n := binary.Varint(field)
	if n <= 0 {
		return -1
	}
	return offset
}

// pagedRead collects the pages of one read. The zero value is a read that has not begun.
type pagedRead struct {
	pages   []page
	summary Summary // the state's epoch and start offset, which all pages of a read must share
	next    int64   // the offset of the next page to ask for
}

// add takes the result of a request, and reports whether another request must follow, for the offset r.next. result.pages comes with
// at most one page. If that is the last page, add replaces the list by all pages of the read.
func (r *pagedRead) add(result *Result) (needsRequest bool) {
	if r.isOutdatedBy(result) { // begin again with the first page
		*r = pagedRead{}
		return true
	}
	// A successful result without pages has the whole state: it is small, or the coordinator does not support pages.
	if result.Err != nil || result.pages == nil {
		*r = pagedRead{}
		return false
	}
	p := result.pages[0]
	switch {
	case p.next == 0:
		result.pages = append(r.pages, p)
	case p.next <= r.next: // the page makes no progress, so the read would never end
		*result = Result{Err: errResponse}
	default:
		*r = pagedRead{pages: append(r.pages, p), summary: result.Summary, next: p.next}
		return true
	}
	*r = pagedRead{} // the read is over
	return false
}

// isOutdatedBy reports whether a result shows that the state was changed or replaced after the first page.
func (r *pagedRead) isOutdatedBy(result *Result) bool {
	if r.next == 0 {
		return false
	}
	if result.Err != nil {
		return errors.Is(result.Err, kerr.FencedStateEpoch)
	}
	hasChanged := result.StateEpoch != r.summary.StateEpoch || result.StartOffset != r.summary.StartOffset
	return result.pages != nil && hasChanged
}
