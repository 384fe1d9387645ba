package producerstate

import (
	"math"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// A snapshot has only the last batch of each producer, but the producer may retry any of its last
// five. With the methods in this file, the log adds the earlier batches when a retry needs them.

// MissingBefore reports whether a client's batch may repeat a batch that the snapshot has left out.
// If so, that batch is before the returned offset.
func (s *State) MissingBefore(b record.Batch) (offset int64, missing bool) {
	p, ok := s.producers[b.ProducerID()]
	if !ok || !p.incomplete || p.Epoch != b.ProducerEpoch() {
		return 0, false
	}
	oldest := p.batches[0]
	behind := record.SubtractSequence(oldest.FirstSequence(), b.LastSequence())
	return oldest.FirstOffset(), 0 < behind && behind <= math.MaxInt32/2
}

// AddEarlier caches a batch of the log that precedes all cached batches of its producer. The caller
// adds the newest batch first. Only the header is read.
func (s *State) AddEarlier(b record.Batch) {
	p, ok := s.producers[b.ProducerID()]
	if !ok || !p.incomplete || b.IsControl() {
		return
	}
	if b.ProducerEpoch() != p.Epoch {
		p.incomplete = false
		return
	}
	copy(p.batches[1:], p.batches[:p.cached])
	p.batches[0] = cachedBatch(b)
	p.cached++
	p.incomplete = p.cached < cachedBatches
}

// MarkComplete notes that no more earlier batches of a producer will be added.
func (s *State) MarkComplete(producerID int64) {
	if p, ok := s.producers[producerID]; ok {
		p.incomplete = false
	}
}
