package commitlog

import (
	"errors"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// Sealed is a segment that is no longer written to. Retention, truncation or compaction may
// remove it at any time. Then its methods return errors.
type Sealed struct {
	BaseOffset int64 // no offset in it is lower
	NextOffset int64 // the base offset of the next segment
	Size       int64 // in bytes, without indexes

	reader  *Reader
	segment *segment
}

// Sealed returns all segments except the active one, in ascending order.
func (l *Log) Sealed() []Sealed {
	list := l.segments.list()
	sealed := make([]Sealed, len(list)-1)
	for i := range sealed {
		sealed[i] = l.Reader.sealedAt(list, i)
	}
	return sealed
}

func (rd *Reader) sealedAt(list []*segment, i int) Sealed {
	s := list[i]
	return Sealed{BaseOffset: s.base, NextOffset: list[i+1].base, Size: s.size.Load(), reader: rd, segment: s}
}

// IndexBytes returns the sizes of the offset index and the time index.
func (s Sealed) IndexBytes() (offsets, times int64, err error) {
	offsetEntries, err := s.segment.indexes().offsets.len()
	offsets = int64(offsetEntries * offsetEntrySize)
	if err != nil {
		return offsets, 0, s.failed(err)
	}
	timeEntries, err := s.segment.indexes().times.len()
	return offsets, int64(timeEntries * timeEntrySize), s.failed(err)
}

// NewestTimestamp returns the greatest timestamp in the segment, in ms. If no record has one,
// it returns the file's modification time.
func (s Sealed) NewestTimestamp() (int64, error) {
	newest, err := s.segment.maxTimestampSoFar()
	if err == nil && newest.timestamp < 0 {
		newest.timestamp, err = s.segment.modified()
	}
	return newest.timestamp, s.failed(err)
}

// FirstTimestamp returns the greatest timestamp of the first batch, in ms. It is negative if
// the segment is empty or its records have no timestamps.
func (s Sealed) FirstTimestamp() (int64, error) {
	h, found, err := s.segment.headerAtPosition(0, s.Size)
	if !found { // a read of the batches reports damage
		return record.NoTimestamp, s.failed(unlessBadBatch(err))
	}
	return h.maxTimestamp, nil
}

// Modified returns when the segment's file was last written. A segment that compaction wrote
// has the time of the last segment that it replaced.
func (s Sealed) Modified() (time.Time, error) {
	info, err := s.reader.dir.fs.Stat(s.segment.file.path())
	if err != nil {
		return time.Time{}, s.failed(err)
	}
	return info.ModTime(), nil
}

// failed wraps an error of reading as kerr.KafkaStorageError. If err is nil or kerr.CorruptMessage, it returns err itself.
func (s Sealed) failed(err error) error {
	if err == nil || errors.Is(err, kerr.CorruptMessage) {
		return err
	}
	return s.reader.status.storageError("reading a segment", err)
}

// BatchReader reads and checks the batches of a sealed segment in order. It can go on after the segment
// was removed. Only one goroutine may use it.
type BatchReader struct {
	sealed  Sealed
	from    int64
	batches *verifier
	hasTxns bool // it has met a batch of a transaction
}

// Open returns a reader that begins at the first batch that ends at or above offset. chunk is the
// number of bytes that it reads at once, unless a batch is larger. The caller must close the reader.
func (s Sealed) Open(offset int64, chunk int) (*BatchReader, error) {
	view, err := s.reader.openView(s.segment)
	if err != nil {
		return nil, s.failed(err)
	}
	batches, err := view.verifyAt(offset)
	if err != nil {
		view.close()
		return nil, s.failed(err)
	}
	batches.in.chunk = int64(chunk)
	return &BatchReader{sealed: s, from: offset, batches: batches}, nil
}

// Next returns the next batch, in any format (see record.NextEntry), and its last offset, or
// io.EOF at the end of the segment. The bytes are valid until the next call. The error wraps
// ErrDamaged if the batch is damaged, otherwise kerr.KafkaStorageError.
func (r *BatchReader) Next() (b record.Batch, lastOffset int64, err error) {
	p, err := r.batches.nextIntact(r.from)
	switch {
	case errors.Is(err, io.EOF):
		return nil, 0, io.EOF
	case err != nil:
		return nil, 0, r.sealed.failed(err)
	}
	// The caller relies on the aborted transactions that it has asked for. An index that listed none was not checked then, so ask again
	// now.
	if s := r.sealed; !r.hasTxns && p.isTransactional() {
		r.hasTxns = true
		s.segment.noteTransactional(p)
		if _, err := s.reader.AbortedTransactions(p.base, s.NextOffset); err != nil {
			return nil, 0, err
		}
	}
	return p.batch, p.last, nil
}

// Close releases the file.
func (r *BatchReader) Close() {
	r.batches.release()
	r.batches.close()
}
