package queue

import (
	"cmp"
	"slices"
	"time"
)

// This file lets records expire that no fetch asks for. Only the log knows their age.

// maxOldest limits the records that Oldest returns.
const maxOldest = 1000

// Oldest returns the first records below upTo that are available, new, or in the backlog.
// Call ExpireRecords next; no fetch may acquire in between.
func (q *Queue) Oldest(upTo int64, rules *Rules) Acquirable {
	left := min(maxOldest, int64(rules.MaxRecordLocks)-q.locks()) // unwritten letters count as locks
	var all []Range
	for e := range q.backlog.from(0) {
		if int64(len(all)) >= left {
			break
		}
		all = append(all, Range{e.first, e.last()})
	}
	for i := range q.spans {
		if s := &q.spans[i]; s.phase == available {
			all = append(all, Range{s.first, s.last})
		}
	}
	if q.order == nil && q.freeLocks(rules) > 0 {
		all = append(all, Range{q.end, upTo - 1})
	}
	if from, ok := q.Keys().NextKeys(upTo, rules); ok && len(all) == 0 && q.order.index.behind < readAhead {
		return Acquirable{NeedsKeys: true, KeysFrom: from}
	}
	slices.SortFunc(all, func(a, b Range) int { return cmp.Compare(a.First, b.First) })
	a := Acquirable{Ranges: all[:0], MaxRecords: left, Exact: true}
	for _, r := range all {
		if left <= 0 || r.First >= upTo {
			break
		}
		r.Last = min(r.Last, upTo-1, r.First+left-1)
		left -= r.Len()
		a.Ranges = append(a.Ranges, r)
	}
	return a
}

// ExpireRecords finishes the first records of Oldest. Each range must have Expired or Skip set.
func (q *Queue) ExpireRecords(ranges []LogRange, rules *Rules, now time.Duration) {
	for _, r := range ranges {
		if q.backlog.first() >= r.First { // else an earlier record has begun to wait meanwhile
			q.backlog.dropBelow(r.Last+1, q.addAvailable)
		}
	}
	q.mergeAdded()
	q.Acquire(0, ranges, rules, now)
}
