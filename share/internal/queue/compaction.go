package queue

// This file handles records that compaction has removed from an ordered queue. Such a record blocks the later records of its
// key until a fetch finds it missing and skips it. If the record waits for a retry, no fetch looks at it until that back-off
// ends. The queue therefore ends the back-off early: the caller gets the first offset of each key from BlockingOffsets, looks
// them up in the log, and passes the missing ones to MarkRemoved.

// maxChecked limits how many records of the key index one call of BlockingOffsets examines.
const maxChecked = 1000

// BlockingOffsets returns the offsets in r whose records are the first unfinished ones of their keys. It may examine only
// the beginning of r. next is the offset at which the next call goes on.
func (k Keys) BlockingOffsets(r Range) (ranges []Range, next int64) {
	next = r.Last + 1
	if k.q.order == nil {
		return nil, next
	}
	records := k.q.order.index.recordsIn(r)
	if len(records) > maxChecked {
		next = records[maxChecked].offset
		records = records[:maxChecked]
	}
	for i := range records {
		if records[i].state == firstOfKey {
			ranges = appendOffset(ranges, records[i].offset)
		}
	}
	return ranges, next
}

// MarkRemoved takes offsets from BlockingOffsets that no longer have a record, and ends their back-offs. It does not take a
// record from a member that holds it. If that member releases the record, it gets no back-off (see isRemovedFromLog).
func (k Keys) MarkRemoved(removed []Range) {
	for _, r := range removed {
		records := k.q.order.index.recordsIn(r)
		for i := range records {
			records[i].removedFromLog = true
			k.q.backlog.endWait(records[i].offset)
		}
	}
}

// isRemovedFromLog reports whether an offset was passed to MarkRemoved.
func (k Keys) isRemovedFromLog(offset int64) bool {
	if k.q.order == nil {
		return false
	}
	records := k.q.order.index.from(offset)
	return len(records) > 0 && records[0].offset == offset && records[0].removedFromLog
}
