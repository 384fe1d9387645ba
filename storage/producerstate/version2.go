package producerstate

import (
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// This file handles version 2 transactions (KIP-890, part two). They differ in two ways. The partition's leader, not the
// client, asks the coordinator to add the partition to the transaction. And the coordinator increases the producer's epoch at
// the end of each transaction, so a batch's epoch tells to which transaction it belongs.

// Period identifies an uninterrupted span of time in which all coordinators increase the epoch in that way. The broker derives it
// from the epoch of the cluster's finalized features, so each change of the features begins a new period.
//
// Normally the leader asks the coordinator only for a transaction's first batch. A later batch with the same epoch must belong to the
// same transaction. But a coordinator on Kafka 3.9, as after a downgrade, does not increase the epoch. The first batch of the next
// transaction may then arrive before the marker, and look like a part of the open transaction. So the leader asks again if the
// period has changed since it last asked. During NoPeriod it asks for every batch.
type Period int32

// NoPeriod is any time in which some coordinator may keep the epoch.
const NoPeriod Period = 0

// BeginAdd is called before a batch of a version 2 transaction is appended. If it returns a Verification, the caller asks the
// coordinator to add the partition, and passes the response to EndVerification. That is necessary even if the setting
// transaction.partition.verification.enable is off. BeginAdd returns nil if the coordinator has already added the partition to the
// open transaction in this period. The error wraps kerr.InvalidProducerEpoch.
func (s *State) BeginAdd(id int64, epoch int16, sequence int32, period Period, nowMS int64) (*Verification, error) {
	if id < 0 {
		return nil, nil
	}
	if p, known := s.producers.get(id); known {
		if err := p.checkEpoch(epoch); err != nil {
			return nil, err
		}
		inOpenTransaction := p.TxnFirstOffset >= 0 && p.Epoch == epoch
		addedInPeriod := period != NoPeriod && p.addedInPeriod == period
		if inOpenTransaction && addedInPeriod {
			return nil, nil
		}
	}
	v := s.begin(id, epoch, sequence, nowMS)
	v.version2 = true
	v.period = period
	return v, nil
}

// GuardVersion2Marker checks the marker of a version 2 transaction (KIP-1228), and calls write to
// append it. The error is that of write, or wraps kerr.InvalidProducerEpoch.
//
// The marker of a transaction with epoch 5 has epoch 6, which is also the epoch of the next transaction. If a transaction with
// epoch 6 or later is already open, the marker is a late duplicate, and must not end it. If that transaction is only being verified,
// the marker is appended, and the verification goes on.
func (s *State) GuardVersion2Marker(b record.Batch, write func() error) error {
	id := b.ProducerID()
	epoch := b.ProducerEpoch()
	laterTxnIsOpen := s.isInOpenTransaction(id, epoch) // the open transaction has the marker's epoch or a later one
	// MaxInt16 is an exception. That epoch cannot be increased, so a transaction and its own marker may both have it.
	if laterTxnIsOpen && epoch != math.MaxInt16 {
		return fmt.Errorf("marker for producer %d has epoch %d, the open transaction has %d: %w",
			id, epoch, s.producers.byID[id].Epoch, kerr.InvalidProducerEpoch)
	}
	verification := s.verifying[id]
	err := write()
	if verification != nil && verification.epoch >= epoch {
		s.verifying[id] = verification // write has removed the verification, but it belongs to the next transaction
	}
	return err
}
