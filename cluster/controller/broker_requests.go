package controller

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/cluster/updatemetadata"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/wire"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// leaderAndISRVersion is the version that leaderAndISR encodes. It is that of Kafka 3.9.
const leaderAndISRVersion = 7

// brokerSet holds the live brokers, encoded for requests. It is immutable and shared by all outboxes.
type brokerSet struct {
	live    []byte           // for UpdateMetadata
	leaders map[int32][]byte // for LeaderAndIsr: inter-broker endpoints by broker id
}

// newBrokerSet encodes brokers with all their endpoints. A broker without the inter-broker
// listener is not among the live leaders, because followers cannot reach it.
func newBrokerSet(brokers []zkmeta.LiveBroker, interBroker string) *brokerSet {
	set := &brokerSet{leaders: make(map[int32][]byte, len(brokers))}
	live := make([]cluster.Broker, len(brokers))
	for i, b := range brokers {
		live[i] = cluster.Broker{ID: b.ID, Rack: b.Rack, EmptyRack: b.EmptyRack}
		for _, e := range b.Endpoints {
			live[i].Endpoints = append(live[i].Endpoints, clusterEndpoint(e))
		}
		if e, ok := endpointOf(b, interBroker); ok {
			leader := wire.AppendInt32(nil, b.ID)
			leader = wire.AppendString(leader, e.Host, true)
			leader = wire.AppendInt32(leader, e.Port)
			set.leaders[b.ID] = wire.AppendNoTags(leader, true)
		}
	}
	set.live = updatemetadata.EncodeBrokers(live)
	return set
}

// endpointOf returns a broker's endpoint at a listener, or false if the broker does not have that listener.
func endpointOf(b zkmeta.LiveBroker, listener string) (cluster.Endpoint, bool) {
	for _, e := range b.Endpoints {
		if e.Listener == listener {
			return clusterEndpoint(e), true
		}
	}
	return cluster.Endpoint{}, false
}

func clusterEndpoint(e zkmeta.Endpoint) cluster.Endpoint {
	return cluster.Endpoint{Listener: e.Listener, Host: e.Host, Port: e.Port, SecurityProtocol: e.SecurityProtocol}
}

// request creates the request that delivers a batch to a broker.
func (b updateBatch) request(header updatemetadata.Header, brokers *brokerSet) kmsg.Request {
	switch b.kind {
	case kindLeaderAndISR:
		return b.leaderAndISR(header, brokers)
	case kindStopReplica:
		return b.stopReplica(header)
	default:
		return b.updateMetadata(header, brokers)
	}
}

// leaderAndISR creates a LeaderAndIsr request.
func (b updateBatch) leaderAndISR(header updatemetadata.Header, brokers *brokerSet) kmsg.Request {
	const headerBytes, topicBytes = 24, 24
	var topics []*topic
	byTopic := map[*topic][]role{}
	var leaders [][]byte
	named := map[int32]bool{}
	size := headerBytes
	for _, r := range b.roles {
		if byTopic[r.topic] == nil {
			topics = append(topics, r.topic)
			size += topicBytes + len(r.topic.name)
		}
		byTopic[r.topic] = append(byTopic[r.topic], r)
		size += roleBytes + len(r.encoded)
		if leader := brokers.leaders[r.leader]; leader != nil && !named[r.leader] {
			named[r.leader] = true
			leaders = append(leaders, leader)
		}
	}
	body := header.Append(make([]byte, 0, size))
	body = append(body, 0) // the type: only KRaft distinguishes full and incremental requests
	body = wire.AppendArrayLen(body, len(topics), true)
	for _, t := range topics {
		body = wire.AppendString(body, t.name, true)
		body = append(body, t.id[:]...)
		body = wire.AppendArrayLen(body, len(byTopic[t]), true)
		for _, r := range byTopic[t] {
			body = r.append(body)
		}
		body = wire.AppendNoTags(body, true)
	}
	pieces := [][]byte{body, wire.AppendArrayLen(nil, len(leaders), true)}
	pieces = append(pieces, leaders...)
	pieces = append(pieces, wire.AppendNoTags(nil, true))
	return &peer.Encoded{Request: &kmsg.LeaderAndISRRequest{Version: leaderAndISRVersion}, Body: pieces}
}

// updateMetadata creates an UpdateMetadata request with the live brokers and the batch's partitions.
func (b updateBatch) updateMetadata(header updatemetadata.Header, brokers *brokerSet) kmsg.Request {
	req := b.part
	if b.kind != kindWholeState {
		req.Topics = []updatemetadata.Topics{encodeChanges(b.changes)}
	}
	req.Header, req.Brokers = header, brokers.live
	return &peer.Encoded{Request: &kmsg.UpdateMetadataRequest{Version: updatemetadata.Version}, Body: req.Body()}
}

func (b updateBatch) stopReplica(header updatemetadata.Header) kmsg.Request {
	req := kmsg.NewPtrStopReplicaRequest()
	req.ControllerID, req.ControllerEpoch, req.BrokerEpoch = header.ControllerID, header.ControllerEpoch, header.BrokerEpoch
	topics := map[string]int{}
	for _, e := range b.stops {
		topic := protocol.TopicEntry(&req.Topics, topics, e.key.Topic, func() kmsg.StopReplicaRequestTopic {
			return kmsg.StopReplicaRequestTopic{Topic: e.key.Topic}
		})
		state := kmsg.NewStopReplicaRequestTopicPartitionState()
		state.Partition, state.LeaderEpoch, state.Delete = e.key.Partition, e.value.leaderEpoch, e.value.remove
		topic.PartitionStates = append(topic.PartitionStates, state)
	}
	return req
}
