package queue

// Letter is a record whose dead letter is not written yet.
type Letter struct {
	Offset   int64
	Count    int16 // of deliveries
	Rejected bool  // else it has reached the delivery limit
}

// Letters returns the first records that need a dead letter, at most limit.
func (q *Queue) Letters(limit int) (letters []Letter) {
	for i := range q.spans {
		s := &q.spans[i]
		for offset := s.first; s.phase == archiving && offset <= s.last && len(letters) < limit; offset++ {
			letters = append(letters, Letter{offset, s.count, s.rejected})
		}
	}
	return letters
}

// Archive finishes records of Letters. written says whether they have got their dead letters.
func (q *Queue) Archive(offsets []int64, written bool) {
	for _, offset := range offsets {
		spans := q.spansIn(offset, offset)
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
	q.normalize()
}
