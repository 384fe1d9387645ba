package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// Only the controller serves AllocateProducerIDs (KIP-730).
func (h *controllerHandlers) allocateProducerIDs(
	ctx context.Context, r *server.Request, req *kmsg.AllocateProducerIDsRequest, resp *kmsg.AllocateProducerIDsResponse,
) error {
	if err := clusterError(r, acl.ClusterAction); err != nil {
		resp.ErrorCode = h.codes.of(err)
		return nil
	}
	first, n, err := h.controller.AllocateProducerIDs(ctx, req.BrokerID, req.BrokerEpoch)
	if err != nil {
		resp.ErrorCode = h.codes.of(err)
		return nil
	}
	resp.ProducerIDStart = first
	resp.ProducerIDLen = n
	return nil
}
