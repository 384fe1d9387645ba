package remote

import "iter"

// This file applies retention to the remote segments of one partition. The leader first moves the log start offset to
// RetainedStart, and then deletes the segments that Obsolete returns.

// Log is what retention needs to know of the leader's log.
type Log struct {
	Lineage
	Start          int64 // the log start offset
	Uploaded       int64 // the last offset up to which the log is in remote storage
	LocalOnlyBytes int64 // the local bytes above Uploaded
}

// Retention has the limits of a whole log. −1 means no limit.
type Retention struct {
	MS, Bytes int64
	NowMS     int64
}

func (r Retention) isTooOld(s *Segment) bool {
	newest := s.MaxTimestamp
	if newest < 0 { // the records have no timestamps
		newest = s.EventTimestamp // when the upload began
	}
	return r.MS >= 0 && newest <= r.NowMS-r.MS
}

// part is the range of offsets that a segment adds to the segments before it. Segments can overlap, so the size of a log is the sum of
// its parts.
type part struct {
	segment *Segment
	last    int64 // the last offset of the range
	bytes   int64 // the segment's size in proportion to the offsets that it adds
}

// RetainedStart returns the start offset that keeps a log within its limits. Only uploaded records expire.
func (t *Table) RetainedStart(log Log, r Retention) int64 {
	t.mu.RLock()
	defer t.mu.RUnlock()
	excess, mayBeTooLarge := t.excessBytes(log, r)
	// Drop the oldest parts. A part goes if it is too old, or if the log still has at least r.Bytes without it.
	start := log.Start
	for p := range t.parts(log) {
		dropForSize := mayBeTooLarge && p.bytes <= excess
		if !dropForSize && !r.isTooOld(p.segment) {
			break
		}
		excess -= p.bytes
		start = p.last + 1
	}
	return start
}

// excessBytes returns the log's size minus r.Bytes. Summing the parts is costly. So mayBeTooLarge is false, and the size is not
// computed, if there is no limit, or if the log is within it even with the full size of every segment. The caller holds mu.
func (t *Table) excessBytes(log Log, r Retention) (excess int64, mayBeTooLarge bool) {
	if r.Bytes < 0 || t.totals.Bytes+log.LocalOnlyBytes <= r.Bytes {
		return 0, false
	}
	size := log.LocalOnlyBytes
	for p := range t.parts(log) {
		size += p.bytes
	}
	return size - r.Bytes, true
}

// parts yields the log's uploaded offsets in order, as parts that do not overlap. The caller holds mu.
func (t *Table) parts(log Log) iter.Seq[part] {
	return func(yield func(part) bool) {
		next := log.Start // the offsets from next to log.Uploaded are in no part yet
		for _, s := range t.ordered {
			first := max(next, s.Start)
			last := t.lastOffsetInLog(log.Lineage, s, next, log.Uploaded) // below s.End if s has discarded records, or reaches past log.Uploaded
			if s.State != CopyFinished || last < first {
				continue
			}
			share := float64(last-first+1) / float64(s.End-s.Start+1)
			if !yield(part{segment: s, last: last, bytes: max(int64(share*float64(s.Size)), 1)}) {
				return
			}
			next = last + 1
		}
	}
}
