package producerstate

import (
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// Check decides whether the batch may be appended now. It changes nothing. Batches without a
// producer id are always allowed.
//
// The state caches the last few batches of each producer. If the batch repeats one of them exactly, dup is that batch. Then
// nothing must be written, and the response has the offsets and timestamp of dup. Only batches of
// clients can be duplicates.
//
// Errors wrap kerr.InvalidProducerEpoch, OutOfOrderSequenceNumber, InvalidTxnState or
// TransactionCoordinatorFenced. As in Kafka, any sequence number is accepted for an unknown
// producer id, and a duplicate that is too old for the cache is out of order. A producer's first batch after a gap may skip
// sequence numbers.
//
// A coordinator's batches have no sequence numbers to check. Replicated batches are not checked at all, because the leader has
// done that.
func (s *State) Check(b record.Batch, o Origin) (dup *CachedBatch, err error) {
	if !b.HasProducerID() || o == record.Replication {
		return nil, nil
	}
	p, known := s.producers.get(b.ProducerID())
	switch {
	case b.IsControl() && known:
		return nil, p.checkMarker(b)
	case b.IsControl(): // an unknown producer has no epochs to compare the marker with
		return nil, nil
	case !known:
		return nil, s.checkFirst(b, o)
	}
	epoch := b.ProducerEpoch()
	if o == record.Client && epoch == p.Epoch {
		if c, ok := p.find(b.BaseSequence(), b.LastSequence()); ok {
			dup := c // only this copy escapes to the heap, so other batches cause no allocation
			return &dup, nil
		}
	}
	if err := p.checkEpoch(epoch); err != nil {
		return nil, err
	}
	// A transaction's first batch needs the coordinator's confirmation that the transaction is open (KIP-890).
	if err := s.checkVerified(b); err != nil {
		return nil, err
	}
	if o == record.Client {
		// The batch must not overtake an earlier one that still waits for this confirmation.
		if err := s.checkNotOvertaking(b); err != nil {
			return nil, err
		}
		if err := p.checkSequence(epoch, b.BaseSequence()); err != nil && !s.skipsLostBatches(p, b) {
			return nil, err
		}
	}
	if p.TxnFirstOffset >= 0 && !b.IsTransactional() {
		return nil, fmt.Errorf("producer %d has had an open transaction since offset %d, but sent a batch outside of it: %w",
			p.ID, p.TxnFirstOffset, kerr.InvalidTxnState)
	}
	return nil, nil
}

// find returns the cached batch with exactly these sequence numbers.
func (p *Producer) find(first, last int32) (CachedBatch, bool) {
	for _, c := range p.batches[:p.cachedCount] {
		if c.LastSequence == last && c.FirstSequence() == first {
			return c, true
		}
	}
	return CachedBatch{}, false
}

// checkFirst checks a batch of an unknown producer.
func (s *State) checkFirst(b record.Batch, o record.Origin) error {
	if err := s.checkVerified(b); err != nil {
		return err
	}
	if o != record.Client {
		return nil
	}
	// As in Kafka, an unknown producer counts as having the epoch −1 (NoProducerEpoch), so only a lower one is outdated.
	if b.ProducerEpoch() < record.NoProducerEpoch {
		return fmt.Errorf("producer %d came with the negative epoch %d: %w",
			b.ProducerID(), b.ProducerEpoch(), kerr.InvalidProducerEpoch)
	}
	return s.checkNotOvertaking(b)
}

func (p *Producer) checkEpoch(epoch int16) error {
	if epoch < p.Epoch {
		return fmt.Errorf("producer %d came with epoch %d, the newest seen is %d: %w", p.ID, epoch, p.Epoch, kerr.InvalidProducerEpoch)
	}
	return nil
}

// checkSequence checks that a batch whose first sequence number is first continues the producer's last batch. A new epoch must
// begin with 0.
func (p *Producer) checkSequence(epoch int16, first int32) error {
	if p.Epoch == record.NoProducerEpoch { // as for an unknown producer, any number is accepted
		return nil
	}
	if epoch != p.Epoch {
		if first != 0 {
			return fmt.Errorf("producer %d began epoch %d, after %d, with sequence number %d: %w",
				p.ID, epoch, p.Epoch, first, kerr.OutOfOrderSequenceNumber)
		}
		return nil
	}
	last := p.LastSequence()
	wrapsAround := first == 0 && last == math.MaxInt32
	if int64(first) == int64(last)+1 || wrapsAround {
		return nil
	}
	return fmt.Errorf("producer %d, epoch %d, sent sequence number %d after %d: %w", p.ID, epoch, first, last, kerr.OutOfOrderSequenceNumber)
}

// checkMarker refuses a transaction marker with an outdated epoch of the producer or of the coordinator. Other control batches pass.
func (p *Producer) checkMarker(b record.Batch) error {
	m, ok, err := record.ParseMarker(b)
	if err != nil {
		return err
	}
	if !ok {
		return nil
	}
	if err := p.checkEpoch(b.ProducerEpoch()); err != nil {
		return err
	}
	if m.CoordinatorEpoch < p.CoordinatorEpoch {
		return fmt.Errorf("marker for producer %d of coordinator epoch %d, the newest seen is %d: %w",
			p.ID, m.CoordinatorEpoch, p.CoordinatorEpoch, kerr.TransactionCoordinatorFenced)
	}
	return nil
}
