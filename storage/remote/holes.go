package remote

// Table.find looks up the remote segment that has an offset in the same leader epoch as the local log. This file handles the
// offsets for which that fails because of compaction.
//
// A replica learns of an epoch from the epoch's first batch. Suppose that epoch 7 began at offset 100, and compaction has removed the
// offsets 100 to 119, leaving a hole. A replica that was filled afterwards believes that epoch 7 began at 120. It looks for
// offset 110 in an earlier epoch, but the remote segment has that offset in epoch 7:
//
//	offsets               90-99  100-119  120-129
//	epoch in the segment  6      7        7
//	epoch in the log      6      6        7
//
// The segment still belongs to the log, because both have offset 120 in epoch 7. Two logs that have one offset in the same epoch
// also share the history before that offset. If the segment ends before 120, it is enough that the log agrees with a segment that
// continues it.

// findAcrossHole is called when no segment has the offset in the epoch that the log assumes. It returns a segment that has the offset
// in another epoch and still belongs to the log. It also returns the segment's last offset that belongs to the log. If there is no
// such segment, it returns nil and −1. The caller holds mu.
func (t *Table) findAcrossHole(l Lineage, offset int64) (*Segment, int64) {
	// First look for a segment that agrees with the log on a later offset.
	for s := range t.segmentsWith(offset) {
		if last := l.LastShared(s); last >= offset {
			return s, last
		}
	}
	// Then look for a segment that ends inside the hole, and whose continuation agrees with the log.
	for s := range t.segmentsWith(offset) {
		if t.leadsInto(l, s) {
			return s, s.End
		}
	}
	return nil, -1
}

// leadsInto reports whether one of the segments that continue s shares a record with the log.
//
// Could s have records that an unclean election has discarded, say 0 to 99, while a segment of the log begins at 100 by chance? No:
// leaders upload in the order of offsets, so the table would also have the log's own segment for 0 to 99. Table.find would have
// returned that one, without looking across a hole.
func (t *Table) leadsInto(l Lineage, s *Segment) bool {
	for s = t.successor(s); s != nil; s = t.successor(s) {
		if l.LastShared(s) >= 0 {
			return true
		}
	}
	return false
}

// successor returns the segment that continues s, or nil. Such a segment was uploaded by the same broker, begins directly after s,
// and does not go back to an earlier epoch.
func (t *Table) successor(s *Segment) *Segment {
	for next := range t.segmentsWith(s.End + 1) {
		if next.Start == s.End+1 && next.Broker == s.Broker && next.Epochs[0].Epoch >= s.Epochs[len(s.Epochs)-1].Epoch {
			return next
		}
	}
	return nil
}

// lastOffsetInLog returns the last offset of s that belongs to the log, but at most wantedLast. Retention uses it to measure how much
// s adds to the log's offsets from wantedFirst to wantedLast. The caller holds mu.
//
// Comparing epochs can give too low a result. Suppose that s has the offsets 90 to 110, all of them wanted, and that the hole begins at
// 100. LastShared then returns 99. So the method asks find about the rest of s, from 100 on. find looks across the hole, and returns s
// and 110.
func (t *Table) lastOffsetInLog(l Lineage, s *Segment, wantedFirst, wantedLast int64) int64 {
	last := l.LastShared(s)
	firstOfRest := max(last+1, wantedFirst, s.Start)
	restIsWanted := firstOfRest <= min(s.End, wantedLast)
	if restIsWanted {
		if chosen, lastAcrossHole := t.find(l, firstOfRest); chosen == s {
			last = lastAcrossHole
		}
	}
	return min(last, wantedLast)
}
