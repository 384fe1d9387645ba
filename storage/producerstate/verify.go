package producerstate

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// Verification is a pending or completed check with the transaction coordinator: is the producer's
// transaction open in this partition (KIP-890, part one)? A transaction's first batch is
// appended only after the response, and only if no marker has arrived since the request.
// Otherwise a late batch could arrive after its transaction's marker, and begin a transaction
// that nothing ever ends.
//
// State.verifying has each producer's current verification, which concurrent requests share. The append of a marker or of a
// transactional batch removes it from there. A response that arrives later therefore has no effect.
//
// In version 2 of transactions (KIP-890, part two), the same request also adds the partition to the transaction. That version has one
// exception to the removal: a verification for the producer's next transaction survives the marker of the previous transaction. See
// GuardVersion2Marker.
type Verification struct {
	epoch          int16
	lowestSequence int32 // lowest sequence number of the batches that wait for the response
	pending        int   // the number of requests that wait for a response
	verified       bool
	requestedMS    int64
	version2       bool   // BeginAdd has begun it, for a version 2 transaction
	period         Period // only for version 2: becomes Producer.addedInPeriod when the batch is appended
}

// RequireVerification makes Check reject the first batch of a transaction that was not
// verified, whenever required returns true. Without this call nothing is rejected.
func (s *State) RequireVerification(required func() bool) { s.verificationRequired = required }

func (s *State) mustVerify() bool { return s.verificationRequired != nil && s.verificationRequired() }

// BeginVerification begins the verification of a producer's transaction. It returns nil if none
// is needed: the batch has no producer id, verification is not required, or the transaction is known to be open.
// Otherwise ask the coordinator and call EndVerification with its response. sequence is the
// batch's first sequence number. For TxnOffsetCommit it is record.NoSequence, because the group coordinator builds that batch.
func (s *State) BeginVerification(id int64, epoch int16, sequence int32, nowMS int64) *Verification {
	if id < 0 || !s.mustVerify() || s.isInOpenTransaction(id, epoch) {
		return nil
	}
	return s.begin(id, epoch, sequence, nowMS)
}

// begin counts one more request in the producer's verification for this epoch, which it creates if necessary.
func (s *State) begin(id int64, epoch int16, sequence int32, nowMS int64) *Verification {
	v := s.verifying[id]
	switch {
	case v != nil && epoch < v.epoch:
		// The epoch is outdated. Return a verification that is not in s.verifying, so that its response has no effect.
		return &Verification{epoch: epoch, pending: 1}
	case v == nil || epoch > v.epoch:
		v = &Verification{epoch: epoch, lowestSequence: sequence}
		if s.verifying == nil {
			s.verifying = map[int64]*Verification{}
		}
		s.verifying[id] = v
	}
	v.lowestSequence = min(v.lowestSequence, sequence)
	v.pending++
	v.requestedMS = nowMS
	return v
}

// EndVerification stores whether the transaction is open. It has no effect and returns false if the
// response is outdated: a marker, a batch or a later epoch of the producer has arrived since
// BeginVerification.
func (s *State) EndVerification(producerID int64, v *Verification, open bool) (current bool) {
	current = s.verifying[producerID] == v
	v.pending--
	v.verified = v.verified || open
	if v.pending == 0 && !v.verified && current { // all requests have failed, so no batch can use this verification
		delete(s.verifying, producerID)
	}
	return current
}

// checkVerified rejects the first batch of a transaction that was not verified.
func (s *State) checkVerified(b record.Batch) error {
	if !b.IsTransactional() || !s.mustVerify() || s.isInOpenTransaction(b.ProducerID(), b.ProducerEpoch()) {
		return nil
	}
	if v := s.verifying[b.ProducerID()]; v != nil && v.verified && v.epoch == b.ProducerEpoch() {
		return nil
	}
	return fmt.Errorf("producer %d sent a batch of a transaction that is not known to be open: %w", b.ProducerID(), kerr.InvalidTxnState)
}

// checkNotOvertaking rejects a batch that has overtaken an earlier batch of its producer, while that one waits for its
// verification. The usual check of sequence numbers may miss this, because the log may not know the producer yet.
func (s *State) checkNotOvertaking(b record.Batch) error {
	v := s.verifying[b.ProducerID()]
	if v == nil || v.epoch != b.ProducerEpoch() || s.isInOpenTransaction(b.ProducerID(), v.epoch) {
		return nil
	}
	lowest := v.lowestSequence
	p, known := s.producers.get(b.ProducerID())
	// In version 2, the marker that ends a transaction clears the producer's cached batches, because it has a new epoch. So an empty
	// cache means that the current transaction has no batch in the log yet.
	hasNoBatch := !known || p.cachedCount == 0
	if v.version2 && hasNoBatch {
		lowest = 0 // in version 2 each transaction begins with sequence number 0
	}
	if b.BaseSequence() <= lowest {
		return nil
	}
	return fmt.Errorf("producer %d sent sequence number %d before %d: %w",
		b.ProducerID(), b.BaseSequence(), lowest, kerr.OutOfOrderSequenceNumber)
}
