package remote

import (
	"iter"
	"slices"
	"sort"
)

// This file finds the finished segment that has a record. The offset alone is not enough. After an unclean election, the table can have
// segments of another history, whose records are no longer in the log. Their Lineage tells them apart.

// Lookup returns a finished segment that has the offset in this epoch, or nil.
func (t *Table) Lookup(epoch int32, offset int64) *Segment {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.lookup(epoch, offset)
}

func (t *Table) lookup(epoch int32, offset int64) *Segment {
	if epoch < 0 || offset > t.highest {
		return nil
	}
	for s := range t.segmentsWith(offset) {
		if epochInSegment, _ := s.lineage().EpochAt(offset); epochInSegment == epoch {
			return s
		}
	}
	return nil
}

// segmentsWith yields the finished segments that contain offset, whatever its leader epoch in them. The caller holds mu.
func (t *Table) segmentsWith(offset int64) iter.Seq[*Segment] {
	return func(yield func(*Segment) bool) {
		above := sort.Search(len(t.ordered), func(i int) bool { return t.ordered[i].Start > offset })
		for _, s := range slices.Backward(t.ordered[:above]) {
			if offset-s.Start > t.widest {
				return // no segment that starts this early can reach the offset
			}
			epoch, _ := s.lineage().EpochAt(offset)
			lacksOffset := epoch < 0
			if lacksOffset || s.State != CopyFinished {
				continue
			}
			if !yield(s) {
				return
			}
		}
	}
}

// Find returns a finished segment that has a log's record at this offset, or nil. l is the log's lineage. Find also returns the
// last offset of the segment that belongs to the log. After an unclean election, the segment's higher offsets can be of another
// history.
func (t *Table) Find(l Lineage, offset int64) (s *Segment, last int64) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.find(l, offset)
}

func (t *Table) find(l Lineage, offset int64) (s *Segment, last int64) {
	epoch, _ := l.EpochAt(offset)
	s = t.lookup(epoch, offset)
	if s != nil {
		return s, t.lastInLog(l, s)
	}
	if epoch < 0 || offset > t.highest { // the lineage does not cover the offset, or no segment reaches it
		return nil, -1
	}
	// No segment has the offset in the epoch that the log assumes. But the log's lineage may place the start of an epoch too
	// late: a replica takes the start from the first batch that it receives in that epoch, and compaction may have removed the
	// epoch's earlier batches. So a segment that has the offset in another epoch can still belong to the log.
	return t.findAcrossHole(l, offset)
}

// lastInLog returns the last offset of s that belongs to the log. Usually that is LastShared. But if find also chooses s for the offset
// after it, more of s belongs to the log. This happens if the log's list of epochs is damaged, and has a wrong change of epoch, perhaps
// inside a batch.
func (t *Table) lastInLog(l Lineage, s *Segment) int64 {
	shared := l.LastShared(s)
	if shared < s.End {
		if next, last := t.find(l, shared+1); next == s {
			return last
		}
	}
	return shared
}
