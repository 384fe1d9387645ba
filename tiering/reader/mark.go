package reader

import (
	"sort"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// This file finds batches in a run. A run has a sparse index (r.marks) that relates positions to offsets. A search walks over the
// batch headers from the nearest mark. The last mark, r.checkedEnd(), is the end of the batches that may be served.

// mark is a boundary between two batches.
type mark struct {
	position int64
	offset   int64 // the records before the boundary have lower offsets, and the records after it do not
}

// markInterval is about how many bytes lie between two marks of a run.
const markInterval = 8 << 10

// after returns the mark at the end of the batch that begins at m.
//
// Compaction can leave a batch without records. The marks before and after such a batch have the same offset. The batch thus contains
// no offset, and a search for an offset passes over it. That is intended: some clients get stuck at a response that has only empty
// batches.
func (m mark) after(h commitlog.BatchHeader) mark {
	m.position += h.Size
	hasRecords := h.Magic < 2 || h.Size > record.HeaderSize // only format version 2 has empty batches
	if hasRecords {
		m.offset = h.Last + 1
	}
	return m
}

// lastMarkWhere returns the index of the last mark that meets a condition, or 0 if there is none. It is a binary search, so
// the condition must hold up to some mark, and not after it.
func (r *run) lastMarkWhere(condition func(mark) bool) int {
	firstFailing := sort.Search(len(r.marks), func(i int) bool { return !condition(r.marks[i]) })
	return max(firstFailing-1, 0)
}

// header returns the header of a checked batch.
func (r *run) header(at mark) commitlog.BatchHeader {
	h, _, _ := commitlog.ParseBatchHeader(r.headerBytes(at.position, r.downloadedEnd))
	return h
}

// moveConsumerTo finds the first batch that has records and ends at or after offset. It records that the consumer reads there.
func (r *run) moveConsumerTo(offset int64) (at mark, h commitlog.BatchHeader, found bool) {
	at = r.marks[r.lastMarkWhere(func(m mark) bool { return m.offset <= offset })]
	for ; at.position < r.checkedEnd().position; at = at.after(h) {
		h = r.header(at)
		found = at.after(h).offset > offset
		if found {
			break
		}
	}
	r.lastReadOffset = offset
	r.consumerMark = at
	return at, h, found
}

// endOfRead returns where a read from start ends. The read takes whole batches, as long as they fit into limit bytes and
// their offsets are below upTo.
func (r *run) endOfRead(start mark, limit, upTo int64) mark {
	// Jump to the last mark within both limits, and walk from there. start need not be in marks, so that mark may be before it.
	at := r.marks[r.lastMarkWhere(func(m mark) bool { return m.position <= start.position+limit && m.offset < upTo })]
	if at.position < start.position {
		at = start
	}
	for at.position < r.checkedEnd().position {
		h := r.header(at)
		if at.position+h.Size > start.position+limit || h.Last >= upTo {
			break
		}
		at = at.after(h)
	}
	return at
}
