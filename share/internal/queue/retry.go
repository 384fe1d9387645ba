package queue

import (
	"math"
	"time"
)

// This file moves records between the spans and the backlog. A record goes to the backlog during its back-off, and comes back when it
// is due and a fetch asks for records. The record moves to the backlog only after the share coordinator has stored the wait. Until
// then it is in a span whose phase is "waiting". Available records go to the backlog too: when the state is loaded from the share
// coordinator, or if there are too many spans.
//
// A jitter is added to each back-off, so that records which failed together are not all retried at the same moment.

const (
	// The jitter makes a back-off longer than its setting by less than 1/jitterDivisor.
	jitterDivisor = 10
	// refill tries to make at least minRefill records available, even if the fetch wants fewer.
	minRefill = 16
	// maxSpans limits the spans, because each change goes through all of them. Further records stay in the backlog.
	maxSpans = 10_000
)

// jitter returns the time that is added to the back-off of the record at an offset, in whole milliseconds. It depends only on its
// arguments, so each leader computes the same due time.
func jitter(offset int64, maxJitter time.Duration) time.Duration {
	// goldenRatio is 0.618… × 2^64. The multiplication overflows, so fraction is the fractional part of offset × 0.618….
	// Consecutive offsets thus get evenly spread values: 0.62, 0.24, 0.85, 0.47, and so on.
	const goldenRatio = 0x9e3779b97f4a7c15
	fraction := float64(uint64(offset)*goldenRatio) / (1 << 64)
	return time.Duration(fraction * float64(maxJitter)).Truncate(time.Millisecond)
}

// maxJitter returns the bound for the jitter of a span's records. It is 0 if they have no back-off left.
func (s *span) maxJitter(rules *Rules, now time.Duration) time.Duration {
	maxJitter := rules.Wait(s.deliveryCount) / jitterDivisor
	isOverdue := s.due+maxJitter <= now
	if s.phase != waiting || isOverdue {
		return 0
	}
	return maxJitter
}

// moveToBacklog adds the records of a span to the backlog. If they wait for a back-off, each record gets its own jitter.
func (q *Queue) moveToBacklog(s *span, rules *Rules) {
	maxJitter := s.maxJitter(rules, q.now)
	// An entry has one due time. Without a jitter all records share an entry, and with a jitter each needs its own.
	recordsPerEntry := int64(math.MaxInt32)
	if maxJitter >= time.Millisecond { // a shorter jitter is rounded down to 0
		recordsPerEntry = 1
	}
	deliverySize := int16(min(s.deliverySize, math.MaxInt16)) // the cap is harmless: at worst, the retry delivers fewer records at once
	e := entry{first: s.first, deliveryCount: s.deliveryCount, deliverySize: deliverySize}
	for e.first <= s.last {
		e.length = int32(min(recordsPerEntry, s.last-e.first+1))
		e.due = s.due + jitter(e.first, maxJitter)
		// A record that compaction has removed needs no back-off, unless it shares its entry with other records.
		if e.length == 1 && q.Keys().isRemovedFromLog(e.first) {
			e.due = 0
		}
		q.backlog.add(e)
		e.first += int64(e.length)
	}
}

// refill moves due records from the backlog to the spans, until wanted records are available. It makes no more records
// available than members could still acquire under the limit of record locks.
func (q *Queue) refill(wanted int64, rules *Rules) {
	if q.backlog.nextDue() > q.now {
		return
	}
	target := min(max(wanted, minRefill), q.freeLocks(rules))
	freeSpans := int64(maxSpans - len(q.spans)) // at worst, each record needs a span of its own
	n := min(target-q.countByPhase[available], freeSpans)
	if n <= 0 {
		return
	}
	q.backlog.takeDue(q.now, n, q.addAvailable)
	q.normalize(rules)
}

// addAvailable adds an available span for records that have left the backlog. The span waits in q.added, until normalize
// sorts it into the spans.
func (q *Queue) addAvailable(e entry) {
	s := span{first: e.first, last: e.last()}
	s.deliveryCount = e.deliveryCount
	s.deliverySize = int32(e.deliverySize)
	q.added = append(q.added, s)
}

// NextRetry returns when the next back-off ends, or Never.
func (q *Queue) NextRetry() time.Duration {
	_, next := q.backlog.due(q.now) // unlike backlog.nextDue, this ignores the records that are due already
	for s := range q.spansAndAwaitingKeys() {
		if s.phase == waiting && s.due > q.now {
			next = min(next, s.due)
		}
	}
	return next
}
