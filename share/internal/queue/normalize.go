package queue

import (
	"cmp"
	"slices"
	"time"
)

// This file tidies q.spans. The list must stay short, because each change makes a pass over it. So records that wait for a retry
// move to q.backlog, once the share coordinator has stored their state. New spans are collected in q.added, in any order, until
// normalize sorts them in.

// normalize must follow every change of the spans. It drops the spans that are done, moves waiting spans to the
// backlog, and merges equal neighbours. It also updates the start offset and the summary.
func (q *Queue) normalize(rules *Rules) {
	if q.order != nil {
		q.unblockNextOfKeys(rules) // adds spans for the records whose turn has come
	}
	if len(q.added) > 0 {
		q.mergeAdded()
	}
	q.spanSummary = spanSummary{deadline: Never}
	// The new start offset is the lowest offset that the queue still tracks, in a span or elsewhere.
	newStart := q.firstOutsideSpans()
	kept := q.spans[:0]
	for i := range q.spans {
		s := &q.spans[i]
		isAtFront := s.first < newStart // all records before the span are done
		if q.mayDrop(s, isAtFront) {
			continue
		}
		newStart = min(newStart, s.first)
		if s.phase == waiting && s.isStored() {
			q.moveToBacklog(s, rules)
			continue
		}
		q.spanSummary.include(s)
		n := len(kept)
		if n > 0 && kept[n-1].last+1 == s.first && kept[n-1].spanState == s.spanState {
			kept[n-1].last = s.last
		} else {
			kept = append(kept, *s)
		}
	}
	if cap(kept) > 64 && len(kept) < cap(kept)/4 { // free the memory after a peak, also that of the buffers for new spans
		kept = append(make([]span, 0, 2*len(kept)), kept...)
		q.added = nil
		q.unblocked = nil
	}
	q.spans = kept
	q.start = newStart
}

// mayDrop reports whether the queue can forget a span. A span that is done is dropped once it is stored. At the front of the queue,
// it can be dropped earlier: the start offset then passes it, and the next write stores that offset.
func (q *Queue) mayDrop(s *span, isAtFront bool) bool {
	if !s.phase.final() {
		return false
	}
	if q.order != nil { // the next records of the span's keys must wait until the span is stored
		return s.isStored()
	}
	return s.isStored() || isAtFront
}

// firstOutsideSpans returns the lowest offset that is in the backlog, or whose key must be read again after a load. Without any, it
// returns End. Records that wait for an earlier one with their key do not matter here, because that earlier one has a lower offset.
func (q *Queue) firstOutsideSpans() int64 {
	first := min(q.end, q.backlog.first())
	if q.order != nil && len(q.order.awaitingKeys) > 0 {
		first = min(first, q.order.awaitingKeys[0].First)
	}
	return first
}

// mergeAdded moves q.added into q.spans. It merges the two sorted lists from the back, so that it needs no third one.
func (q *Queue) mergeAdded() {
	slices.SortFunc(q.added, func(a, b span) int { return cmp.Compare(a.first, b.first) })
	old := len(q.spans) - 1
	added := len(q.added) - 1
	q.spans = append(q.spans, q.added...) // only makes room; the loop fills it
	for to := len(q.spans) - 1; added >= 0; to-- {
		if old >= 0 && q.spans[old].first > q.added[added].first {
			q.spans[to] = q.spans[old]
			old--
		} else {
			q.spans[to] = q.added[added]
			added--
		}
	}
	q.added = emptied(q.added)
}

// emptied returns an empty slice. It keeps the array of s unless that is large.
func emptied[T any](s []T) []T {
	if cap(s) > 1024 {
		return nil
	}
	return s[:0]
}

// spanSummary has the facts that normalize derives from the spans.
type spanSummary struct {
	countByPhase         [phases]int64 // the number of records in each phase
	deadline             time.Duration // the earliest end of a lock or a back-off
	hasDirtySpan         bool          // a span has a change that waits for the next write
	highestDeliveryCount int16         // among the available records
}

func (sum *spanSummary) include(s *span) {
	sum.countByPhase[s.phase] += s.len()
	sum.hasDirtySpan = sum.hasDirtySpan || s.dirty
	if s.phase == available {
		sum.highestDeliveryCount = max(sum.highestDeliveryCount, s.deliveryCount)
	}
	isLocked := s.phase == acquired && s.ackStage == noAck // a lock does not expire while its acknowledgement is being stored
	if isLocked || s.phase == waiting {
		sum.deadline = min(sum.deadline, s.due)
	}
}
