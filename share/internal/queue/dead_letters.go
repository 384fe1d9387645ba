package queue

import "github.com/gracchus-mq/gracchus/share/state"

// DeadLetter is a record in the phase archiving: its dead letter is not written yet.
type DeadLetter struct {
	Offset int64
	Count  int16       // the delivery count
	Cause  state.Cause // why the record was given up
}

// HasDeadLetters reports whether any record needs a dead letter.
func (q *Queue) HasDeadLetters() bool { return q.countByPhase[archiving] > 0 }

// DeadLetters returns the first records that need a dead letter, at most limit of them.
func (q *Queue) DeadLetters(limit int) (letters []DeadLetter) {
	for i := range q.spans {
		s := &q.spans[i]
		if s.phase != archiving {
			continue
		}
		for offset := s.first; offset <= s.last && len(letters) < limit; offset++ {
			letters = append(letters, DeadLetter{Offset: offset, Count: s.deliveryCount, Cause: s.cause})
		}
	}
	return letters
}

// Archive finishes records that DeadLetters has returned. written is true if their dead letters were written, and false if
// they were dropped.
func (q *Queue) Archive(offsets []int64, written bool, rules *Rules) {
	for _, offset := range offsets {
		spans := q.spans.isolate(offset, offset)
		if len(spans) == 0 || spans[0].phase != archiving {
			continue
		}
		spans[0].finish(archived)
		if written {
			q.Counters.DeadLetters++
		} else {
			q.Counters.Discarded++
		}
	}
	q.normalize(rules)
}
