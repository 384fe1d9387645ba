package producerstate

import "slices"

// ForgetBefore removes what the batches below an offset have said about a producer id, because another producer had
// that id then. It keeps what later batches have said, and an open transaction. It may be repeated at any time.
func (s *State) ForgetBefore(id, offset int64) {
	p, known := s.producers.get(id)
	if !known {
		return
	}
	if p.endedTxnOffset < offset {
		p.CoordinatorEpoch = -1
	}
	firstKept := slices.IndexFunc(p.batches[:p.cached], func(c CachedBatch) bool { return c.LastOffset >= offset })
	switch {
	case firstKept > 0:
		p.cached = int8(copy(p.batches[:], p.batches[firstKept:p.cached]))
		p.incomplete = false
	case firstKept == 0 || p.TxnFirstOffset >= 0:
	case p.endedTxnOffset < offset:
		s.producers.delete(id)
	}
}
