package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/txn"
)

// initProducerID gives producers their ids and epochs. The transaction coordinator does so for
// producers with a transactional id.
func (h *txnHandlers) initProducerID(
	ctx context.Context, r *server.Request, req *kmsg.InitProducerIDRequest, resp *kmsg.InitProducerIDResponse,
) error {
	result := txn.InitResult{ProducerID: txn.NoProducerID, Epoch: txn.NoEpoch, Err: refuseProducer(r, req.TransactionalID)}
	// A request has both an old id and an old epoch, or neither. Before version 3 it never has them.
	hasID := req.ProducerID != txn.NoProducerID
	hasEpoch := req.ProducerEpoch != txn.NoEpoch
	var err error // unlike result.Err, this is not sent: it means that the connection has ended
	switch {
	case result.Err != nil: // refuseProducer has refused the sender
	case hasID != hasEpoch:
		result.Err = kerr.InvalidRequest
	case req.TransactionalID == nil: // an idempotent producer
		result, err = h.initIdempotent(ctx)
	default:
		result, err = h.initTransactional(ctx, r, req)
	}
	if err != nil {
		return err
	}
	resp.ProducerID = result.ProducerID
	resp.ProducerEpoch = result.Epoch
	resp.ErrorCode = h.codes.of(result.Err)
	if r.Header.Version < 4 { // these versions know PRODUCER_FENCED only as INVALID_PRODUCER_EPOCH
		resp.ErrorCode = olderFenced(resp.ErrorCode)
	}
	return nil
}

// refuseProducer returns an error if the sender may not get a producer id. A producer without a transactional id needs
// either the right IdempotentWrite on the cluster, or the right to write to at least one topic (KIP-679).
func refuseProducer(r *server.Request, transactionalID *string) error {
	switch {
	case transactionalID != nil && !authorizeOne(r, acl.Write, acl.TransactionalID, *transactionalID):
		return kerr.TransactionalIDAuthorizationFailed
	case transactionalID == nil && !r.AllowsCluster(acl.IdempotentWrite) && !r.AuthorizeSome(acl.Write, acl.Topic):
		return kerr.ClusterAuthorizationFailed
	}
	return nil
}

// initIdempotent returns a new id for a producer without transactions. A producer that sends its old id
// (KIP-360) gets a new one, too: its sequence numbers start again, and there is nothing to fence.
func (h *txnHandlers) initIdempotent(ctx context.Context) (txn.InitResult, error) {
	// Next may have to ask the controller for a block of ids. idSlots limits how many requests wait for that.
	if err := h.idSlots.Acquire(ctx); err != nil {
		return txn.InitResult{}, err
	}
	defer h.idSlots.Release()
	id, err := h.ids.Next(ctx)
	if err != nil {
		return txn.InitResult{ProducerID: txn.NoProducerID, Epoch: txn.NoEpoch, Err: err}, nil // the client gets this error
	}
	return txn.InitResult{ProducerID: id}, nil
}

func (h *txnHandlers) initTransactional(ctx context.Context, r *server.Request, req *kmsg.InitProducerIDRequest) (txn.InitResult, error) {
	q := txn.InitRequest{
		ID:         *req.TransactionalID,
		TimeoutMS:  req.TransactionTimeoutMillis,
		ProducerID: req.ProducerID,
		Epoch:      req.ProducerEpoch,
		// A mirror copies batches with their producer ids. These ids are below this bound, and the coordinator gives none to a new
		// producer.
		OldProducers: mirrorconfig.OldProducerIDBound(h.settings.Broker().Mirrors),
	}
	resultIfStopping := txn.InitResult{ProducerID: txn.NoProducerID, Epoch: txn.NoEpoch, Err: kerr.NotCoordinator}
	return await(ctx, r, resultIfStopping, func(respond func(txn.InitResult)) { h.txns.InitProducerID(q, respond) })
}
