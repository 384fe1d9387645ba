package remote

// A replica learns of a leader epoch from its first batch. If it was copied after compaction, it sees some epochs begin
// later than the other replicas do, and some not at all. So replicas can disagree about the epoch of an offset whose record
// was removed. This file finds the copy of such an offset by a later offset on which they agree.

// findAcrossGap is find for an offset that no copy has in the log's epoch. The caller holds mu.
func (t *Table) findAcrossGap(l Lineage, offset int64) (s *Segment, last int64) {
	for s := range t.copiesOf(offset) {
		if last := l.LastShared(s); last >= offset {
			return s, last
		}
	}
	for s := range t.copiesOf(offset) {
		if t.leadsInto(l, s) {
			return s, s.End
		}
	}
	return nil, -1
}

// leadsInto reports whether the segments that continue s reach a record of the log.
//
// After an unclean election, a segment can also follow a foreign one by chance. But leaders copy in order. So the log
// then has a copy of its own for the foreign offsets, and find takes that one.
func (t *Table) leadsInto(l Lineage, s *Segment) bool {
	for s = t.successor(s); s != nil; s = t.successor(s) {
		if l.LastShared(s) >= 0 {
			return true
		}
	}
	return false
}

// successor returns the finished copy with which a segment's broker has continued it, or nil.
func (t *Table) successor(s *Segment) *Segment {
	for next := range t.copiesOf(s.End + 1) {
		if next.Start == s.End+1 && next.Broker == s.Broker && next.Epochs[0].Epoch >= s.Epochs[len(s.Epochs)-1].Epoch {
			return next
		}
	}
	return nil
}

// lastOwn is Lineage.LastShared, and also counts the end of a segment in a gap. It looks only at the offsets from first to
// last. The caller holds mu.
func (t *Table) lastOwn(l Lineage, s *Segment, first, last int64) int64 {
	shared := l.LastShared(s)
	if next := max(shared+1, first, s.Start); next <= min(s.End, last) {
		if found, end := t.find(l, next); found == s {
			shared = end
		}
	}
	return min(shared, last)
}
