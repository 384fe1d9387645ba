package broker

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/testkit/simnet"
	"github.com/gracchus-mq/gracchus/protocol"
)

// wire is a client's connection to a broker. One goroutine uses it.
type wire struct {
	process *simnet.Process
	conn    net.Conn // nil while there is none
	broker  int32
	id      int32
	pending []int32 // of requests that wait for their response

	timeout time.Duration // for a connection, and for metadata [2 s]
}

func (w *wire) patience() time.Duration { return cmp.Or(w.timeout, 2*time.Second) }

// Versions of requests: the last ones without tagged fields, and the first version of OffsetFetch
// that can require stable offsets.
const (
	wireProduce         = 8
	wireFetch           = 11
	wireListOffsets     = 5
	wireMetadata        = 8
	wireCreateTopics    = 4
	wireInitProducer    = 1
	wireFindCoordinator = 2
	wireJoinGroup       = 5
	wireSyncGroup       = 3
	wireHeartbeat       = 3
	wireLeaveGroup      = 3
	wireOffsetCommit    = 7
	wireOffsetFetch     = 7
	wireOffsetDelete    = 0
	wireDeleteGroups    = 1
)

// open connects to a broker, unless it is connected to it already.
func (w *wire) open(broker int32) error {
	if w.conn != nil && w.broker == broker {
		return nil
	}
	w.close()
	ctx, cancel := context.WithTimeout(context.Background(), w.patience())
	defer cancel()
	conn, err := w.process.Dial(ctx, memberAddress(int(broker)))
	if err != nil {
		return err
	}
	w.conn, w.broker = conn, broker
	return nil
}

func (w *wire) close() {
	if w.conn != nil {
		w.conn.Close()
	}
	w.conn, w.pending = nil, nil
}

func (w *wire) send(req kmsg.Request) error {
	w.id++
	w.pending = append(w.pending, w.id)
	_, err := w.conn.Write(protocol.EncodeRequest(nil, w.id, "simulated", req))
	return err
}

// receive reads the response to the oldest outstanding request. resp has its version.
func (w *wire) receive(resp kmsg.Response, timeout time.Duration) error {
	w.conn.SetReadDeadline(time.Now().Add(timeout))
	frame, err := protocol.ReadFrame(w.conn, 64<<20, nil)
	if err != nil {
		return err
	}
	if id := w.pending[0]; len(frame) < 4 || int32(binary.BigEndian.Uint32(frame)) != id {
		return fmt.Errorf("the response to request %d begins with %x", id, frame[:min(4, len(frame))])
	}
	w.pending = w.pending[1:]
	body := frame[4:]
	if resp.IsFlexible() {
		body = body[1:] // no tagged fields
	}
	return resp.ReadFrom(body)
}

// ask sends a request and waits for the response. After an error, the connection is closed.
func (w *wire) ask(broker int32, req kmsg.Request, version int16, timeout time.Duration) (kmsg.Response, error) {
	req.SetVersion(version)
	resp := req.ResponseKind()
	resp.SetVersion(version)
	err := w.open(broker)
	if err == nil {
		err = w.send(req)
	}
	if err == nil {
		err = w.receive(resp, timeout)
	}
	if err != nil {
		w.close()
	}
	return resp, err
}

// leaderAndEpoch is the leader of a partition according to a broker.
type leaderAndEpoch struct{ leader, epoch int32 }

// leaders asks a broker for the leaders of the partitions of the simulation's topic.
func (w *wire) leaders(broker int32) ([]leaderAndEpoch, error) { return w.leadersOf(broker, simTopic) }

// leadersOf is leaders for any topic of createSimTopic.
func (w *wire) leadersOf(broker int32, name string) ([]leaderAndEpoch, error) {
	req := kmsg.NewPtrMetadataRequest()
	topic := kmsg.NewMetadataRequestTopic()
	topic.Topic = kmsg.StringPtr(name)
	req.Topics = append(req.Topics, topic)
	response, err := w.ask(broker, req, wireMetadata, w.patience())
	if err != nil {
		return nil, err
	}
	t := response.(*kmsg.MetadataResponse).Topics[0]
	if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
		return nil, err
	}
	found := make([]leaderAndEpoch, max(simPartitions, len(t.Partitions)))
	for i := range found {
		found[i] = leaderAndEpoch{-1, -1}
	}
	for _, p := range t.Partitions {
		found[p.Partition] = leaderAndEpoch{p.Leader, p.LeaderEpoch}
	}
	return found, nil
}

