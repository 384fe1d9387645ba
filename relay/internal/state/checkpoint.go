package state

import "iter"

// Each method of encoder writes one operation (operations.go). A checkpoint has three sections: the head, the deduplication ids
// (Window.Checkpoint), and the pending records. The head has the latest decisions (History), the queues and the read position. A
// section is written in "parts" of limited size.

// CheckpointBytes estimates the size of a checkpoint.
func (s *State) CheckpointBytes() int64 {
	const recordBytes, queuedBytes, decisionBytes, idBytes, chainBytes = 36, 12, 14, 36, 64 // typical sizes in a checkpoint
	return recordBytes*int64(s.Records.Len()) + queuedBytes*int64(s.Queues.RecordCount()) +
		decisionBytes*int64(len(s.History.ring)) + idBytes*int64(s.Window.Len()) + chainBytes*int64(len(s.Receipts.byTarget))
}

// CheckpointHead yields the operations for everything but the records and the deduplication ids, in
// parts of about maxBytes. There is at least one part. The state must not change until the loop
// ends. A part is valid only until the next one is yielded.
func (s *State) CheckpointHead(maxBytes int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		var e encoder
		// flushIfFull yields the part if it is full. It returns false if the caller's loop has ended.
		flushIfFull := func() bool {
			if len(e.buf) < maxBytes {
				return true
			}
			return yield(e.take())
		}
		for i := range s.History.ring { // a ring buffer, which is written from its oldest decision on
			d := s.History.ring[(s.History.oldest+i)%len(s.History.ring)]
			e.addDecision(d.id, d.outcome)
			if !flushIfFull() {
				return
			}
		}
		for _, topic := range s.Queues.names { // the operations below refer to topics by their place in this list
			e.addTopic(topic)
			if !flushIfFull() {
				return
			}
		}
		for q := range s.Queues.All() {
			for _, rec := range q.Records {
				e.pushQueued(q, rec)
				if !flushIfFull() {
					return
				}
			}
			e.openBatch(q, q.Open) // the batch that is under way to the target, if any
		}
		if s.Window.wasUsed() {
			// The deduplication ids are numbered. The head has only the range of their numbers, and later parts have the ids.
			e.op(opSetWindowBounds, s.Window.first, s.Window.next)
		}
		e.op(opPosition, s.Position)
		yield(e.take())
	}
}

// CheckpointRecords appends the operations for about maxBytes of records to dst, beginning at the
// slot from. It returns the slot at which the next part begins; done is true after the last part.
// The caller may let the state change between two calls, so that a large checkpoint causes no long pause. That is
// safe, because each such change is also logged, as an operation that sets a whole record, moves it or removes it. A replay
// therefore ends with the same record, whether the checkpoint has the record's old or new value.
func (s *State) CheckpointRecords(dst []byte, from Slot, maxBytes int) (part []byte, next Slot, done bool) {
	e := encoder{dst}
	for slot, r := range s.Records.From(from) {
		if len(e.buf) >= maxBytes {
			return e.buf, slot, false
		}
		e.putRecord(slot, r)
	}
	return e.buf, 0, true
}
