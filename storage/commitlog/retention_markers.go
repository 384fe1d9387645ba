package commitlog

import (
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// A consumer that has read all records often stays before the transaction markers that follow them. When retention deletes these
// markers, the consumer's offset is below the log start offset, but it has lost nothing. To tell that from a loss, a log looks at
// the last batches before it deletes them.

// maxTrailingMarkers limits the headers that a search for the last record reads.
const maxTrailingMarkers = 64

// recordsBelow says that the last record below an offset ends at end.
type recordsBelow struct{ offset, end int64 }

// RecordsEnd returns the offset after the last record below an offset. Transaction markers and gaps are no records. The offset must
// be between the start offset and the high watermark. Where the batches cannot be read, and the log has not noted them, the result is
// that of replicastatus.AssumedRecordsEnd. RecordsEnd reads no file for the start offset.
func (r *Retention) RecordsEnd(offset int64) int64 {
	for range maxTrailingMarkers {
		if noted := r.noted.Load(); noted != nil && noted.offset == offset {
			return noted.end
		}
		if offset <= r.offsets.start.Load() {
			break
		}
		header, err := r.appender.reader.batchHeaderOf(offset-1, r.offsets.end.Load())
		if err != nil || header == nil {
			break
		}
		if !header.IsControl() && !header.IsBlank() {
			return offset
		}
		offset = header.BaseOffset()
	}
	return replicastatus.AssumedRecordsEnd(offset)
}

// NoteRecordsEnd remembers the result of RecordsEnd for an offset that is about to become the start offset. The caller holds no lock
// of the log, so appends do not wait for the disk.
func (r *Retention) NoteRecordsEnd(start int64) {
	if start > r.offsets.start.Load() {
		r.noted.Store(&recordsBelow{offset: start, end: r.RecordsEnd(start)})
	}
}

// noteExpiry calls NoteRecordsEnd for the start offset that deleteExpired is going to set. proven is the result of proveAges.
func (r *Retention) noteExpiry(proven map[*segment]bool) {
	limits := r.limits()
	if limits.tiered { // the start offset stays
		return
	}
	list := r.segments.list()
	n, _ := r.expired(limits, func(s *segment) (bool, error) { return proven[s], nil })
	switch {
	case n >= len(list):
		r.NoteRecordsEnd(r.offsets.highWatermark.Load())
	case n > 0:
		r.NoteRecordsEnd(list[n].base)
	}
}
