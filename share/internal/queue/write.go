package queue

import (
	"time"

	"github.com/gracchus-mq/gracchus/share/state"
)

// NeedsWrite reports whether the queue has changes that no write has taken yet.
func (q *Queue) NeedsWrite() bool {
	stored := q.storedStart
	if q.write.inFlight {
		stored = q.write.start
	}
	return q.write.wanted || q.dirty || q.start > stored
}

// Writing reports whether a write is in flight.
func (q *Queue) Writing() bool { return q.write.inFlight }

// BeginWrite returns the changes to store, with the start offset that follows from them. It appends the
// batches to scratch. Call EndWrite before the next BeginWrite.
func (q *Queue) BeginWrite(scratch []state.Batch) (start int64, batches []state.Batch) {
	start, batches = q.end, scratch
	for i := range q.spans {
		s := &q.spans[i]
		b, changed := s.stored(), s.dirty || s.ack == ackPending
		if s.ack == ackPending {
			s.ack = ackWriting
		}
		s.writing, s.dirty = s.dirty, false
		if !b.State.Final() {
			start = min(start, s.first)
		}
		if !changed || s.first < start {
			continue
		}
		if n := len(batches); n > 0 && batches[n-1].Last+1 == b.First && batches[n-1].State == b.State && batches[n-1].Count == b.Count {
			batches[n-1].Last = b.Last
		} else {
			batches = append(batches, b)
		}
	}
	q.write.inFlight = true
	q.write.start = start
	q.write.wanted = false
	q.dirty = false
	return start, batches
}

// stored returns the span as the share coordinator keeps it, after its acknowledgement.
func (s *span) stored() state.Batch {
	b := state.Batch{First: s.first, Last: s.last, State: state.Available, Count: s.count}
	p := s.phase
	if s.ack != noAck {
		p = s.next
	}
	switch p {
	case acquired:
		b.Count-- // a delivery counts when it has ended
	case archiving:
		b.State = state.Archiving
	case acknowledged:
		b.State = state.Acknowledged
	case archived:
		b.State = state.Archived
	}
	return b
}

// EndWrite applies the acknowledgements of a write that is stored. Otherwise it undoes them: their
// members hold the records as before. Other changes stay, and the next write has them again.
func (q *Queue) EndWrite(stored bool, rules *Rules, now time.Duration) {
	for i := range q.spans {
		s := &q.spans[i]
		s.dirty = s.dirty || s.writing && !stored
		s.writing = false
		switch {
		case s.ack != ackWriting:
		case stored:
			q.applyAck(s, rules, now)
		default:
			s.ack = noAck
			s.ackType = 0
			s.next = 0
		}
	}
	if stored {
		q.storedStart = max(q.storedStart, q.write.start)
	}
	q.write.inFlight = false
	q.normalize()
	q.Expire(rules, now)
}
