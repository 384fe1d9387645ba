package machine

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// history reads single batches of the log for a repair. It bypasses the cache, and decompresses nothing.
type history struct {
	scan  scanner
	batch record.Batch  // the last one that was read, or nil
	moves *indexedBatch // the index of that batch if it has moved records; sourceOf builds it
}

// batchAt returns the batch that has an offset. It is valid until the next call.
func (h *history) batchAt(offset int64) (record.Batch, error) {
	if h.batch != nil && h.batch.BaseOffset() <= offset && offset < record.EntryEnd(h.batch) {
		return h.batch, nil
	}
	h.batch = nil
	h.moves = nil
	offsets, err := h.scan.log.Offsets()
	if err != nil {
		return nil, err
	}
	const onlyFirstBatch = 1
	h.scan.buf, err = h.scan.log.Read(h.scan.allocate, offset, offsets.End, onlyFirstBatch)
	if err != nil {
		return nil, err
	}
	b, _, err := record.NextEntry(h.scan.buf)
	if err != nil {
		return nil, fmt.Errorf("read the log at offset %d: %w", offset, err)
	}
	if b.BaseOffset() > offset {
		return nil, fmt.Errorf("the log has no record at offset %d", offset)
	}
	h.batch = b
	return b, nil
}

// receipt returns the forwarded records on the receipt to which link refers, and the link to the previous one. The receipts of one
// target form a chain.
func (h *history) receipt(chain *state.Chain, link state.Link) (written []state.Written, previous state.Link, err error) {
	b, err := h.batchAt(link.Step)
	if err != nil {
		return nil, previous, err
	}
	if err := checkNotSkipped(b); err != nil {
		return nil, previous, err
	}
	c, _, err := parseControl(b)
	if err != nil {
		return nil, previous, err
	}
	written, previous, err = chain.ReceiptIn(c.receipts)
	if err == nil && previous.End > 0 && previous.Step >= link.Step { // the chain would never end
		err = state.ErrMalformed
	}
	return written, previous, err
}

// sourceOf returns the offset at which the producer has appended the record whose payload is at location.
func (h *history) sourceOf(location int64) (int64, error) {
	b, err := h.batchAt(location)
	if err != nil {
		return 0, err
	}
	if b.Magic() != 2 || !b.IsControl() {
		return location, nil
	}
	if h.moves == nil {
		isNeverCompressed := func(int) error { return nil }
		if h.moves, err = open(b, isNeverCompressed); err != nil {
			return 0, err
		}
	}
	var m message
	err = h.moves.readMessage(location, &m)
	return m.sourceOffset, err
}

func (h *history) release() { *h = history{scan: scanner{log: h.scan.log}} }
