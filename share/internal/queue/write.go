package queue

import (
	"time"

	"github.com/gracchus-mq/gracchus/share/state"
)

// Unstored reports whether the queue has changes that no write has taken yet.
func (q *Queue) Unstored() bool {
	stored := q.storedStart
	if q.write.underWay {
		stored = q.write.start
	}
	return q.write.wanted || q.dirty || q.start > stored
}

// Writing reports whether a write is under way.
func (q *Queue) Writing() bool { return q.write.underWay }

// BeginWrite returns the changes to store, with the start offset that follows from them. It appends the
// batches to scratch. Call EndWrite before the next BeginWrite.
func (q *Queue) BeginWrite(scratch []state.Batch) (start int64, batches []state.Batch) {
	start, batches = q.end, scratch
	for i := range q.spans {
		s := &q.spans[i]
		b, changed := s.stored(), s.dirty || s.ack == marked
		if s.ack == marked {
			s.ack = writing
		}
		s.sending, s.dirty = s.dirty, false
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
	q.write.underWay, q.write.start, q.write.wanted, q.dirty = true, start, false, false
	return start, batches
}

// stored returns the span as the share coordinator keeps it, after its acknowledgement.
func (s *span) stored() state.Batch {
	b := state.Batch{First: s.first, Last: s.last, State: state.Available, Count: s.count}
	p := s.phase
	if s.ack != none {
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
		s.dirty = s.dirty || s.sending && !stored
		s.sending = false
		switch {
		case s.ack != writing:
		case stored:
			q.apply(s, rules, now)
		default:
			s.ack, s.kind, s.next = none, 0, 0
		}
	}
	if stored {
		q.storedStart = max(q.storedStart, q.write.start)
	}
	q.write.underWay = false
	q.settle()
	q.Expire(rules, now)
}
