package api

import (
	"fmt"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/internal/coordinators"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// fromController handles the requests of controllers: LeaderAndIsr, UpdateMetadata and StopReplica.
// They are handled one at a time, in the order in which they were sent. Three kinds of outdated requests are refused:
//
//   - A request of an earlier controller. Package replica checks that.
//   - A request for an earlier registration of this broker, which has a lower broker epoch.
//   - A request that arrives late, on a connection that the controller has since replaced. The controller has sent its
//     content again, or has sent newer content. The request itself cannot show this, because the list of live brokers in
//     UpdateMetadata has no version.
type fromController struct {
	brokerEpoch  func() int64
	registered   <-chan struct{}
	view         *cluster.View
	replicas     *replica.Replicas
	coordinators *coordinators.Set
	codes        errorCodes
	received     *Received

	roleRefusals, stopRefusals refusalLog // log the partitions for which LeaderAndIsr or StopReplica fails

	// busy is the lock that a request holds, and guards the fields below. StopReplica can wait for ZooKeeper while it holds
	// the lock. It is no mutex, because a goroutine that waits for a mutex would stop the simulated clock of tests.
	busy   *budget.Slots
	epoch  int32  // the epoch of the latest controller
	client string // client id of the latest controller
	newest uint64 // number of the latest connection of this client; later connections have higher numbers
}

// Received has the broker epochs that the controller's latest requests were addressed to. A broker that has registered
// again is up to date when these have reached its new epoch.
type Received struct {
	// Brokers is the epoch in the last UpdateMetadata request. If the cluster's state comes in several requests, only the
	// final one counts.
	Brokers atomic.Int64
	// Partitions is the epoch in the last UpdateMetadata request that has brought states of partitions. A request that only deletes
	// partitions does not set it: the controller sends that ahead of the cluster's whole state, so the broker is not up to date yet.
	Partitions atomic.Int64
	// Roles is the epoch in the last LeaderAndIsr request.
	Roles atomic.Int64
}

// waitIdle waits until the current request, if any, has taken full effect. It is not enough to see a change in h.view: the view
// shows the deletion of a topic, for example, before the group coordinator has removed the topic's offsets.
func (h *fromController) waitIdle() {
	h.busy.Take()
	defer h.busy.Release()
}

// admit refuses a request that is unauthorized, is for an earlier registration, or arrives late. It also remembers the latest
// controller and its connection. The caller holds the lock.
func (h *fromController) admit(r *server.Request, controllerEpoch int32, brokerEpoch int64) error {
	if err := clusterError(r, acl.ClusterAction); err != nil {
		return err
	}
	// Before its first registration, the broker cannot tell whether a request is meant for its previous process. It would then go on
	// as the leader in that process's leader epoch, although a power failure may have shortened its log.
	if h.brokerEpoch() == -1 {
		select {
		case <-h.registered:
		case <-r.Draining():
			return fmt.Errorf("the broker stops before it has registered: %w", kerr.StaleBrokerEpoch)
		}
	}
	// Old versions of the requests have no broker epoch, which shows as −1. An epoch above the current one is valid: this broker
	// has just registered again, and the controller has learned the new epoch first.
	if current := h.brokerEpoch(); brokerEpoch != -1 && brokerEpoch < current {
		return fmt.Errorf("request for broker epoch %d, the current one is %d: %w", brokerEpoch, current, kerr.StaleBrokerEpoch)
	}
	client := r.Header.ClientID
	connection := r.Connection()
	switch {
	case controllerEpoch < h.epoch:
		// Package replica will refuse this request of an earlier controller. Here it only must not be remembered as the latest.
		return nil
	case controllerEpoch == h.epoch && client == h.client && connection < h.newest:
		return fmt.Errorf("request of controller epoch %d arrived late, on a connection that the controller has replaced: %w",
			controllerEpoch, kerr.StaleControllerEpoch)
	}
	h.epoch = controllerEpoch
	h.client = client
	h.newest = connection
	return nil
}
