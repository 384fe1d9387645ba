package remote

import (
	"bytes"
	"cmp"
	"slices"
	"sort"
	"sync"
)

// Table has the remote segments of one partition. Replicas roll at different offsets, so segments can overlap after a
// change of the leader. A Table is safe for concurrent use.
//
// A segment goes through the states CopyStarted, CopyFinished, DeleteStarted and DeleteFinished, in this order.
type Table struct {
	partition Partition

	mu sync.RWMutex
	// byID has the offsets of each segment, by which a binary search finds the segment in t.ordered. The map has no pointers to
	// segments, because the garbage collector would follow them in random order, which is slow in a large table.
	byID    map[SegmentID]offsetRange
	ordered []*Segment // sorted by compareSegments
	// widest is the largest End − Start so far. It limits the search for the segments that have an offset.
	widest  int64
	highest int64           // the highest End of a finished segment so far, or −1
	deleted map[int32]int64 // for each epoch, the highest offset of a finished segment that was deleted
	totals  Totals
}

type offsetRange struct{ start, end int64 }

// Totals counts the finished segments.
type Totals struct{ Segments, Bytes int64 }

// NewTable returns an empty table.
func NewTable(p Partition) *Table { return &Table{partition: p, highest: -1} }

// Partition returns the table's partition.
func (t *Table) Partition() *Partition { return &t.partition }

// Apply applies the partition's next record from __remote_log_metadata. As Kafka does, it ignores an update of an unknown segment,
// an update to an earlier state, and DeleteFinished without DeleteStarted. It thus does no harm if a record is written twice.
func (t *Table) Apply(r Record) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch s := t.segment(r.ID); {
	case s == nil && r.State == CopyStarted:
		t.add(r.Segment)
	case s == nil: // an update of an unknown segment
	case r.State <= s.State: // a repeated record, or an update to an earlier state
	case r.State == DeleteFinished:
		if s.State == DeleteStarted {
			t.remove(s)
		}
	default:
		t.update(s, r.State, r.Custom)
	}
}

func (t *Table) add(s Segment) {
	if t.byID == nil {
		t.byID = map[SegmentID]offsetRange{}
	}
	s.Partition = &t.partition
	t.byID[s.ID] = offsetRange{s.Start, s.End}
	t.ordered = slices.Insert(t.ordered, t.position(&s), &s)
	t.widest = max(t.widest, s.End-s.Start)
}

func (t *Table) update(old *Segment, state State, custom []byte) {
	s := *old // segments are immutable, so a changed copy replaces the old one
	s.State = state
	if custom != nil {
		s.Custom = custom
	}
	t.ordered[t.position(old)] = &s
	switch {
	case state == CopyFinished:
		t.totals.Segments++
		t.totals.Bytes += int64(s.Size)
		t.highest = max(t.highest, s.End)
	case old.State == CopyFinished: // the deletion of a finished segment begins
		t.totals.Segments--
		t.totals.Bytes -= int64(s.Size)
		t.noteDeleted(&s)
	}
}

// noteDeleted raises t.deleted for each leader epoch in which s has records.
func (t *Table) noteDeleted(s *Segment) {
	if t.deleted == nil {
		t.deleted = map[int32]int64{}
	}
	for i, e := range s.Epochs {
		firstInEpoch := max(s.Start, e.Start)
		lastInEpoch := s.lineage().lastOffsetOfEntry(i)
		if firstInEpoch <= lastInEpoch { // the segment has records of this epoch
			t.deleted[e.Epoch] = max(t.deleted[e.Epoch], lastInEpoch)
		}
	}
}

// remove removes a segment. It shifts the shorter side of the list, because most segments leave at one of its ends.
func (t *Table) remove(s *Segment) {
	delete(t.byID, s.ID)
	switch i := t.position(s); {
	case len(t.ordered) == 1:
		t.byID = nil
		t.ordered = nil
	case i < len(t.ordered)/2:
		copy(t.ordered[1:], t.ordered[:i])
		t.ordered[0] = nil
		t.ordered = t.ordered[1:]
	default:
		t.ordered = slices.Delete(t.ordered, i, i+1)
	}
}

// position returns the index that s has in the list, or that it would get. It looks at the end first, because most records are
// about the newest segment.
func (t *Table) position(s *Segment) int {
	switch n := len(t.ordered); {
	case n == 0 || t.ordered[n-1].Start < s.Start:
		return n
	case t.ordered[n-1] == s:
		return n - 1
	}
	return sort.Search(len(t.ordered), func(i int) bool { return compareSegments(t.ordered[i], s) >= 0 })
}

func compareSegments(a, b *Segment) int {
	if a.Start != b.Start {
		return cmp.Compare(a.Start, b.Start)
	}
	return cmp.Or(cmp.Compare(a.End, b.End), bytes.Compare(a.ID[:], b.ID[:]))
}

// Segment returns the segment with an id, or nil.
func (t *Table) Segment(id SegmentID) *Segment {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.segment(id)
}

func (t *Table) segment(id SegmentID) *Segment {
	if n := len(t.ordered); n > 0 && t.ordered[n-1].ID == id {
		return t.ordered[n-1]
	}
	offsets, ok := t.byID[id]
	if !ok {
		return nil
	}
	return t.ordered[t.position(&Segment{ID: id, Start: offsets.start, End: offsets.end})]
}

// Segments returns the segments of all states, in the order of their offsets.
func (t *Table) Segments() []*Segment {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.Clone(t.ordered)
}

// Totals counts the finished segments, including those that overlap or that an unclean election has discarded.
func (t *Table) Totals() Totals {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.totals
}
