package producerstate

import "slices"

// ForgetBefore removes the effect of the batches below an offset from a producer's state. It is for a topic that a mirror
// has copied, where another cluster's producer has used the same id below that offset. The effect of later batches and an
// open transaction stay. The call may be repeated at any time.
func (s *State) ForgetBefore(id, offset int64) {
	p, known := s.producers.get(id)
	if !known {
		return
	}
	noLaterTxnEnded := p.endedTxnOffset < offset
	if noLaterTxnEnded {
		p.CoordinatorEpoch = -1 // it came from the marker of a forgotten transaction
	}
	// p.batches[:p.cachedCount] are the producer's last batches, the oldest first. firstKept is −1 if none of them is kept.
	firstKept := slices.IndexFunc(p.batches[:p.cachedCount], func(c CachedBatch) bool { return c.LastOffset >= offset })
	switch {
	case firstKept > 0:
		kept := copy(p.batches[:], p.batches[firstKept:p.cachedCount])
		p.cachedCount = int8(kept)
		p.incomplete = false // there is no need to search the log for still earlier batches
	case firstKept == 0 || p.TxnFirstOffset >= 0: // all its batches are later ones, or it has an open transaction
	case noLaterTxnEnded: // nothing is left of the producer
		s.producers.delete(id)
	}
}
