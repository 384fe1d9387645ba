package api

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/txn"
)

// endTxn commits or aborts transactions. It responds when the coordinator has stored the decision. The
// markers are written to the partitions afterwards.
func (h *txnHandlers) endTxn(ctx context.Context, r *server.Request, req *kmsg.EndTxnRequest, resp *kmsg.EndTxnResponse) error {
	if !authorizeOne(r, acl.Write, acl.TransactionalID, req.TransactionalID) {
		resp.ErrorCode = kerr.TransactionalIDAuthorizationFailed.Code
		return nil
	}
	// h.stalled watches for producers that hang in the middle of a transaction. This one needs no more watching.
	h.stalled.ending(req.TransactionalID, req.Commit)
	if r.Header.Version >= firstEndVersionWithTxnV2 { // "TxnV2" is version 2 of the transaction protocol (KIP-890)
		return h.endVersion2(ctx, r, req, resp)
	}
	// err is set only if the connection has ended during the wait.
	responseErr, err := awaitError(ctx, r, func(respond func(error)) {
		h.txns.End(req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit, respond)
	})
	resp.ErrorCode = h.codes.transactionCode(r.Header.Version, responseErr)
	return err
}

// endVersion2 ends a version 2 transaction, and responds with the producer id and epoch for the next transaction.
//
// While the cluster has a broker without version 2, the response waits until the markers are written. If such a broker got a
// batch of the next transaction before the marker, it would count that batch as a part of the old transaction.
func (h *txnHandlers) endVersion2(ctx context.Context, r *server.Request, req *kmsg.EndTxnRequest, resp *kmsg.EndTxnResponse) error {
	// The coordinator returns a producer id and an epoch, as it does for InitProducerId, so the result has the type InitResult.
	resultIfStopping := txn.InitResult{ProducerID: txn.NoProducerID, Epoch: txn.NoEpoch, Err: kerr.NotCoordinator}
	end := func(respond func(txn.InitResult)) {
		h.txns.EndVersion2(req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit, respond)
	}
	result, err := await(ctx, r, resultIfStopping, end)
	ended := err == nil && result.Err == nil
	if ended && h.features().Levels[feature.Transaction] < txn.Version2 {
		// To wait for the markers, repeat the request. The coordinator answers a repetition only after it has written them.
		var again txn.InitResult
		again, err = await(ctx, r, resultIfStopping, end)
		// After a temporary error the markers may still be missing, so the client gets that error and retries. Any other error
		// means that the markers are written and a new producer has taken over, so the first result stands.
		if kerr.IsRetriable(again.Err) || errors.Is(again.Err, kerr.ConcurrentTransactions) {
			result = again
		}
	}
	resp.ErrorCode = h.codes.of(result.Err)
	resp.ProducerID = result.ProducerID
	resp.ProducerEpoch = result.Epoch
	return err
}
