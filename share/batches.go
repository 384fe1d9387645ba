package share

import (
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// batch is what the header of a batch says.
type batch struct {
	first, last   int64
	pos, size     int // in the walker's range
	producerID    int64
	maxTimestamp  int64
	crc           uint32
	old           bool // a message of format 0 or 1
	compressed    bool
	oneTimestamp  bool // each offset has a record with maxTimestamp
	transactional bool
	empty         bool // a control batch, or one that compaction has emptied
}

// batchWalker reads the headers of batches in order, and collects the file ranges of those to keep.
type batchWalker struct {
	partition     *replica.Partition
	readCommitted bool
	aborted       abortedCache
	log           *commitlog.Log
	upTo          int64
	cursor        commitlog.Cursor

	open     commitlog.Range // see openAt
	current  batch           // in open; its size is 0 before the first
	from, to int             // the bytes of open to keep

	kept      []Part
	keptBytes int64

	buffer *[headerBlock]byte // from headerBuffers
	block  []byte             // the bytes of open from at on
	at     int
}

const (
	// smallBatch is the size below which one read of several batches costs less than a read of each header.
	smallBatch  = 4 << 10
	headerBlock = 32 << 10
)

var headerBuffers = sync.Pool{New: func() any { return new([headerBlock]byte) }}

// begin starts a walk below an offset. Call finish before the next one.
func (w *batchWalker) begin(log *commitlog.Log, upTo int64, readCommitted bool) {
	w.log = log
	w.readCommitted = readCommitted
	w.upTo = upTo
	w.keptBytes = 0
}

// seek moves to the first batch that ends at offset or later. wanted is the number of records that the
// caller still needs. ok is false if there is no such batch below upTo.
func (w *batchWalker) seek(offset, wanted int64) (b batch, ok bool, err error) {
	previous := w.current
	if previous.size > 0 && offset <= previous.last {
		return previous, true, nil
	}
	pos, ahead := previous.pos+previous.size, 0
	if previous.size == 0 || offset > previous.last+1 || pos >= w.open.Len {
		w.closeRange()
		if err = w.openAt(offset); err != nil || w.open.Len == 0 {
			return batch{}, false, err
		}
		pos = 0
	} else if previous.size < smallBatch {
		ahead = int(min(wanted/(previous.last-previous.first+1), headerBlock)) * previous.size
	}
	head, err := w.read(pos, min(record.HeaderSize, w.open.Len-pos), ahead)
	if err != nil {
		return batch{}, false, err
	}
	if b, ok = parseBatch(head, offset); !ok || b.last < offset || b.size > w.open.Len-pos {
		return batch{}, false, fmt.Errorf("the batch at offset %d is damaged: %w", offset, kerr.CorruptMessage)
	}
	b.pos = pos
	w.current = b
	return b, true, nil
}

// read returns n bytes at a position of the open range. If it must read the file, it reads some bytes
// ahead.
func (w *batchWalker) read(pos, n, ahead int) ([]byte, error) {
	if pos < w.at || pos+n > w.at+len(w.block) {
		if w.buffer == nil {
			w.buffer = headerBuffers.Get().(*[headerBlock]byte)
		}
		w.at, w.block = pos, w.buffer[:min(n+ahead, headerBlock, w.open.Len-pos)]
		if _, err := w.open.ReadAt(w.block, int64(pos)); err != nil {
			w.block = nil
			return nil, fmt.Errorf("read a batch header: %w: %w", err, kerr.KafkaStorageError)
		}
	}
	return w.block[pos-w.at:][:n], nil
}

// minMessage is the size of the smallest message of format 0.
const minMessage = 26

// parseBatch reads the header of the first batch that ends at offset or later.
func parseBatch(head record.Batch, offset int64) (b batch, ok bool) {
	if len(head) < minMessage {
		return b, false
	}
	b = batch{first: head.BaseOffset(), last: head.BaseOffset(), size: head.Size()}
	if head.Magic() < 2 {
		m := record.Message(head)
		b.old, b.compressed = true, m.Codec() != record.None
		b.maxTimestamp = m.Timestamp()
		if b.compressed {
			b.first = offset // a compressed message has only its last offset; clients report gaps
		}
		return b, b.size >= minMessage
	}
	if len(head) < record.HeaderSize {
		return b, false
	}
	b.last, b.producerID = head.LastOffset(), head.ProducerID()
	b.transactional, b.empty = head.IsTransactional(), head.IsControl() || head.Count() == 0
	b.maxTimestamp, b.crc = head.MaxTimestamp(), head.CRC()
	b.compressed = head.Codec() != record.None
	b.oneTimestamp = int64(head.Count()) == b.last-b.first+1 && (head.Count() == 1 || head.TimestampType() == record.LogAppendTime)
	return b, b.size >= record.HeaderSize && b.last >= b.first
}

// sizeWithCurrent returns the bytes and the file ranges that there are after keepCurrent.
func (w *batchWalker) sizeWithCurrent() (bytes int64, files int) {
	from := w.from
	if w.to == 0 {
		from = w.current.pos
	}
	return w.keptBytes + int64(w.current.pos+w.current.size-from), len(w.kept) + 1
}

// keepCurrent keeps the current batch. Skipped batches between two that are kept stay in the range:
// clients show only the records that they have acquired.
func (w *batchWalker) keepCurrent() {
	if w.to == 0 {
		w.from = w.current.pos
	}
	w.to = w.current.pos + w.current.size
}

// split ends the file range of the batches that were kept before the current one. It fails if the log has just
// replaced or deleted the segment.
func (w *batchWalker) split() (ok bool) {
	if w.to == 0 {
		return true
	}
	r, ok := w.holdAgain()
	if !ok {
		return false
	}
	r.Pos, r.Len = w.open.Pos+int64(w.from), w.to-w.from
	w.kept, w.keptBytes = append(w.kept, Part{Range: r}), w.keptBytes+int64(r.Len)
	w.from, w.to = 0, 0
	return true
}

// holdAgain holds the file of the open range once more.
func (w *batchWalker) holdAgain() (r commitlog.Range, ok bool) {
	if w.open.IsRemote() {
		return w.open.CloneRemote(), true
	}
	r, err := w.log.Reader.ReadAll(w.open.Cursor(w.current.last, w.current.pos), w.current.last, w.upTo)
	if ok = err == nil && r.File == w.open.File; !ok {
		r.Release()
	}
	return r, ok
}

// keepData keeps a batch that is in a buffer of trimBuffers, and takes that over. Call split first.
func (w *batchWalker) keepData(data *[]byte) {
	w.keptBytes += int64(len(*data))
	if n := len(w.kept); n > 0 && w.kept[n-1].Data != nil {
		w.kept[n-1].Data = append(w.kept[n-1].Data, *data...)
		trimBuffers.Put(data)
	} else {
		w.kept = append(w.kept, Part{Data: *data})
	}
}

// setCursor remembers where an offset is. It is in the current batch, or the first after it.
func (w *batchWalker) setCursor(offset int64) {
	pos := w.current.pos
	if offset > w.current.last {
		pos += w.current.size
	}
	w.cursor = w.open.Cursor(offset, pos)
}

func (w *batchWalker) closeRange() {
	if w.to > 0 {
		w.open.Pos, w.open.Len = w.open.Pos+int64(w.from), w.to-w.from
		w.kept, w.keptBytes = append(w.kept, Part{Range: w.open}), w.keptBytes+int64(w.open.Len)
	} else {
		w.open.Release()
	}
	w.open = commitlog.Range{}
	w.current = batch{}
	w.from, w.to = 0, 0
	w.block = nil
}

// finish returns the ranges of the batches to keep. The caller releases them.
func (w *batchWalker) finish() []Part {
	w.closeRange()
	if w.buffer != nil {
		headerBuffers.Put(w.buffer)
		w.buffer = nil
	}
	kept := w.kept
	w.kept = nil
	return kept
}
