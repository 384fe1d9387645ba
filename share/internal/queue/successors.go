package queue

import (
	"slices"

	"github.com/gracchus-mq/gracchus/share/state"
)

// In an ordered queue, a record is undeliverable if it has expired, or compaction has removed it. The queue "ends" such a record: it
// gives it up without a delivery. But the record stays the first of its key until the share coordinator has stored that end. So 100
// undeliverable records with one key would cost 100 writes in a row. This file ends them with one write.
//
// The caller takes four steps:
//
//  1. It looks up in the log the records that are next to be delivered. The result is nextRecords.
//  2. If some of them are undeliverable, it gets their successors from Successors, and looks those up too.
//  3. It passes nextRecords to Acquire or ExpireRecords, which ends the undeliverable ones.
//  4. Directly afterwards, it passes the undeliverable successors to EndSuccessors.
//
// A successor ends early only if all earlier records of its key are undeliverable too. The key's next deliverable record still
// waits for the write.

const (
	// maxSuccessors limits the successors that end at once.
	maxSuccessors = 1000
	// maxSuccessorDistance limits the distance in offsets between a record and those successors. The successors of all keys then
	// lie close together, so looking them up reads only a few batches.
	maxSuccessorDistance = 16 << 10
)

// Successors returns the sorted offsets of the successors of the undeliverable records in nextRecords, within the limits above. It
// considers only records that are the first of their keys.
func (k Keys) Successors(nextRecords []LogRange, rules *Rules) []Range {
	room := k.roomForSuccessors(rules)
	var offsets []int64
	k.eachUndeliverableFirstOfKey(nextRecords, func(first *keyedRecord) {
		for r := range k.q.order.index.successors(first) {
			if len(offsets) >= room || r.offset > first.offset+maxSuccessorDistance {
				return
			}
			offsets = append(offsets, r.offset)
		}
	})
	slices.Sort(offsets)
	var ranges []Range
	for _, offset := range offsets {
		ranges = appendOffset(ranges, offset)
	}
	return ranges
}

// roomForSuccessors returns how many successors may end now. Each needs a span, and the number of spans is limited.
//
// If the queue has a dead letter topic, an expired record is in the phase "archiving" until its dead letter is written.
// Meanwhile it counts toward the limit of locked records. Such records are allowed only half of that limit, so that the records
// of other keys can still be delivered.
func (k Keys) roomForSuccessors(rules *Rules) int {
	room := min(maxSuccessors, maxSpans-len(k.q.spans))
	expiredGetDeadLetters := rules.MessageTTL > 0 && rules.DeadLetterTopic != ""
	if expiredGetDeadLetters {
		roomInHalf := int64(rules.MaxRecordLocks)/2 - k.q.countByPhase[archiving]
		roomInAll := k.q.freeLocks(rules) - 1 // the successors do not take the last free lock, which a delivery needs
		room = min(room, int(roomInHalf), int(roomInAll))
	}
	return room
}

// EndSuccessors ends undeliverableSuccessors, which must be sorted and marked as Skip or Expired. nextRecords must be the same as in
// the call of Successors.
func (k Keys) EndSuccessors(nextRecords, undeliverableSuccessors []LogRange, rules *Rules) {
	q := k.q
	if len(undeliverableSuccessors) == 0 {
		return
	}
	k.eachUndeliverableFirstOfKey(nextRecords, func(first *keyedRecord) {
		if !k.hasEnded(first.offset) {
			return // step 3 has not ended this record, so its successors must not end either
		}
		for r := range q.order.index.successors(first) {
			i, ok := slices.BinarySearchFunc(undeliverableSuccessors, r.offset, compareToOffset)
			if !ok {
				return // this successor may be deliverable, so it and the later ones wait as usual
			}
			s := span{first: r.offset, last: r.offset, spanState: spanState{deliveryCount: r.deliveryCount}}
			if undeliverableSuccessors[i].Skip { // the offset has no record, so it needs no dead letter
				s.finish(archived)
			} else {
				s.endDeliveries(state.TTLExpired, rules, &q.Counters)
				q.Counters.Expired++
			}
			q.order.index.markEndedEarly(r)
			q.added = append(q.added, s)
		}
	})
	q.normalize(rules)
}

// eachUndeliverableFirstOfKey visits each undeliverable record of nextRecords that is the first of its key. It visits nothing if the
// queue is not ordered.
func (k Keys) eachUndeliverableFirstOfKey(nextRecords []LogRange, visit func(first *keyedRecord)) {
	for _, r := range nextRecords {
		if k.q.order == nil || !r.Undeliverable() {
			continue
		}
		records := k.q.order.index.recordsIn(r.Range)
		for i := range records {
			if records[i].state == firstOfKey {
				visit(&records[i])
			}
		}
	}
}

// hasEnded reports whether the record at an offset has a span, and is given up. It may still wait for its dead letter.
func (k Keys) hasEnded(offset int64) bool {
	s := k.q.spans.at(offset)
	return s != nil && (s.phase == archiving || s.phase == archived)
}

// compareToOffset returns 0 if r has the offset. Otherwise the sign says whether r is below or above it.
func compareToOffset(r LogRange, offset int64) int {
	switch {
	case r.Last < offset:
		return -1
	case r.First > offset:
		return 1
	}
	return 0
}

// appendOffset adds an offset to sorted ranges. The offset must be higher than all of theirs.
func appendOffset(ranges []Range, offset int64) []Range {
	if n := len(ranges); n > 0 && ranges[n-1].Last+1 == offset {
		ranges[n-1].Last = offset
		return ranges
	}
	return append(ranges, Range{offset, offset})
}
