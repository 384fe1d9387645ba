package txn

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
)

// This file has the coordinator's entry points for producers' requests. Most of them build a request and call submit, which checks
// its names and calls dispatch. That passes it to the state machine of its transactional id. The result comes through the callback
// respond, which may be called later.

// InitRequest is an InitProducerId request with a transactional id.
type InitRequest struct {
	ID        string
	TimeoutMS int32 // the longest time that a transaction may be open
	// ProducerID and Epoch are those that the producer has already (KIP-360), or NoProducerID and
	// NoEpoch.
	ProducerID int64
	Epoch      int16
	// OldProducers is the lowest producer id that a new producer may get. A lower id could clash with that of another cluster's
	// producer: a mirror may have copied its batches, and it may move here and keep its id.
	OldProducers int64
}

// InitResult is the result of an InitRequest, and of EndVersion2. The other requests use it internally, for its Err alone.
type InitResult struct {
	ProducerID int64 // NoProducerID if there is an error
	Epoch      int16
	Err        error
}

// InitProducerID handles an InitProducerId request. Errors are kerr.InvalidRequest,
// InvalidTransactionTimeout, ProducerFenced (INVALID_PRODUCER_EPOCH before request version 4),
// ConcurrentTransactions, CoordinatorNotAvailable, CoordinatorLoadInProgress, NotCoordinator,
// UnknownServerError, and those of Config.NextProducerID.
func (c *Coordinator) InitProducerID(q InitRequest, respond func(InitResult)) {
	r := &request{
		op:                opInit,
		id:                q.ID,
		producerID:        q.ProducerID,
		epoch:             q.Epoch,
		timeoutMS:         q.TimeoutMS,
		minProducerID:     q.OldProducers,
		fetchedProducerID: NoProducerID,
		respond:           respond,
	}
	if err := c.checkInitRequest(q); err != nil {
		r.refuse(err)
		return
	}
	c.dispatch(r)
}

func (c *Coordinator) checkInitRequest(q InitRequest) error {
	if (q.ProducerID == NoProducerID) != (q.Epoch == NoEpoch) { // either both must be set, or neither
		return kerr.InvalidRequest
	}
	if err := checkID(q.ID); err != nil {
		return err
	}
	if q.TimeoutMS <= 0 || time.Duration(q.TimeoutMS)*time.Millisecond > c.settings.MaxTimeout {
		return kerr.InvalidTransactionTimeout
	}
	return nil
}

// AddPartitions handles an AddPartitionsToTxn request for one transaction. It also handles
// AddOffsetsToTxn, with the group's partition of __consumer_offsets. The caller must have checked
// that the partitions exist, and must not use the slice afterwards. Errors are
// kerr.InvalidRequest, InvalidProducerIDMapping, ProducerFenced (INVALID_PRODUCER_EPOCH before
// request version 2), ConcurrentTransactions, CoordinatorNotAvailable, CoordinatorLoadInProgress,
// NotCoordinator, UnknownServerError.
func (c *Coordinator) AddPartitions(id string, producerID int64, epoch int16, partitions []protocol.TopicPartition, respond func(error)) {
	c.submit(&request{op: opAdd, id: id, producerID: producerID, epoch: epoch, partitions: sorted(partitions), respond: onlyError(respond)})
}

// AddPartitionsForBroker is AddPartitions for a version 2 transaction, in a request from the leader of
// the partitions. The leader batches several transactions in one request. So if this transactional id
// is busy, the call waits only briefly before it fails, and does not hold up the others.
func (c *Coordinator) AddPartitionsForBroker(
	id string, producerID int64, epoch int16, partitions []protocol.TopicPartition, respond func(error),
) {
	c.submit(&request{
		op:         opAdd,
		id:         id,
		producerID: producerID,
		epoch:      epoch,
		partitions: sorted(partitions),
		version2:   true,
		batched:    true,
		respond:    onlyError(respond),
	})
}

// Verify handles an AddPartitionsToTxn request that only verifies partitions (KIP-890). It sets the
// Err of each partition that is not in the transaction. A returned error applies to all partitions,
// and is one of those of AddPartitions.
func (c *Coordinator) Verify(id string, producerID int64, epoch int16, partitions []Verified) error {
	if err := checkID(id); err != nil {
		return err
	}
	e, err := c.ids.Get(id)
	switch {
	case err != nil:
		return err
	case e == nil:
		return errIDMapping // the transactional id is unknown
	}
	t := e.Lock()
	defer e.Unlock()
	return t.verify(producerID, epoch, partitions)
}

// End handles EndTxn in request versions below 5. It responds when the decision is in the log,
// before the markers are written. Errors are those of AddPartitions, and kerr.InvalidTxnState.
func (c *Coordinator) End(id string, producerID int64, epoch int16, commit bool, respond func(error)) {
	c.submit(&request{op: opEnd, id: id, producerID: producerID, epoch: epoch, commit: commit, respond: onlyError(respond)})
}

// EndVersion2 ends a version 2 transaction: it handles EndTxn in request versions from 5 on. The result has the producer id and
// epoch of the next transaction. Errors are those of End and of Config.NextProducerID. Like End, it responds when the decision is in
// the log. If the client repeats the request while the markers are being written, the repetition waits for them.
func (c *Coordinator) EndVersion2(id string, producerID int64, epoch int16, commit bool, respond func(InitResult)) {
	c.submit(&request{
		op:                opEnd,
		id:                id,
		producerID:        producerID,
		epoch:             epoch,
		commit:            commit,
		version2:          true,
		fetchedProducerID: NoProducerID,
		respond:           respond,
	})
}

func onlyError(respond func(error)) func(InitResult) { return func(r InitResult) { respond(r.Err) } }
