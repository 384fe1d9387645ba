package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol"
)

// updateMetadata updates this broker's view of the cluster.
func (h *fromController) updateMetadata(_ context.Context, r *server.Request, req *kmsg.UpdateMetadataRequest, resp *kmsg.UpdateMetadataResponse) error {
	h.lock()
	defer h.unlock()
	err := h.admit(r, req.ControllerEpoch, req.BrokerEpoch)
	if err == nil {
		err = h.replicas.Roles.ObserveController(req.ControllerEpoch)
	}
	if err != nil {
		resp.ErrorCode = h.codes.of(err)
		return nil
	}
	topics := topicUpdates(req)
	before := h.view.Snapshot()
	gone := h.view.Apply(cluster.Update{
		ControllerID:    req.ControllerID,
		ControllerEpoch: req.ControllerEpoch,
		Brokers:         liveBrokers(r.Header.Version, req.LiveBrokers),
		Topics:          topics,
	})
	// Delete the offsets before the next request, which may create a topic of the same name.
	after := h.view.Snapshot()
	change := coordinator.MetadataChange{Snapshot: after, Created: createdTopics(before, after, topics), Deleted: append(gone, h.unknownDeleted(topics)...)}
	if len(change.Created)+len(change.Deleted) > 0 {
		h.coordinators.MetadataChanged(change)
	}
	h.received.Brokers.Store(req.BrokerEpoch)
	if len(topics) > 0 {
		h.received.Partitions.Store(req.BrokerEpoch)
	}
	return nil
}

// createdTopics returns the topics of an update that are new or have new partitions.
func createdTopics(before, after *cluster.Snapshot, topics []cluster.TopicUpdate) (names []string) {
	for _, t := range topics {
		now, exists := after.Topic(t.Name)
		old, existed := before.Topic(t.Name)
		if exists && (!existed || old.ID != now.ID || len(now.Partitions) > len(old.Partitions)) {
			names = append(names, t.Name)
		}
	}
	return names
}

// unknownDeleted returns deleted partitions that this broker has not known, as after a start during the
// deletion. It leaves out partitions of a newer topic of the same name.
func (h *fromController) unknownDeleted(topics []cluster.TopicUpdate) (gone []protocol.TopicPartition) {
	s := h.view.Snapshot()
	for _, t := range topics {
		if _, later := s.Topic(t.Name); later {
			continue
		}
		for _, p := range t.Partitions {
			if p.Leader == cluster.LeaderDuringDelete {
				gone = append(gone, protocol.TopicPartition{Topic: t.Name, Partition: p.ID})
			}
		}
	}
	return gone
}

// securityProtocols are indexed by Kafka's numbers.
var securityProtocols = [...]string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}

func protocolName(n int16) string {
	if n < 0 || int(n) >= len(securityProtocols) {
		return securityProtocols[0]
	}
	return securityProtocols[n]
}

func liveBrokers(version int16, in []kmsg.UpdateMetadataRequestLiveBroker) []cluster.Broker {
	out := make([]cluster.Broker, 0, len(in))
	for _, b := range in {
		broker := cluster.Broker{ID: b.ID}
		if b.Rack != nil {
			broker.Rack, broker.EmptyRack = *b.Rack, *b.Rack == ""
		}
		if version == 0 {
			broker.Endpoints = []cluster.Endpoint{{Listener: "PLAINTEXT", Host: b.Host, Port: b.Port, SecurityProtocol: "PLAINTEXT"}}
		}
		for _, e := range b.Endpoints {
			name := e.ListenerName
			if version < 3 { // listeners were named after their protocols
				name = protocolName(e.SecurityProtocol)
			}
			broker.Endpoints = append(broker.Endpoints, cluster.Endpoint{Listener: name, Host: e.Host, Port: e.Port, SecurityProtocol: protocolName(e.SecurityProtocol)})
		}
		out = append(out, broker)
	}
	return out
}

func topicUpdates(req *kmsg.UpdateMetadataRequest) []cluster.TopicUpdate {
	var out []cluster.TopicUpdate
	for _, p := range req.PartitionStates { // before version 5
		if n := len(out); n == 0 || out[n-1].Name != p.Topic {
			out = append(out, cluster.TopicUpdate{Name: p.Topic})
		}
		t := &out[len(out)-1]
		t.Partitions = append(t.Partitions, partitionUpdate(&p))
	}
	for _, t := range req.TopicStates { // since version 5
		u := cluster.TopicUpdate{Name: t.Topic, ID: protocol.TopicID(t.TopicID), Partitions: make([]cluster.Partition, len(t.PartitionStates))}
		for i := range t.PartitionStates {
			u.Partitions[i] = partitionUpdate(&t.PartitionStates[i])
		}
		out = append(out, u)
	}
	return out
}

func partitionUpdate(p *kmsg.UpdateMetadataRequestTopicPartition) cluster.Partition {
	elr, afterUnclean := cluster.ReadTags(&p.UnknownTags)
	return cluster.Partition{
		ID: p.Partition, Leader: p.Leader, LeaderEpoch: p.LeaderEpoch,
		ISR: p.ISR, ELR: elr, Replicas: p.Replicas, OfflineReplicas: p.OfflineReplicas,
		ControllerEpoch: p.ControllerEpoch, PartitionEpoch: p.ZKVersion, AfterUnclean: afterUnclean,
	}
}
