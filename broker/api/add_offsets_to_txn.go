package api

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// addOffsetsToTxn adds the partition of __consumer_offsets that has a group's offsets to a
// transaction.
func (h *txnHandlers) addOffsetsToTxn(
	ctx context.Context, r *server.Request, req *kmsg.AddOffsetsToTxnRequest, resp *kmsg.AddOffsetsToTxnResponse,
) error {
	responseErr, err := h.addOffsets(ctx, r, req)
	resp.ErrorCode = h.codes.transactionCode(r.Header.Version, responseErr)
	return err
}

// responseErr is for the client, and err closes the connection.
func (h *txnHandlers) addOffsets(ctx context.Context, r *server.Request, req *kmsg.AddOffsetsToTxnRequest) (responseErr, err error) {
	if !authorizeOne(r, acl.Write, acl.TransactionalID, req.TransactionalID) {
		return kerr.TransactionalIDAuthorizationFailed, nil
	}
	if !authorizeOne(r, acl.Read, acl.Group, req.Group) {
		return kerr.GroupAuthorizationFailed, nil
	}
	n, err := h.groups.PartitionFor(ctx, req.Group)
	if errors.Is(err, kerr.CoordinatorNotAvailable) {
		// __consumer_offsets does not exist yet. FindCoordinator would create it, but producers
		// look for the group's coordinator only after this request. So create it here, and wait a moment until it is loaded.
		h.findCoordinator.create(ctx, r, protocol.ConsumerOffsetsTopic, h.groups.AwaitLoaded)
		n, err = h.groups.PartitionFor(ctx, req.Group)
	}
	if err != nil {
		return err, nil
	}
	partition := []protocol.TopicPartition{{Topic: protocol.ConsumerOffsetsTopic, Partition: n}}
	responseErr, err = awaitError(ctx, r, func(respond func(error)) {
		h.txns.AddPartitions(req.TransactionalID, req.ProducerID, req.ProducerEpoch, partition, respond)
	})
	if responseErr == nil && err == nil {
		// After this request, librdkafka may wait forever for a group coordinator that is gone. So h.stalled watches the transaction.
		// If it makes no progress and the coordinator may have moved, h.stalled closes this connection, and the client looks again.
		h.stalled.watch(ctx, r.Conn(), req.TransactionalID, req.Group, partition[0])
	}
	return responseErr, err
}
