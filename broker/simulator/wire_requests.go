package simulator

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// LeaderAndEpoch is the leader of a partition according to a broker.
type LeaderAndEpoch struct{ Leader, Epoch int32 }

// Leaders asks a broker for the leaders of the partitions of the main topic.
func (w *Wire) Leaders(broker int32) ([]LeaderAndEpoch, error) { return w.leadersOf(broker, MainTopic) }

// leadersOf is Leaders for any topic of CreateSpreadTopic.
func (w *Wire) leadersOf(broker int32, name string) ([]LeaderAndEpoch, error) {
	req := kmsg.NewPtrMetadataRequest()
	topic := kmsg.NewMetadataRequestTopic()
	topic.Topic = kmsg.StringPtr(name)
	req.Topics = append(req.Topics, topic)
	response, err := w.Ask(broker, req, metadataVersion, w.patience())
	if err != nil {
		return nil, err
	}
	t := response.(*kmsg.MetadataResponse).Topics[0]
	if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
		return nil, err
	}
	found := make([]LeaderAndEpoch, max(MainPartitionCount, len(t.Partitions)))
	for i := range found {
		found[i] = LeaderAndEpoch{-1, -1}
	}
	for _, p := range t.Partitions {
		found[p.Partition] = LeaderAndEpoch{p.Leader, p.LeaderEpoch}
	}
	return found, nil
}

// listEnds asks a broker for the end offsets of partitions, with their leader epochs. The result is
// −1 for partitions that the response lacks. again says that the broker knows a later epoch.
func (w *Wire) listEnds(broker int32, epochs []int32) (ends []reportedEnd, again bool, err error) {
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = -1
	topic := kmsg.NewListOffsetsRequestTopic()
	topic.Topic = MainTopic
	for p, epoch := range epochs {
		q := kmsg.NewListOffsetsRequestTopicPartition()
		q.Partition, q.Timestamp, q.CurrentLeaderEpoch = int32(p), -1, epoch
		topic.Partitions = append(topic.Partitions, q)
	}
	req.Topics = append(req.Topics, topic)
	response, err := w.Ask(broker, req, listOffsetsVersion, 2*time.Second)
	if err != nil {
		return nil, false, err
	}
	ends = make([]reportedEnd, len(epochs))
	for _, p := range response.(*kmsg.ListOffsetsResponse).Topics[0].Partitions {
		ends[p.Partition] = reportedEnd{-1, -1}
		switch err := kerr.ErrorForCode(p.ErrorCode); {
		case err == nil:
			ends[p.Partition] = reportedEnd{p.Offset, p.LeaderEpoch}
		case errors.Is(err, kerr.FencedLeaderEpoch):
			again = true
		}
	}
	return ends, again, nil
}

// reportedEnd is the end offset of a partition according to its leader in that epoch.
type reportedEnd struct {
	offset int64
	epoch  int32
}

// coordinator asks a broker for the coordinator of a group.
func (w *Wire) coordinator(broker int32, group string) (int32, error) {
	return w.CoordinatorOf(broker, GroupKey, group)
}

// The types of coordinators.
const (
	GroupKey int8 = iota
	TransactionKey
)

// CoordinatorOf asks a broker for the coordinator of a key. kind is GroupKey or TransactionKey.
func (w *Wire) CoordinatorOf(broker int32, kind int8, key string) (int32, error) {
	req := kmsg.NewPtrFindCoordinatorRequest()
	req.CoordinatorType, req.CoordinatorKey = kind, key
	response, err := w.Ask(broker, req, findCoordinatorVersion, 2*time.Second)
	if err != nil {
		return 0, err
	}
	resp := response.(*kmsg.FindCoordinatorResponse)
	return resp.NodeID, kerr.ErrorForCode(resp.ErrorCode)
}

// committed asks a broker for the offsets that a group has committed for the main topic.
func (w *Wire) committed(broker int32, group string) (*kmsg.OffsetFetchResponse, error) {
	response, err := w.Ask(broker, offsetFetch(group), offsetFetchVersion, 2*time.Second)
	if err != nil {
		return nil, err
	}
	return response.(*kmsg.OffsetFetchResponse), nil
}

func offsetFetch(group string) *kmsg.OffsetFetchRequest {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Group, req.RequireStable = group, true
	topic := kmsg.NewOffsetFetchRequestTopic()
	topic.Topic = MainTopic
	for p := range int32(MainPartitionCount) {
		topic.Partitions = append(topic.Partitions, p)
	}
	req.Topics = append(req.Topics, topic)
	return req
}

// CreateSpreadTopic creates a topic with a replica of each partition on every broker. With three
// brokers, broker p+1 leads partition p.
func CreateSpreadTopic(w *Wire, name string, brokers int32, configs map[string]string) error {
	replicas := make([][]int32, MainPartitionCount)
	for p := range int32(MainPartitionCount) {
		for i := range brokers {
			replicas[p] = append(replicas[p], 1+(p+i)%brokers)
		}
	}
	return CreateAssignedTopic(w, name, replicas, configs)
}

// CreateAssignedTopic creates a topic with the given replicas of each partition.
func CreateAssignedTopic(w *Wire, name string, replicas [][]int32, configs map[string]string) error {
	req := createTopicRequest(name, configs)
	for p, brokers := range replicas {
		a := kmsg.NewCreateTopicsRequestTopicReplicaAssignment()
		a.Partition, a.Replicas = int32(p), brokers
		req.Topics[0].ReplicaAssignment = append(req.Topics[0].ReplicaAssignment, a)
	}
	for broker := range int32(max(len(replicas[0]), 3)) { // the controller may have no replica
		resp, err := w.Ask(broker+1, req, CreateTopicsVersion, 15*time.Second)
		if err == nil {
			err = kerr.ErrorForCode(resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
		}
		if !errors.Is(err, kerr.NotController) {
			return err
		}
	}
	return kerr.NotController
}
