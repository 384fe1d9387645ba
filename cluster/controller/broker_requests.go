package controller

import (
	"slices"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// identity is the controller's part of the header of each request.
type identity struct {
	controllerID    int32
	controllerEpoch int32
}

// brokerSet holds the live brokers in the form that requests need. It is immutable and
// shared by all outboxes.
type brokerSet struct {
	live    []kmsg.UpdateMetadataRequestLiveBroker
	leaders map[int32]kmsg.LeaderAndISRRequestLiveLeader // inter-broker endpoints by broker id
}

// newBrokerSet converts brokers with all their endpoints. A broker without the inter-broker
// listener is not among the live leaders, because followers cannot reach it.
func newBrokerSet(brokers []zkmeta.LiveBroker, interBroker string) *brokerSet {
	set := &brokerSet{leaders: make(map[int32]kmsg.LeaderAndISRRequestLiveLeader, len(brokers))}
	for _, b := range brokers {
		live := kmsg.NewUpdateMetadataRequestLiveBroker()
		live.ID = b.ID
		if b.Rack != "" || b.EmptyRack {
			live.Rack = &b.Rack
		}
		for _, e := range b.Endpoints {
			endpoint := kmsg.NewUpdateMetadataRequestLiveBrokerEndpoint()
			endpoint.Host, endpoint.Port, endpoint.ListenerName = e.Host, e.Port, e.Listener
			endpoint.SecurityProtocol = securityProtocolID(e.SecurityProtocol)
			live.Endpoints = append(live.Endpoints, endpoint)
			if e.Listener == interBroker {
				leader := kmsg.NewLeaderAndISRRequestLiveLeader()
				leader.BrokerID, leader.Host, leader.Port = b.ID, e.Host, e.Port
				set.leaders[b.ID] = leader
			}
		}
		set.live = append(set.live, live)
	}
	return set
}

// securityProtocolID returns the id of a security protocol in requests.
func securityProtocolID(name string) int16 {
	return int16(max(0, slices.Index([]string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}, name)))
}

// request creates the request that delivers a batch to a broker.
func (b updateBatch) request(from identity, brokerEpoch int64, brokers *brokerSet) kmsg.Request {
	switch b.kind {
	case kindLeaderAndISR:
		return b.leaderAndISR(from, brokerEpoch, brokers)
	case kindStopReplica:
		return b.stopReplica(from, brokerEpoch)
	default:
		return b.updateMetadata(from, brokerEpoch, brokers)
	}
}

// leaderAndISR creates a LeaderAndIsr request. Type stays 0, because only KRaft
// distinguishes full and incremental requests.
func (b updateBatch) leaderAndISR(from identity, brokerEpoch int64, brokers *brokerSet) kmsg.Request {
	req := kmsg.NewPtrLeaderAndISRRequest()
	req.ControllerID, req.ControllerEpoch, req.BrokerEpoch = from.controllerID, from.controllerEpoch, brokerEpoch
	topics, sizes := map[string]int{}, map[string]int{}
	for _, e := range b.roles {
		sizes[e.key.Topic]++
	}
	for _, e := range b.roles {
		r := e.value
		topic := protocol.TopicEntry(&req.TopicStates, topics, r.Topic, func() kmsg.LeaderAndISRRequestTopicState {
			states := make([]kmsg.LeaderAndISRRequestTopicPartition, 0, sizes[r.Topic])
			return kmsg.LeaderAndISRRequestTopicState{Topic: r.Topic, TopicID: r.topicID, PartitionStates: states}
		})
		state := kmsg.NewLeaderAndISRRequestTopicPartition()
		state.Partition = r.Partition
		state.ControllerEpoch = r.state.ControllerEpoch
		state.Leader, state.LeaderEpoch, state.ISR = r.state.Leader, r.state.LeaderEpoch, r.state.ISR
		state.ZKVersion = r.zkVersion
		state.Replicas = r.assignment.Replicas
		state.AddingReplicas, state.RemovingReplicas = r.assignment.Adding, r.assignment.Removing
		state.IsNew = r.isNew
		if r.state.Recovering {
			state.LeaderRecoveryState = 1
		}
		topic.PartitionStates = append(topic.PartitionStates, state)
		if leader, live := brokers.leaders[r.state.Leader]; live && !hasLeader(req.LiveLeaders, leader.BrokerID) {
			req.LiveLeaders = append(req.LiveLeaders, leader)
		}
	}
	return req
}

func hasLeader(leaders []kmsg.LeaderAndISRRequestLiveLeader, id int32) bool {
	return slices.ContainsFunc(leaders, func(l kmsg.LeaderAndISRRequestLiveLeader) bool { return l.BrokerID == id })
}

// updateMetadata creates an UpdateMetadata request with the live brokers and the batch's
// partitions.
func (b updateBatch) updateMetadata(from identity, brokerEpoch int64, brokers *brokerSet) kmsg.Request {
	req := kmsg.NewPtrUpdateMetadataRequest()
	req.ControllerID, req.ControllerEpoch, req.BrokerEpoch = from.controllerID, from.controllerEpoch, brokerEpoch
	req.LiveBrokers = brokers.live
	topics, sizes := map[topicKey]int{}, map[string]int{}
	for _, u := range b.states {
		sizes[u.Topic]++
	}
	for _, u := range b.states {
		topic := protocol.TopicEntry(&req.TopicStates, topics, u.topic(), func() kmsg.UpdateMetadataRequestTopicState {
			states := make([]kmsg.UpdateMetadataRequestTopicPartition, 0, sizes[u.Topic])
			return kmsg.UpdateMetadataRequestTopicState{Topic: u.Topic, TopicID: u.topicID, PartitionStates: states}
		})
		state := kmsg.NewUpdateMetadataRequestTopicPartition()
		state.Partition = u.Partition
		state.ControllerEpoch = u.state.ControllerEpoch
		state.ISR, state.Replicas, state.OfflineReplicas = u.state.ISR, u.assignment.Replicas, u.offline
		cluster.WriteTags(&state.UnknownTags, u.state.ELR, u.state.AfterUnclean)
		if u.deleting {
			state.Leader = cluster.LeaderDuringDelete
		} else {
			state.Leader, state.LeaderEpoch, state.ZKVersion = u.state.Leader, u.state.LeaderEpoch, u.zkVersion
		}
		topic.PartitionStates = append(topic.PartitionStates, state)
	}
	return req
}

func (b updateBatch) stopReplica(from identity, brokerEpoch int64) kmsg.Request {
	req := kmsg.NewPtrStopReplicaRequest()
	req.ControllerID, req.ControllerEpoch, req.BrokerEpoch = from.controllerID, from.controllerEpoch, brokerEpoch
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
