package queue

// This file keeps a record that compaction has removed from holding up its key. Such a record waits for no retry. So the
// next fetch looks it up, and skips it.

// maxChecked limits the records of the key index that one call of FirstOfKeys looks at.
const maxChecked = 1000

// FirstOfKeys returns some offsets at the beginning of r whose records are the first of their keys, and the offset at which
// to go on.
func (k Keys) FirstOfKeys(r Range) (ranges []Range, next int64) {
	next = r.Last + 1
	if k.q.order == nil {
		return nil, next
	}
	records := k.q.order.index.in(r)
	if len(records) > maxChecked {
		records, next = records[:maxChecked], records[maxChecked].offset
	}
	for i := range records {
		if records[i].state == firstOfKey {
			ranges = appendOffset(ranges, records[i].offset)
		}
	}
	return ranges, next
}

// MarkRemoved notes that offsets of FirstOfKeys no longer have a record. A worker keeps a record that it holds.
func (k Keys) MarkRemoved(removed []Range) {
	for _, r := range removed {
		records := k.q.order.index.in(r)
		for i := range records {
			records[i].compacted = true
			k.q.backlog.endWait(records[i].offset)
		}
	}
}

// isCompacted reports whether MarkRemoved has got an offset.
func (k Keys) isCompacted(offset int64) bool {
	if k.q.order == nil {
		return false
	}
	records := k.q.order.index.from(offset)
	return len(records) > 0 && records[0].offset == offset && records[0].compacted
}
