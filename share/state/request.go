package state

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// Op is what a request does with the state of a share-partition.
type Op int8

const (
	OpInitialize Op = iota // replaces the state by a new one with StateEpoch and StartOffset
	OpRead                 // returns the state, and fences the leaders with an epoch below LeaderEpoch
	OpWrite                // applies the Update
	OpDelete               // deletes the state
	OpSummary              // returns the state without its batches
	// OpReset goes to the leader of the partition instead of the coordinator. It says that the state
	// was replaced or deleted.
	OpReset
)

// timeout returns how long a client repeats a request; limit is the usual time. It is short for OpSummary and OpReset, because
// an operator waits for them and should get a response even if one broker is down.
func (op Op) timeout(limit time.Duration) time.Duration {
	if op == OpSummary || op == OpReset {
		return min(limit, 3*time.Second)
	}
	return limit
}

// Request is a request about one share-partition.
type Request struct {
	Op     Op
	Key    Key
	Update // has the epochs and the start offset for all kinds of requests, and the batches for OpWrite
	// Guarded makes a request stricter than in Kafka, so that a late or repeated request cannot damage a newer state:
	//   - A guarded OpInitialize does not replace a state that exists.
	//   - A guarded OpWrite must have exactly the stored state epoch. It is also refused if no OpRead has read the state since
	//     it was initialized.
	Guarded bool
	// paged says that an OpRead takes a large state in pages. It asks for the page that begins at pageOffset.
	paged      bool
	pageOffset int64
	malformed  bool // the decoder could not read a tagged field of the request, so validate refuses it
	// Respond is called once, when no lock is held. It must not block.
	Respond func(Result)
}

// Result is the response to a Request.
type Result struct {
	Summary         // set for OpRead and OpSummary
	Batches []Batch // set for OpRead
	Full    bool    // set for OpWrite: the state is near its size or memory limit, so the leader should deliver no new records
	Err     error
	pages   []page // set instead of Batches if the state is read in pages
}

// noState is the summary of a share-partition that is not initialized.
var noState = Summary{StartOffset: NoOffset, CompleteCount: -1}

// errResponse says that a tagged field of a response cannot be read.
var errResponse = apierror.New(kerr.UnknownServerError, "The response of the share coordinator is malformed.")

// maxUpdateBatches is the number of batches that one write may have.
const maxUpdateBatches = 20_000

// validate returns an error that wraps kerr.InvalidRequest if no state could accept the request.
func (r *Request) validate() error {
	switch {
	case r.Key.Group == "" || len(r.Key.Group) > coordinator.MaxString:
		return apierror.New(kerr.InvalidRequest, "The group id must have 1 to %d bytes.", coordinator.MaxString)
	case r.malformed:
		return apierror.New(kerr.InvalidRequest, "A tagged field of the partition is malformed.")
	case r.Key.Partition < 0:
		return apierror.New(kerr.InvalidRequest, "The partition must not be negative.")
	case r.StartOffset < NoOffset:
		return apierror.New(kerr.InvalidRequest, "The start offset must be at least -1.")
	case len(r.Batches) > maxUpdateBatches:
		return apierror.New(kerr.InvalidRequest, "A write may have at most %d batches.", maxUpdateBatches)
	}
	for _, b := range r.Batches {
		isKnownState := Available <= b.State && b.State <= Archived
		if !b.valid() || !isKnownState || b.Count < 0 {
			return apierror.New(kerr.InvalidRequest,
				"The batch from %d to %d with state %d and delivery count %d is not valid.", b.First, b.Last, b.State, b.Count)
		}
	}
	return nil
}

// isCheck reports whether the request is a write that changes nothing. A leader sends such a write to find out whether its
// epochs are still valid.
func (r *Request) isCheck() bool {
	return r.Op == OpWrite && r.Guarded && r.StartOffset == NoOffset && len(r.Batches) == 0
}

// appendError translates the error of an append to __share_group_state for a client. After NotCoordinator and
// CoordinatorNotAvailable the client tries again. A state that is too large gets an error that ends the retries.
func appendError(err error) error {
	switch {
	case errors.Is(err, kerr.NotCoordinator), errors.Is(err, kerr.NotLeaderForPartition), errors.Is(err, kerr.KafkaStorageError):
		return kerr.NotCoordinator
	case errors.Is(err, kerr.MessageTooLarge), errors.Is(err, kerr.RecordListTooLarge):
		return apierror.New(kerr.UnknownServerError, "The state is larger than max.message.bytes of __share_group_state.")
	}
	return kerr.CoordinatorNotAvailable
}
