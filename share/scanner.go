package share

import (
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// batchScanner moves forward through the batches of a log, and reads their headers. A scan is a call of begin, calls of
// seek with growing offsets, and a call of finish. During a scan it can keep batches for a response (scanner_keep.go).
type batchScanner struct {
	partition *replica.Partition
	aborted   abortedCache     // the aborted transactions of a range of offsets
	cursor    commitlog.Cursor // remembers the file position of one offset, so that a later scan from there needs no search

	// These fields belong to one scan.
	log           *commitlog.Log
	upTo          int64 // the scan ends below this offset
	readCommitted bool
	openRange     commitlog.Range // the bytes of the consecutive batches that the scanner has opened; see openAt
	current       batch           // a batch in openRange; its size is 0 before the first seek
	window        readWindow      // some bytes of openRange
	kept          keptBatches     // the batches for the response
}

// smallBatch is the size below which one read of several batches costs less than a read of each header.
const smallBatch = 4 << 10

// begin starts a scan of the offsets below upTo.
func (sc *batchScanner) begin(log *commitlog.Log, upTo int64, readCommitted bool) {
	sc.log = log
	sc.upTo = upTo
	sc.readCommitted = readCommitted
}

// seek moves to the first batch that ends at offset or later. wanted is the number of records that the
// caller still needs. ok is false if there is no such batch below upTo.
func (sc *batchScanner) seek(offset, wanted int64) (b batch, ok bool, err error) {
	current := &sc.current
	hasCurrent := current.size > 0
	if hasCurrent && offset <= current.last {
		return *current, true, nil
	}
	isInNextBatch := hasCurrent && offset == current.last+1
	rangeHasNextBatch := current.endPos() < sc.openRange.Len
	if isInNextBatch && rangeHasNextBatch {
		return sc.moveTo(current.endPos(), offset, sc.bytesAhead(wanted))
	}
	sc.closeRange()
	if err := sc.openAt(offset); err != nil {
		return batch{}, false, err
	}
	if sc.openRange.Len == 0 {
		return batch{}, false, nil
	}
	const startOfRange, nothingAhead = 0, 0 // the sizes of the batches are still unknown, so read only one header
	return sc.moveTo(startOfRange, offset, nothingAhead)
}

// bytesAhead returns how many bytes to read along with the next header, to cover the wanted number of records. It assumes that the
// next batches are like the current one.
func (sc *batchScanner) bytesAhead(wanted int64) int {
	if sc.current.size >= smallBatch {
		return 0
	}
	const maxBatchesAhead = 32 << 10 // only prevents an overflow; readWindow limits the bytes
	batches := min(wanted/sc.current.offsets(), maxBatchesAhead)
	return int(batches) * sc.current.size
}

// moveTo makes the batch that begins at byte pos of the open range the current one. offset is the record offset that seek looks for,
// so the batch must end there or later. aheadBytes further bytes are read with its header.
func (sc *batchScanner) moveTo(pos int, offset int64, aheadBytes int) (b batch, ok bool, err error) {
	left := sc.openRange.Len - pos
	head, err := sc.window.read(&sc.openRange, pos, min(record.HeaderSize, left), aheadBytes)
	if err != nil {
		return batch{}, false, err
	}
	b, ok = parseBatch(head, offset) // offset stands in for the first offset, which a compressed message of format 0 or 1 lacks
	if !ok || b.last < offset || b.size > left {
		return batch{}, false, fmt.Errorf("the batch at offset %d is damaged: %w", offset, kerr.CorruptMessage)
	}
	b.pos = pos
	sc.current = b
	return b, true, nil
}

// readSmall returns the bytes of the current batch, which must be small. They are valid until the scanner moves.
func (sc *batchScanner) readSmall() ([]byte, error) {
	const nothingAhead = 0
	return sc.window.read(&sc.openRange, sc.current.pos, sc.current.size, nothingAhead)
}

// setCursor remembers the position of an offset. The offset must be in the current batch, or be the first offset after that batch.
func (sc *batchScanner) setCursor(offset int64) {
	pos := sc.current.pos
	if offset > sc.current.last {
		pos = sc.current.endPos()
	}
	sc.cursor = sc.openRange.Cursor(offset, pos)
}

// closeRange hands the open range over to sc.kept, which keeps the batches that the response needs, or else releases the range.
func (sc *batchScanner) closeRange() {
	sc.kept.finishPart(sc.openRange)
	sc.openRange = commitlog.Range{}
	sc.current = batch{}
	sc.window.forget()
}

// finish ends the scan, and returns the batches that were kept. The caller releases them.
func (sc *batchScanner) finish() []Part {
	sc.closeRange()
	sc.window.release()
	parts := sc.kept.parts
	sc.kept = keptBatches{}
	return parts
}

// windowSize is the most bytes that a readWindow holds.
const windowSize = 32 << 10

var windowBuffers = sync.Pool{New: func() any { return new([windowSize]byte) }}

// readWindow has some bytes of a range in memory, so that one read of the file serves many small batches.
type readWindow struct {
	buffer *[windowSize]byte // from windowBuffers
	data   []byte            // the part of buffer that is filled
	pos    int               // the position of data in the range
}

// read returns n bytes at a position of a range. If they are not in the window, it reads them from the file, together with up to
// ahead further bytes.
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
