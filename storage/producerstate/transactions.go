package producerstate

import (
	"cmp"
	"slices"
)

// A State has two lists of transactions, which ascend by first offset. State.open has those without a marker. State.completed has those
// whose marker may still be above the high watermark.

// transaction is an open or completed transaction of a producer.
type transaction struct {
	producerID  int64
	firstOffset int64
	marker      int64 // offset of the marker, −1 while open
	timestamp   int64 // the timestamp of the first batch, in ms
}

// insert keeps ts in ascending order of first offsets. New transactions nearly always belong at
// the end.
func insert(ts []transaction, t transaction) []transaction {
	i, _ := slices.BinarySearchFunc(ts, t, func(a, b transaction) int { return cmp.Compare(a.firstOffset, b.firstOffset) })
	return slices.Insert(ts, i, t)
}

// CompletedTxn is a transaction that a marker has just ended.
type CompletedTxn struct {
	ProducerID  int64
	FirstOffset int64
	LastOffset  int64 // the marker's offset
	Aborted     bool
	// LastStableOffset is stored in the transaction index: the lowest first offset of other
	// producers' open transactions, or LastOffset + 1.
	LastStableOffset int64
}

// OpenSince returns the timestamp in ms of the first batch of the oldest open transaction, for which read_committed consumers
// wait. If the state was loaded from a snapshot, it is that of the newest batch in the snapshot. ok is false if none is open.
func (s *State) OpenSince() (timestampMS int64, ok bool) {
	if len(s.open) == 0 {
		return 0, false
	}
	return s.open[0].timestamp, true
}

// WithOpenTransaction returns copies of the producers that have an open transaction.
func (s *State) WithOpenTransaction() []Producer {
	producers := make([]Producer, len(s.open))
	for i, t := range s.open {
		producers[i] = *s.producers.byID[t.producerID]
	}
	return producers
}

// Transactional returns copies of the producers that have a marker or an open transaction, in no order.
func (s *State) Transactional() (producers []Producer) {
	for _, p := range s.producers.byID {
		if p.CoordinatorEpoch >= 0 || p.TxnFirstOffset >= 0 {
			producers = append(producers, *p)
		}
	}
	return producers
}

// isInOpenTransaction reports whether a batch with this epoch belongs to the producer's open transaction. A batch with a
// later epoch belongs to the next transaction.
func (s *State) isInOpenTransaction(producerID int64, epoch int16) bool {
	p, ok := s.producers.get(producerID)
	return ok && p.TxnFirstOffset >= 0 && epoch <= p.Epoch
}

// FirstUnstableOffset returns the offset at which read_committed readers must stop: the lowest
// first offset of all transactions that are open or whose marker is not below highWatermark. Such
// a marker could still be lost. ok is false if there is no such transaction. The high
// watermark must not be lower than in an earlier call.
func (s *State) FirstUnstableOffset(highWatermark int64) (offset int64, ok bool) {
	s.forgetCompleted(highWatermark)
	switch {
	case len(s.open) == 0 && len(s.completed) == 0:
		return 0, false
	case len(s.open) == 0:
		return s.completed[0].firstOffset, true
	case len(s.completed) == 0:
		return s.open[0].firstOffset, true
	}
	return min(s.open[0].firstOffset, s.completed[0].firstOffset), true
}

// forgetCompleted drops the completed transactions whose markers are below an offset.
func (s *State) forgetCompleted(below int64) {
	if len(s.completed) > 0 {
		s.completed = slices.DeleteFunc(s.completed, func(t transaction) bool { return t.marker < below })
	}
}
