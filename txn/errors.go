package txn

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/coordinator"
)

// These are Kafka's errors under short names. Clients get them in normal operation, so they are returned without added context.
var (
	errAbortable      error = kerr.TransactionAbortable
	errConcurrent     error = kerr.ConcurrentTransactions
	errFenced         error = kerr.ProducerFenced
	errIDMapping      error = kerr.InvalidProducerIDMapping
	errLoading        error = kerr.CoordinatorLoadInProgress
	errNotAvailable   error = kerr.CoordinatorNotAvailable
	errNotCoordinator error = kerr.NotCoordinator
	errTxnState       error = kerr.InvalidTxnState
)

// abortableError returns the error that makes a producer abort its transaction, and go on with the next one. Version 1 has no error
// for just that. After UNKNOWN_PRODUCER_ID, producers abort and then ask for a new epoch (KIP-360).
func abortableError(version2 bool) error {
	if version2 {
		return errAbortable
	}
	return kerr.UnknownProducerID
}

// refusals are errors of an append after which the records are certainly not in the log.
var refusals = []error{
	kerr.UnknownTopicOrPartition, kerr.NotEnoughReplicas, kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.InvalidFetchSize,
}

// maybeWritten reports whether the records of a failed append may be in the log.
func maybeWritten(err error) bool {
	return !slices.ContainsFunc(refusals, func(refusal error) bool { return errors.Is(err, refusal) })
}

// appendError translates an error of the log for a client, as Kafka does.
func appendError(err error) error {
	if errors.Is(err, kerr.RequestTimedOut) {
		return errNotAvailable
	}
	ifTooLarge := kerr.UnknownServerError // the result if the log refuses the records because of their size
	return coordinator.ClientError(err, ifTooLarge)
}
