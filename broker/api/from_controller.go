package api

import (
	"fmt"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/internal/coordinators"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// fromController handles the requests of controllers: LeaderAndIsr, UpdateMetadata and StopReplica.
// They are handled one at a time, in the order in which they were sent. Requests for an earlier
// registration of this broker are refused here, and requests of earlier controllers in package
// replica.
//
// A controller uses one connection to each broker at a time. A request that arrives late, on an
// earlier connection, is refused, because the controller has sent its content again, or the content is
// outdated. Only the connection shows this: the list of live brokers in UpdateMetadata has no version.
type fromController struct {
	brokerEpoch  func() int64
	view         *cluster.View
	replicas     *replica.Replicas
	coordinators *coordinators.Set
	codes        codes
	received     *Received

	roleRefusals, stopRefusals refusalLog

	// busy is the lock that a request holds. StopReplica can wait for ZooKeeper, and a mutex would then stop the
	// clock of a simulation.
	busy   chan struct{}
	epoch  int32  // of the latest controller
	client string // client id of the latest controller
	newest uint64 // number of the latest connection of this client
}

// Received has the broker epochs of the controller's latest requests. They show whether a broker that has registered
// again is up to date.
type Received struct {
	Brokers    atomic.Int64 // of an UpdateMetadata request; of a state in parts, only the last counts
	Partitions atomic.Int64 // of such a request with states of partitions; deletions come before the whole state
	Roles      atomic.Int64 // of a LeaderAndIsr request
}

func (h *fromController) lock()   { h.busy <- struct{}{} }
func (h *fromController) unlock() { <-h.busy }

// waitIdle waits until the current request, if any, has taken full effect. The cluster view shows
// some changes before the coordinators know them.
func (h *fromController) waitIdle() {
	h.lock()
	defer h.unlock()
}

// admit checks the sender's right, the broker epoch and the connection of a request. A broker epoch of
// −1, which versions without the field have, is not checked. An epoch above the current one is valid: this
// broker has registered again, and will soon know it. The caller holds the lock.
func (h *fromController) admit(r *server.Request, controllerEpoch int32, brokerEpoch int64) error {
	if err := clusterError(r, acl.ClusterAction); err != nil {
		return err
	}
	if current := h.brokerEpoch(); brokerEpoch != -1 && brokerEpoch < current {
		return fmt.Errorf("request for broker epoch %d, the current one is %d: %w", brokerEpoch, current, kerr.StaleBrokerEpoch)
	}
	client, connection := r.Header.ClientID, r.Connection()
	switch {
	case controllerEpoch < h.epoch: // package replica refuses it
		return nil
	case controllerEpoch == h.epoch && client == h.client && connection < h.newest:
		return fmt.Errorf("request of controller epoch %d arrived late, on a connection that the controller has replaced: %w", controllerEpoch, kerr.StaleControllerEpoch)
	}
	h.epoch = controllerEpoch
	h.client = client
	h.newest = connection
	return nil
}