// listEnds asks a broker for the end offsets of partitions, with their leader epochs. The result is
// −1 for partitions that the response lacks. again says that the broker knows a later epoch.
func (w *wire) listEnds(broker int32, epochs []int32) (ends []reportedEnd, again bool, err error) {
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = -1
	topic := kmsg.NewListOffsetsRequestTopic()
	topic.Topic = simTopic
	for p, epoch := range epochs {
		q := kmsg.NewListOffsetsRequestTopicPartition()
		q.Partition, q.Timestamp, q.CurrentLeaderEpoch = int32(p), -1, epoch
		topic.Partitions = append(topic.Partitions, q)
	}
	req.Topics = append(req.Topics, topic)
	response, err := w.ask(broker, req, wireListOffsets, 2*time.Second)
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
func (w *wire) coordinator(broker int32, group string) (int32, error) {
	return w.coordinatorOf(broker, groupKey, group)
}

// The types of coordinators.
const (
	groupKey int8 = iota
	transactionKey
)

func (w *wire) coordinatorOf(broker int32, kind int8, key string) (int32, error) {
	req := kmsg.NewPtrFindCoordinatorRequest()
	req.CoordinatorType, req.CoordinatorKey = kind, key
	response, err := w.ask(broker, req, wireFindCoordinator, 2*time.Second)
	if err != nil {
		return 0, err
	}
	resp := response.(*kmsg.FindCoordinatorResponse)
	return resp.NodeID, kerr.ErrorForCode(resp.ErrorCode)
}

// committed asks a broker for the offsets that a group has committed for the simulation's topic.
func (w *wire) committed(broker int32, group string) (*kmsg.OffsetFetchResponse, error) {
	response, err := w.ask(broker, offsetFetch(group), wireOffsetFetch, 2*time.Second)
	if err != nil {
		return nil, err
	}
	return response.(*kmsg.OffsetFetchResponse), nil
}

func offsetFetch(group string) *kmsg.OffsetFetchRequest {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Group, req.RequireStable = group, true
	topic := kmsg.NewOffsetFetchRequestTopic()
	topic.Topic = simTopic
	for p := range int32(simPartitions) {
		topic.Partitions = append(topic.Partitions, p)
	}
	req.Topics = append(req.Topics, topic)
	return req
}

// createSimTopic creates a topic with a replica of each partition on every broker. With three
// brokers, broker p+1 leads partition p.
func createSimTopic(w *wire, name string, brokers int32, configs map[string]string) error {
	replicas := make([][]int32, simPartitions)
	for p := range int32(simPartitions) {
		for i := range brokers {
			replicas[p] = append(replicas[p], 1+(p+i)%brokers)
		}
	}
	return createAssignedTopic(w, name, replicas, configs)
}

// createAssignedTopic creates a topic with the given replicas of each partition.
func createAssignedTopic(w *wire, name string, replicas [][]int32, configs map[string]string) error {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis = 10_000
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, -1, -1
	for p, brokers := range replicas {
		a := kmsg.NewCreateTopicsRequestTopicReplicaAssignment()
		a.Partition, a.Replicas = int32(p), brokers
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, a)
	}
	for name, value := range configs {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	req.Topics = append(req.Topics, topic)
	for broker := range int32(max(len(replicas[0]), 3)) { // the controller may have no replica
		resp, err := w.ask(broker+1, req, wireCreateTopics, 15*time.Second)
		if err == nil {
			err = kerr.ErrorForCode(resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
		}
		if !errors.Is(err, kerr.NotController) {
			return err
		}
	}
	return kerr.NotController
}
