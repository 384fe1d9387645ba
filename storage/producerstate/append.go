package producerstate

import (
	"slices"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// Append adds a batch with its final offsets to the state. A leader first validates the batch with Check. Followers and recovery
// skip that, because a batch that is in the leader's log must be applied even if it violates a rule.
// If the batch is a marker that ends a transaction, Append returns this transaction.
func (s *State) Append(b record.Batch) *CompletedTxn {
	var ended *CompletedTxn
	switch {
	case !b.HasProducerID():
		if b.Count() == 0 {
			s.appendEmpty(b)
		}
	case b.IsControl():
		ended = s.appendMarker(b)
	default:
		s.appendData(b)
	}
	s.endOffset = b.NextOffset()
	return ended
}

// appendData records a batch of records. The first batch of a transaction opens that transaction in the partition.
func (s *State) appendData(b record.Batch) {
	p := s.producer(b.ProducerID())
	p.setEpoch(b.ProducerEpoch())
	p.addBatch(cachedBatch(b))
	p.wroteAfterGap = s.gap.To > 0
	p.LastTimestamp = b.MaxTimestamp()
	if b.IsTransactional() {
		s.consumeVerification(p)
	}
	if b.IsTransactional() && p.TxnFirstOffset < 0 {
		p.TxnFirstOffset = b.BaseOffset()
		s.open = insert(s.open, transaction{
			producerID:  p.ID,
			firstOffset: p.TxnFirstOffset,
			marker:      -1, // it has none yet
			timestamp:   b.MaxTimestamp(),
		})
	}
}

// consumeVerification removes the producer's Verification. Before a transaction's first batch, the leader asks the coordinator whether
// the partition belongs to the transaction (KIP-890). The Verification has the answer. Now that batch is in the log, and the later ones
// need not ask again.
//
// In version 2 of transactions, a yes holds only for one Period: until the cluster's features change, as in a downgrade. So the
// producer keeps the Period of the answer. In version 1, that is NoPeriod.
func (s *State) consumeVerification(p *Producer) {
	if v := s.verifying[p.ID]; v != nil && v.verified && v.epoch == p.Epoch {
		p.addedInPeriod = v.period
	}
	delete(s.verifying, p.ID)
}

// appendMarker records a control batch. It returns the transaction that the batch ends, or nil.
func (s *State) appendMarker(b record.Batch) *CompletedTxn {
	m, ok, err := record.ParseMarker(b)
	if err != nil || !ok {
		// Compaction has emptied the batch, so its transaction is gone. Or it is not a
		// transaction marker.
		return nil
	}
	p := s.producer(b.ProducerID())
	delete(s.verifying, p.ID) // an answer of the coordinator that is still under way is outdated now
	p.setEpoch(b.ProducerEpoch())
	p.addedInPeriod = NoPeriod // the next transaction must ask again
	p.CoordinatorEpoch = m.CoordinatorEpoch
	p.LastTimestamp = b.MaxTimestamp()
	if p.TxnFirstOffset < 0 {
		return nil // without data, the marker has no effect on readers
	}
	ended := &CompletedTxn{
		ProducerID:       p.ID,
		FirstOffset:      p.TxnFirstOffset,
		LastOffset:       b.BaseOffset(),
		Aborted:          m.Type == record.ControlAbort,
		LastStableOffset: b.BaseOffset() + 1,
	}
	p.endedTxnOffset = ended.FirstOffset // tells later whether this transaction was mirrored
	p.TxnFirstOffset = -1
	s.open = slices.DeleteFunc(s.open, func(t transaction) bool { return t.producerID == p.ID })
	if len(s.open) > 0 {
		ended.LastStableOffset = s.open[0].firstOffset // insert keeps the list sorted, so this is the oldest open transaction
	}
	// The transaction still holds back read_committed consumers until its marker is below the high watermark.
	s.completed = insert(s.completed, transaction{producerID: p.ID, firstOffset: ended.FirstOffset, marker: ended.LastOffset})
	return ended
}

// producer returns the state of a producer, and creates it if there is none.
func (s *State) producer(id int64) *Producer {
	p, ok := s.producers.get(id)
	if !ok {
		p = new(newProducer(id))
		s.producers.put(p)
	}
	return p
}
