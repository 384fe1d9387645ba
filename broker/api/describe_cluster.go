package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
)

// The endpoint types of a request (KIP-919).
const (
	brokersEndpoint     = 1
	controllersEndpoint = 2 // only KRaft has it
)

func (h *metadata) describeCluster(
	_ context.Context, r *server.Request, req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse,
) error {
	// From version 1 on, a client says whether it wants the brokers or KRaft's controllers. There are only brokers here.
	if r.Header.Version >= 1 && req.EndpointType != brokersEndpoint {
		if req.EndpointType == controllersEndpoint {
			resp.ErrorCode = kerr.MismatchedEndpointType.Code
			resp.ErrorMessage = stringPtr("The request was sent to an endpoint of type BROKER, " +
				"but we wanted an endpoint of type CONTROLLER")
		} else {
			resp.ErrorCode = kerr.UnsupportedEndpointType.Code
			resp.ErrorMessage = stringPtr(fmt.Sprintf("Unsupported endpoint type %d", req.EndpointType))
		}
		return nil
	}
	s := h.view.Snapshot()
	resp.ClusterID = h.clusterID
	resp.ControllerID = s.ControllerID()
	for _, b := range s.Brokers() {
		if e, ok := b.Endpoint(r.Listener.Name); ok { // the client gets the addresses of the listener that it uses
			resp.Brokers = append(resp.Brokers, kmsg.DescribeClusterResponseBroker{
				NodeID: b.ID,
				Host:   e.Host,
				Port:   e.Port,
				Rack:   rackPtr(b),
			})
		}
	}
	if req.IncludeClusterAuthorizedOperations {
		resp.ClusterAuthorizedOperations = operationsOnCluster(r)
	}
	return nil
}
