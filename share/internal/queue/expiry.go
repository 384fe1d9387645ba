package queue

import (
	"cmp"
	"slices"
	"time"
)

// This file applies the group's TTL while no member fetches. The queue does not know the age of records, so the caller
// looks up the oldest ones in the log: it gets their offsets from Oldest, and passes the expired ones to ExpireRecords.
//
// A record can expire in three places: in an available span, in the backlog, or among the new records.

// maxOldest limits the records that Oldest returns.
const maxOldest = 1000

// Oldest returns the lowest offsets below upTo that can expire. At most MaxRecords of their records may expire at once. Call
// ExpireRecords next; no fetch may acquire in between.
//
// An ordered queue offers new records only when it knows their keys. So its result may have NeedsKeys instead of offsets. Then read the
// keys from the log, pass them to AddKeys, and call Oldest again.
func (q *Queue) Oldest(upTo int64, rules *Rules) Candidates {
	// The group limits the number of locked records. An expired record counts towards that limit until its dead letter is
	// written, so return no more records than the limit has room for.
	limit := min(maxOldest, q.freeLocks(rules))
	candidates := q.unheldRanges(limit)
	if q.Ordered() {
		// Read no more keys while very many records already wait for earlier ones with their keys.
		if len(candidates) == 0 && !q.order.hasReadFarAhead() {
			if from, canReadKeys := q.Keys().NextKeyOffset(upTo); canReadKeys {
				return Candidates{NeedsKeys: true, KeysFrom: from}
			}
		}
	} else if q.roomForNew(rules) > 0 { // a fetch could take new records too
		candidates = append(candidates, Range{q.end, upTo - 1})
	}
	lowest := lowestOffsets(candidates, limit, upTo)
	if n := len(lowest); n > 0 && lowest[n-1].First == q.end {
		lowest[n-1].Last = upTo - 1 // MaxRecords limits the new records, so one call can pass any number of offsets without records
	}
	return Candidates{
		Ranges:     lowest,
		MaxRecords: limit,
		Exact:      true, // do not exceed MaxRecords to finish a record batch
	}
}

// unheldRanges returns the first ranges of the backlog, at most maxFromBacklog of them, and all available spans.
func (q *Queue) unheldRanges(maxFromBacklog int64) (ranges []Range) {
	for e := range q.backlog.from(0) {
		if int64(len(ranges)) >= maxFromBacklog {
			break
		}
		ranges = append(ranges, Range{e.first, e.last()})
	}
	for i := range q.spans {
		if s := &q.spans[i]; s.phase == available {
			ranges = append(ranges, Range{s.first, s.last})
		}
	}
	return ranges
}

// lowestOffsets returns the lowest offsets of ranges that are below upTo, at most limit of them. It overwrites ranges.
func lowestOffsets(ranges []Range, limit, upTo int64) []Range {
	slices.SortFunc(ranges, func(a, b Range) int { return cmp.Compare(a.First, b.First) })
	lowest := ranges[:0]
	room := limit
	for _, r := range ranges {
		if room <= 0 || r.First >= upTo {
			break
		}
		r.Last = min(r.Last, upTo-1, r.First+room-1)
		room -= r.Len()
		lowest = append(lowest, r)
	}
	return lowest
}

// ExpireRecords ends the records at the beginning of Oldest's result, without a delivery. Each range must be marked as Expired, or
// as Skip if the log has nothing to deliver there.
func (q *Queue) ExpireRecords(ranges []LogRange, rules *Rules, now time.Duration) {
	q.moveFromBacklogToSpans(ranges)
	const noHolder = 0 // Acquire locks nothing, because all ranges are undeliverable
	q.Acquire(noHolder, ranges, rules, now)
}

// moveFromBacklogToSpans turns the backlog's records in ranges into available spans.
//
// The backlog can only remove all its records below some offset. That works as long as a range is at the front of the backlog. But
// a lower record may have entered the backlog since the call of Oldest, for example after a release. The range is then left in the
// backlog, and does not expire this time.
func (q *Queue) moveFromBacklogToSpans(ranges []LogRange) {
	for _, r := range ranges {
		backlogHasLowerRecord := q.backlog.first() < r.First
		if !backlogHasLowerRecord {
			q.backlog.dropBelow(r.Last+1, q.addAvailable)
		}
	}
	q.mergeAdded()
}
