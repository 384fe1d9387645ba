package queue

// This file has the clean stop of a member, which closes its session.
//
// At that moment the member may hold two kinds of unfinished records: those that its client has fetched ahead and never
// processed, and one whose processing has just failed. Only the delivery of the second kind should count towards the delivery limit.
// But the client treats both alike: it releases them, or does not mention them. So the leader must tell them apart.
//
// Here a record is "processed" if the member has worked on it, with or without success. A member is assumed to work on its records
// in the order in which it got them. So if the closing request accepts or rejects a record, all records that the member got earlier
// count as processed. The caller may also name one record that has failed (see member.Stop). All other records are "given back":
// their deliveries do not count.

// NoOffset stands for no record.
const NoOffset = -1

// WithoutUnprocessed returns the acknowledgements of a closing session, minus the releases of unprocessed records. Those records
// stay locked, so that GiveBack can undo their deliveries. The record at failedOffset, which may be NoOffset, counts as processed.
// acks must have passed CheckAcks.
func (l Locks) WithoutUnprocessed(acks []Ack, failedOffset int64) (kept []Ack) {
	lastFinishedSpan := l.lastFinished(acks)
	eachTypeRun(acks, func(r Range, ackType byte) {
		if ackType != Release {
			kept = append(kept, Ack{r, []byte{ackType}})
			return
		}
		l.eachIn(r, func(s span) {
			// Keep the release only for the records that count as processed.
			if s.deliveredBefore(&lastFinishedSpan) {
				kept = append(kept, Ack{Range{s.first, s.last}, []byte{Release}})
			} else if s.first <= failedOffset && failedOffset <= s.last {
				kept = append(kept, Ack{Range{failedOffset, failedOffset}, []byte{Release}})
			}
		})
	})
	return kept
}

// lastFinished returns the most recently delivered span among those that acks accept or reject. If there is none, it
// returns a span that is earlier than any delivery.
func (l Locks) lastFinished(acks []Ack) (last span) {
	last.acquiredAt = -1
	eachTypeRun(acks, func(r Range, ackType byte) {
		if ackType != Accept && ackType != Reject {
			return
		}
		l.eachIn(r, func(s span) {
			if s.acquiredAt >= last.acquiredAt {
				last = s
			}
		})
	})
	return last
}

// deliveredBefore reports whether a member has got s before other: in an earlier response, or earlier in the same response.
func (s *span) deliveredBefore(other *span) bool {
	if s.acquiredAt != other.acquiredAt {
		return s.acquiredAt < other.acquiredAt
	}
	return s.last < other.first
}

// eachTypeRun calls f for each range of consecutive offsets that have the same type of acknowledgement.
func eachTypeRun(acks []Ack, f func(r Range, ackType byte)) {
	for _, a := range acks {
		for first := a.First; first <= a.Last; {
			ackType, last := a.typeRun(first)
			f(Range{first, last}, ackType)
			if last == a.Last {
				break // last+1 may overflow
			}
			first = last + 1
		}
	}
}

// eachIn calls f with a copy of each span in r that the holder has not acknowledged. The copy is shortened to r.
func (l Locks) eachIn(r Range, f func(span)) {
	for _, s := range l.q.spans[l.q.spans.search(r.First):] {
		if s.first > r.Last {
			return
		}
		if s.isLockedBy(l.holder) {
			s.first = max(s.first, r.First)
			s.last = min(s.last, r.Last)
			f(s)
		}
	}
}

// GiveBack undoes the deliveries that the holder has not acknowledged, except that of the record at failedOffset. The
// records are available at once. No write is needed, because a delivery is stored only when it has ended.
//
// One of these records might be what made the member stop. To separate it from the others, GiveBack sets span.givenBack: the next
// fetch of these records gets at most half as many as the previous one. Once the caller has found the record that makes members
// stop, it passes that record as failedOffset (abandoned.go).
func (l Locks) GiveBack(failedOffset int64, rules *Rules) {
	// Give the failed record a span of its own.
	l.q.spans.splitAt(failedOffset)
	l.q.spans.splitAt(failedOffset + 1)
	l.change(rules, func(s *span) {
		if s.first != failedOffset {
			s.deliveryCount--
			s.makeAvailable()
			s.givenBack = true
		}
	})
}
