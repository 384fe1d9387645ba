package share

import (
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// batchWalker moves forward through the batches of a log, and reads their headers. A walk is a call of begin, calls of
// seek with growing offsets, and a call of finish. On its way it can keep batches for a response (walker_keep.go).
type batchWalker struct {
	partition *replica.Partition
	aborted   abortedCache
	cursor    commitlog.Cursor // saves the search for one offset

	// These belong to one walk.
	log           *commitlog.Log
	upTo          int64
	readCommitted bool
	open          commitlog.Range // consecutive batches; see openAt
	current       batch           // in open; its size is 0 before the first seek
	window        readWindow      // into open
	kept          keptBatches
}

// smallBatch is the size below which one read of several batches costs less than a read of each header.
const smallBatch = 4 << 10

// begin starts a walk below an offset.
func (w *batchWalker) begin(log *commitlog.Log, upTo int64, readCommitted bool) {
	w.log = log
	w.upTo = upTo
	w.readCommitted = readCommitted
}

// seek moves to the first batch that ends at offset or later. wanted is the number of records that the
// caller still needs. ok is false if there is no such batch below upTo.
func (w *batchWalker) seek(offset, wanted int64) (b batch, ok bool, err error) {
	current := &w.current
	if current.size > 0 && offset <= current.last {
		return *current, true, nil
	}
	if current.size > 0 && offset == current.last+1 && current.end() < w.open.Len {
		return w.moveTo(current.end(), offset, w.bytesAhead(wanted))
	}
	w.closeRange()
	if err := w.openAt(offset); err != nil || w.open.Len == 0 {
		return batch{}, false, err
	}
	return w.moveTo(0, offset, 0)
}

// bytesAhead returns how much to read along with the next header. It expects more batches like the current one.
func (w *batchWalker) bytesAhead(wanted int64) int {
	if w.current.size >= smallBatch {
		return 0
	}
	batches := min(wanted/w.current.offsets(), windowSize)
	return int(batches) * w.current.size
}

// moveTo makes the batch at a position of the open range the current one. It must end at offset or later.
func (w *batchWalker) moveTo(pos int, offset int64, ahead int) (b batch, ok bool, err error) {
	left := w.open.Len - pos
	head, err := w.window.read(&w.open, pos, min(record.HeaderSize, left), ahead)
	if err != nil {
		return batch{}, false, err
	}
	b, ok = parseBatch(head, offset)
	if !ok || b.last < offset || b.size > left {
		return batch{}, false, fmt.Errorf("the batch at offset %d is damaged: %w", offset, kerr.CorruptMessage)
	}
	b.pos = pos
	w.current = b
	return b, true, nil
}

// readSmall returns the bytes of the current batch, which must be small. They are valid until the walker moves.
func (w *batchWalker) readSmall() ([]byte, error) {
	return w.window.read(&w.open, w.current.pos, w.current.size, 0)
}

// setCursor remembers where an offset is. It is in the current batch, or the first after it.
func (w *batchWalker) setCursor(offset int64) {
	pos := w.current.pos
	if offset > w.current.last {
		pos = w.current.end()
	}
	w.cursor = w.open.Cursor(offset, pos)
}

// closeRange gives up the open range, except for the batches that are kept.
func (w *batchWalker) closeRange() {
	w.kept.endRange(w.open)
	w.open = commitlog.Range{}
	w.current = batch{}
	w.window.forget()
}

// finish ends the walk, and returns the batches that were kept. The caller releases them.
func (w *batchWalker) finish() []Part {
	w.closeRange()
	w.window.release()
	parts := w.kept.parts
	w.kept = keptBatches{}
	return parts
}

const windowSize = 32 << 10

var windowBuffers = sync.Pool{New: func() any { return new([windowSize]byte) }}

// readWindow has some bytes of a range in memory, so that one read of the file serves many small batches.
type readWindow struct {
	buffer *[windowSize]byte // from windowBuffers
	data   []byte            // the part of buffer that is filled
	pos    int               // of data in the range
}

// read returns n bytes at a position of a range. If it must read the file, it reads some bytes ahead.
func (w *readWindow) read(r *commitlog.Range, pos, n, ahead int) ([]byte, error) {
	if pos < w.pos || pos+n > w.pos+len(w.data) {
		if w.buffer == nil {
			w.buffer = windowBuffers.Get().(*[windowSize]byte)
		}
		w.pos = pos
		w.data = w.buffer[:min(n+ahead, windowSize, r.Len-pos)]
		if _, err := r.ReadAt(w.data, int64(pos)); err != nil {
			w.forget()
			return nil, fmt.Errorf("read a batch header: %w: %w", err, kerr.KafkaStorageError)
		}
	}
	return w.data[pos-w.pos:][:n], nil
}

// forget empties the window, so that it can serve another range.
func (w *readWindow) forget() { w.data = nil }

func (w *readWindow) release() {
	if w.buffer != nil {
		windowBuffers.Put(w.buffer)
	}
	*w = readWindow{}
}
