package queue

import (
	"time"

	"github.com/gracchus-mq/gracchus/share/state"
)

// This file turns the changes of a queue into writes to the share coordinator.
//
// A span can change in two ways:
//
//   - An acknowledgement takes effect only when it is stored. Until then it is only "marked": s.ackStage is ackPending, then
//     ackWriting, and s.phaseWhenStored has the phase that will follow.
//   - Any other change, such as an expired lock, takes effect at once. s.dirty is set until a write with the change begins,
//     and s.changeInFlight while that write is in flight.

// NeedsWrite reports whether the queue has changes that are neither stored nor in the write in flight.
func (q *Queue) NeedsWrite() bool {
	sentStart := q.storedStart // the last start offset that the share coordinator has, or is about to get
	if q.write.inFlight {
		sentStart = q.write.start
	}
	return q.write.hasPendingAck || q.hasDirtySpan || q.start > sentStart
}

// Writing reports whether a write is in flight.
func (q *Queue) Writing() bool { return q.write.inFlight }

// BeginWrite returns the changes to store, and the start offset that holds after them. It appends the batches to
// scratch. Call EndWrite before the next BeginWrite.
func (q *Queue) BeginWrite(scratch []state.Batch, rules *Rules, now time.Duration) (start int64, batches []state.Batch) {
	start = q.startAfterWrite()
	batches = scratch
	var origin time.Time // read on demand, because few writes need it
	for i := range q.spans {
		s := &q.spans[i]
		if !s.needsWrite() {
			continue
		}
		s.markInFlight()
		if s.first < start { // no span straddles the new start offset, so that offset already says that this span is done
			continue
		}
		b := s.toBatch()
		if b.State == state.Available && s.hasBackoff(b.Count, rules) { // the end of a back-off is stored as a Unix time
			if origin.IsZero() {
				origin = q.origin()
			}
			b.DueMS = origin.Add(s.dueAfterAck(rules, now) + time.Millisecond - 1).UnixMilli() // rounded up
		}
		if n := len(batches); n > 0 && continues(batches[n-1], b) {
			batches[n-1].Last = b.Last
		} else {
			batches = append(batches, b)
		}
	}
	q.write.inFlight = true
	q.write.began = now
	q.write.start = start
	q.write.hasPendingAck = false
	q.hasDirtySpan = false
	return start, batches
}

// needsWrite reports whether a span has an acknowledgement or another change that no write has taken yet.
func (s *span) needsWrite() bool { return s.ackStage == ackPending || s.dirty }

// markInFlight is called when a write takes the acknowledgement and the other changes of a span.
func (s *span) markInFlight() {
	if s.ackStage == ackPending {
		s.ackStage = ackWriting
	}
	s.changeInFlight = s.dirty
	s.dirty = false
}

// hasBackoff reports whether a span has a back-off after this many deliveries. A running one counts even if the rules have changed.
func (s *span) hasBackoff(deliveryCount int16, rules *Rules) bool {
	return s.phase == waiting || rules.Wait(deliveryCount) > 0
}

// continues reports whether b directly follows a, and has the same state in all other fields.
func continues(a, b state.Batch) bool {
	sameState := a.State == b.State && a.Count == b.Count && a.Cause == b.Cause && a.DueMS == b.DueMS
	return sameState && a.Last+1 == b.First
}

// startAfterWrite returns the first offset that is unfinished when all marked acknowledgements have taken effect.
func (q *Queue) startAfterWrite() int64 {
	// Begin with the first unfinished record that is in no span. Such records are in the backlog, or have not been read yet.
	start := q.firstOutsideSpans()
	for i := range q.spans {
		if s := &q.spans[i]; !s.phaseAfterAck().final() {
			start = min(start, s.first)
			break
		}
	}
	// In an ordered queue, a record can be blocked. It is in no span either.
	if q.order != nil {
		start = q.order.index.firstBlockedBelow(start) // unchanged if there is none
	}
	return start
}

// phaseAfterAck returns the phase that a span has when its marked acknowledgement, if any, has taken effect.
func (s *span) phaseAfterAck() phase {
	if s.ackStage != noAck {
		return s.phaseWhenStored
	}
	return s.phase
}

// dueAfterAck returns when an unfinished span may be delivered again. It does not add the jitter of back-offs.
func (s *span) dueAfterAck(rules *Rules, now time.Duration) time.Duration {
	switch {
	case s.ackStage != noAck:
		return now + rules.Wait(s.deliveryCount)
	case s.phase == waiting:
		return s.due
	}
	return now
}

// toBatch returns the span as the share coordinator keeps it, after its acknowledgement.
func (s *span) toBatch() state.Batch {
	b := state.Batch{First: s.first, Last: s.last, State: state.Available, Count: s.deliveryCount}
	switch s.phaseAfterAck() {
	case acquired:
		b.Count-- // a running delivery is not stored: the span stays Available, with its previous count
	case archiving: // the span gets no more deliveries, and waits for its dead letters; the cause says why
		b.State = state.Archiving
		b.Cause = s.cause
		if s.ackStage != noAck {
			b.Cause = s.causeAfterAck()
		}
	case acknowledged:
		b.State = state.Acknowledged
	case archived:
		b.State = state.Archived
	}
	return b
}

// EndWrite takes the result of a write. If the write is stored, its acknowledgements take effect. Otherwise they are
// undone, and their members hold the records as before. Other changes stay in effect, and the next write repeats them.
func (q *Queue) EndWrite(succeeded bool, rules *Rules, now time.Duration) {
	q.now = now
	for i := range q.spans {
		s := &q.spans[i]
		if s.changeInFlight && !succeeded {
			s.dirty = true
		}
		s.changeInFlight = false
		if s.ackStage != ackWriting {
			continue
		}
		if succeeded {
			s.applyAck(rules, q.write.began, &q.Counters)
		} else {
			s.ackStage = noAck
			s.ackType = 0
			s.phaseWhenStored = 0
		}
	}
	if succeeded {
		q.storedStart = max(q.storedStart, q.write.start)
	}
	q.write.inFlight = false
	q.normalize(rules)
	q.Expire(rules, now)
}
