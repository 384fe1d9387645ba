package api

//lint:file-ignore ST1005 the texts of errors are Kafka's

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Before the first batch of a transaction is appended, a txn.Verifier asks the coordinator whether the partition is part of that
// transaction (KIP-890). This file translates its errors into those that producers expect.

// The first versions of Produce and TxnOffsetCommit that have the error TRANSACTION_ABORTABLE.
const (
	firstProduceVersionWithAbortable = 11
	firstCommitVersionWithAbortable  = 4
)

// translateVerifyError translates an error of txn.Verifier for a producer. knowsAbortable says that the request's version has the
// error TRANSACTION_ABORTABLE. Older versions get INVALID_TXN_STATE instead.
func translateVerifyError(err error, knowsAbortable bool) error {
	switch {
	case errors.Is(err, kerr.ProducerFenced):
		return kerr.InvalidProducerEpoch
	case errors.Is(err, kerr.TransactionAbortable) && !knowsAbortable:
		return kerr.InvalidTxnState
	}
	return err
}

// retriable are the errors after which a producer should send its records again. Producers do not expect these errors in a
// Produce response, so Kafka sends NOT_ENOUGH_REPLICAS instead. That error makes a producer retry without looking for
// another leader.
var retriable = []*kerr.Error{
	kerr.ConcurrentTransactions, kerr.NetworkException, kerr.CoordinatorLoadInProgress, kerr.CoordinatorNotAvailable, kerr.NotCoordinator,
	kerr.OperationNotAttempted, // the coordinator does not know another partition of the request yet
}

// produceErrorAfterVerify translates an error of txn.Verifier for a Produce response, with Kafka's error messages.
func produceErrorAfterVerify(err error, version int16) error {
	if version >= firstProduceVersionWithTxnV2 && errors.Is(err, kerr.ConcurrentTransactions) { // these producers expect this error
		return kerr.ConcurrentTransactions
	}
	for _, e := range retriable {
		if errors.Is(err, e) {
			return fmt.Errorf("Unable to verify the partition has been added to the transaction. Underlying error: %s: %w",
				e.Message, kerr.NotEnoughReplicas)
		}
	}
	err = translateVerifyError(err, version >= firstProduceVersionWithAbortable)
	if errors.Is(err, kerr.InvalidTxnState) {
		return fmt.Errorf("Partition was not added to the transaction: %w", kerr.InvalidTxnState)
	}
	return err
}
