package api

import (
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// noOperations is Kafka's value for a field of authorized operations if the client did not ask for them.
const noOperations int32 = -2147483648

// operationsOnCluster returns the client's authorized operations on the cluster, one bit for each. There are none without the
// right to describe it.
func operationsOnCluster(r *server.Request) int32 {
	if !r.AuthorizeCluster(acl.Describe) {
		return 0
	}
	return r.Operations(acl.Cluster, acl.ClusterName)
}

// rackPtr returns the rack for a response, nil if there is none. EmptyRack marks a broker that has a rack with the name "".
func rackPtr(b cluster.Broker) *string {
	if b.Rack == "" && !b.EmptyRack {
		return nil
	}
	return &b.Rack
}

// reachable returns a broker and its endpoint on the listener that received the request. Other endpoints may not be reachable
// for the client. The last result is false if the broker is not live, or has no such listener.
func reachable(s *cluster.Snapshot, id int32, listener string) (cluster.Broker, cluster.Endpoint, bool) {
	b, ok := s.Broker(id)
	if !ok {
		return b, cluster.Endpoint{}, false
	}
	e, ok := b.Endpoint(listener)
	return b, e, ok
}

// hints collects the current leaders of partitions that this broker does not lead, and the
// endpoints of these leaders (KIP-951), for one response.
type hints struct {
	snapshot *cluster.Snapshot
	listener string
	nodes    []nodeEndpoint
}

// leader returns the hint for a partition, which is the id and the epoch of its leader, and adds that leader's endpoint to
// h.nodes. The id is −1 if no leader is known.
//
// hosted is the replica on this broker, or nil. It can learn of a new leader before h.snapshot does, so the hint comes from
// whichever of the two has the newer leader epoch.
func (h *hints) leader(tp protocol.TopicPartition, hosted *replica.Partition) leaderHint {
	p, ok := h.snapshot.Partition(tp)
	if !ok {
		return noHint
	}
	hint := leaderHint{p.Leader, p.LeaderEpoch}
	if hosted != nil {
		if id, epoch := hosted.Leader(); epoch > hint.epoch {
			hint = leaderHint{id, epoch}
		}
	}
	h.remember(hint.id)
	return hint
}

// remember adds the endpoint of a broker, unless it is listed already or unreachable.
func (h *hints) remember(id int32) {
	for _, n := range h.nodes {
		if n.id == id {
			return
		}
	}
	if b, e, ok := reachable(h.snapshot, id, h.listener); ok {
		h.nodes = append(h.nodes, nodeEndpoint{id: id, host: e.Host, port: e.Port, rack: rackPtr(b)})
	}
}
