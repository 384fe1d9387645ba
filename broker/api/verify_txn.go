package api

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/producerstate"
	"github.com/gracchus-mq/gracchus/txn"
)

// The first versions of Produce, TxnOffsetCommit and EndTxn that use version 2 of the transaction protocol (KIP-890).
const (
	firstProduceVersionWithTxnV2 = 12
	firstCommitVersionWithTxnV2  = 5
	firstEndVersionWithTxnV2     = 5
)

// txnGuard makes sure that a partition is in a transaction before the transaction's first batch is
// appended there (KIP-890). In version 1 of the transaction protocol, the producer has added the partition, and the guard
// verifies that. In version 2 the guard adds it.
type txnGuard struct {
	verifier *txn.Verifier
	features func() feature.Finalized
}

// txnCheck is the work of txnGuard for one request: call begin for each batch, and then finish.
type txnCheck struct {
	guard      *txnGuard
	usesTxnV2  bool
	producerID int64
	epoch      int16

	pending []pendingCheck
	failed  map[protocol.TopicPartition]error // the errors of txn.Verifier; nil if there is none
}

// pendingCheck is a partition about which the coordinator must be asked.
type pendingCheck struct {
	tp                   protocol.TopicPartition
	part                 *replica.Partition
	sequence             int32
	replica.Verification // the partition's record of this check; its method End gives the partition the coordinator's answer
}

// version2Period returns the number of the current "period": a stretch of time in which version 2 of transactions is on, and the
// cluster's finalized features do not change. The result is NoPeriod while version 2 is off.
//
// A partition's leader asks the coordinator about the first batch of a transaction, and remembers the answer for later batches with
// the same producer epoch. That is safe because version 2 gives each transaction a new epoch. But an operator can switch version 2
// off and on again, and in between, transactions share an epoch. So the leader asks again if its answer is from another period.
func version2Period(f feature.Finalized) producerstate.Period {
	if f.Levels[feature.Transaction] < txn.Version2 {
		return producerstate.NoPeriod
	}
	return producerstate.Period(f.Epoch + 1) // f.Epoch grows with each change of the features; add 1, because NoPeriod is 0
}

// begin adds the partition to pending if the coordinator must be asked about it. It fails the partition if the producer's epoch is
// outdated, or if the partition refuses transactions for now because of a new gap. It ignores other errors, because the append returns
// them later.
func (c *txnCheck) begin(tp protocol.TopicPartition, part *replica.Partition, sequence int32) {
	var v replica.Verification
	var needed bool
	var err error
	if c.usesTxnV2 {
		v, needed, err = part.BeginAdd(c.producerID, c.epoch, sequence, version2Period(c.guard.features()))
	} else {
		v, needed, err = part.BeginVerification(c.producerID, c.epoch, sequence)
	}
	switch {
	case errors.Is(err, kerr.InvalidProducerEpoch):
		c.fail(tp, kerr.InvalidProducerEpoch)
	case errors.Is(err, kerr.NotEnoughReplicas): // the gap: if the refusal ended before the append, the batch would be unverified
		c.fail(tp, kerr.CoordinatorNotAvailable)
	case needed:
		c.pending = append(c.pending, pendingCheck{tp: tp, part: part, sequence: sequence, Verification: v})
	}
}

// maxAddRounds is how often finish tries to add a partition if a marker keeps arriving during the attempt.
const maxAddRounds = 3

// finish asks the coordinator about all pending partitions at once, and stores the errors in failed. id is the
// transactional id.
//
// In version 2, a marker can arrive in a partition while the coordinator is being asked. A marker of version 2 shows by its
// producer epoch that it ends the previous transaction, and does no harm. But in a mixed cluster, a Kafka 3.9 broker may have been
// the coordinator. Its marker does not show which transaction it ends. The answer may then be outdated, so finish asks again.
func (c *txnCheck) finish(ctx context.Context, id string) {
	for round := 1; len(c.pending) > 0; round++ {
		list := c.pending
		c.pending = nil
		answers := c.askCoordinator(ctx, id, list)
		for i, p := range list {
			isInTransaction := answers[i].Err == nil
			isCurrent := p.Verification.End(isInTransaction) // false if the answer is outdated, for example by a marker
			mustAskAgain := c.usesTxnV2 && !isCurrent        // in version 1, the append checks the transaction itself
			switch {
			case !isInTransaction:
				c.fail(p.tp, answers[i].Err)
			case !mustAskAgain:
				continue
			case round < maxAddRounds:
				c.begin(p.tp, p.part, p.sequence) // puts the partition back into c.pending, for the next round
			default:
				c.fail(p.tp, kerr.ConcurrentTransactions)
			}
		}
	}
}

// askCoordinator returns the coordinator's answer for each partition of list.
func (c *txnCheck) askCoordinator(ctx context.Context, id string, list []pendingCheck) []txn.Verified {
	answers := make([]txn.Verified, len(list))
	for i := range list {
		answers[i].TopicPartition = list[i].tp
	}
	if c.usesTxnV2 {
		c.guard.verifier.Add(ctx, id, c.producerID, c.epoch, answers)
	} else {
		c.guard.verifier.Verify(ctx, id, c.producerID, c.epoch, answers)
	}
	return answers
}

func (c *txnCheck) fail(tp protocol.TopicPartition, err error) {
	if c.failed == nil {
		c.failed = map[protocol.TopicPartition]error{}
	}
	c.failed[tp] = err
}
