package controller

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/cluster/updatemetadata"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/wire"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file encodes the controller's requests to a broker: LeaderAndIsr, UpdateMetadata and StopReplica. An updateBatch is the content
// of one request.
//
// LeaderAndIsr and UpdateMetadata requests are put together from pieces that are encoded once for all brokers. In the calls of
// package wire, the last argument, true, selects the encoding of flexible versions.

// leaderAndISRVersion is the version that leaderAndISR encodes. It is that of Kafka 3.9.
const leaderAndISRVersion = 7

// brokerSet holds the live brokers, encoded for requests. It is immutable, so the requests to all brokers can share it.
type brokerSet struct {
	live    []byte           // for UpdateMetadata
	leaders map[int32][]byte // for LeaderAndIsr: inter-broker endpoints by broker id
}

// newBrokerSet encodes brokers with all their endpoints. interBroker is the name of the inter-broker listener. A broker without
// that listener is left out of brokerSet.leaders, because followers cannot reach it.
func newBrokerSet(brokers []zkmeta.LiveBroker, interBroker string) *brokerSet {
	set := &brokerSet{leaders: make(map[int32][]byte, len(brokers))}
	live := make([]cluster.Broker, len(brokers))
	for i, b := range brokers {
		live[i] = cluster.Broker{ID: b.ID, Rack: b.Rack, EmptyRack: b.EmptyRack}
		for _, e := range b.Endpoints {
			live[i].Endpoints = append(live[i].Endpoints, cluster.RegisteredEndpoint(e))
		}
		if e, ok := cluster.EndpointOf(b, interBroker); ok {
			leader := wire.AppendInt32(nil, b.ID)
			leader = wire.AppendString(leader, e.Host, true)
			leader = wire.AppendInt32(leader, e.Port)
			set.leaders[b.ID] = wire.AppendNoTags(leader, true)
		}
	}
	set.live = updatemetadata.EncodeBrokers(live)
	return set
}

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

func (b updateBatch) leaderAndISR(header updatemetadata.Header, brokers *brokerSet) kmsg.Request {
	const headerBytes, topicBytes = 24, 24 // estimates, only for the capacity of the buffer
	topics := byTopic(slices.Clone(b.roles))
	size := headerBytes
	for _, roles := range topics {
		size += topicBytes + len(roles[0].topic.name)
		for _, r := range roles {
			size += roleBytes + len(r.encoded) + len(r.tags)
		}
	}
	body := header.Append(make([]byte, 0, size))
	body = append(body, 0) // the type: only KRaft distinguishes full and incremental requests
	body = wire.AppendArrayLen(body, len(topics), true)
	for _, roles := range topics {
		body = wire.AppendString(body, roles[0].topic.name, true)
		body = append(body, roles[0].topic.id[:]...)
		body = wire.AppendArrayLen(body, len(roles), true)
		for _, r := range roles {
			body = r.append(body)
		}
		body = wire.AppendNoTags(body, true)
	}
	endOfRequest := wire.AppendNoTags(nil, true)
	pieces := [][]byte{body, brokers.encodeLeaders(b.roles), endOfRequest}
	return &peer.Encoded{Request: &kmsg.LeaderAndISRRequest{Version: leaderAndISRVersion}, Body: pieces}
}

func byTopic(roles []role) (topics [][]role) {
	slices.SortStableFunc(roles, func(a, b role) int { return strings.Compare(a.topic.name, b.topic.name) })
	for len(roles) > 0 {
		n := 1
		for n < len(roles) && roles[n].topic == roles[0].topic {
			n++
		}
		topics = append(topics, roles[:n])
		roles = roles[n:]
	}
	return topics
}

// encodeLeaders encodes an array with the endpoints of the live leaders that the roles name.
func (s *brokerSet) encodeLeaders(roles []role) []byte {
	named := map[int32]bool{}
	var leaders []byte
	for _, r := range roles {
		if !named[r.leader] && s.leaders[r.leader] != nil {
			named[r.leader] = true
			leaders = append(leaders, s.leaders[r.leader]...)
		}
	}
	return append(wire.AppendArrayLen(nil, len(named), true), leaders...)
}

// updateMetadata creates an UpdateMetadata request with the live brokers and the batch's partitions. A batch of kindWholeState
// carries the cluster's whole state or a part of it, already encoded in b.part. Any other batch carries only changed partitions,
// which are encoded here.
func (b updateBatch) updateMetadata(header updatemetadata.Header, brokers *brokerSet) kmsg.Request {
	req := b.part
	if b.kind != kindWholeState {
		req.Topics = []updatemetadata.Topics{encodeChanges(b.changes)}
	}
	req.Header = header
	req.Brokers = brokers.live
	return &peer.Encoded{Request: &kmsg.UpdateMetadataRequest{Version: updatemetadata.Version}, Body: req.Body()}
}

func (b updateBatch) stopReplica(header updatemetadata.Header) kmsg.Request {
	req := kmsg.NewPtrStopReplicaRequest()
	req.ControllerID = header.ControllerID
	req.ControllerEpoch = header.ControllerEpoch
	req.BrokerEpoch = header.BrokerEpoch
	topicIndex := map[string]int{}
	for _, e := range b.stops {
		topic := protocol.TopicEntry(&req.Topics, topicIndex, e.key.Topic, func() kmsg.StopReplicaRequestTopic {
			return kmsg.StopReplicaRequestTopic{Topic: e.key.Topic}
		})
		state := kmsg.NewStopReplicaRequestTopicPartitionState()
		state.Partition = e.key.Partition
		state.LeaderEpoch = e.value.leaderEpoch
		state.Delete = e.value.remove
		topic.PartitionStates = append(topic.PartitionStates, state)
	}
	return req
}
