// Package logend asks brokers where the logs of their replicas end. After a power failure or the loss of a disk, this shows which
// replica has the most records, whether or not it is the leader.
//
// It first asks with OffsetForLeaderEpoch, to which Gracchus responds with the end offset and the epoch of the last record. Kafka
// gives no such answer. It is then asked with ListOffsets, which gives only the offset.
package logend

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/protocol"
)

// UnknownEpoch is the epoch of an empty log, and of a log whose broker does not return the
// epoch.
const UnknownEpoch int32 = -1

// End is the end of a replica's log.
type End struct {
	Epoch  int32 // the leader epoch of its last record, or UnknownEpoch
	Offset int64 // the offset after its last record
}

// Above reports whether a log that ends at e is more up to date than one that ends at o. The
// log with the later epoch wins even if it is shorter, because the leader of that epoch had all committed
// records. Within an epoch there is only one leader, so the longer log contains the shorter
// one. If an epoch is unknown, only the offsets are compared.
func (e End) Above(o End) bool {
	if e.Epoch != o.Epoch && e.Epoch != UnknownEpoch && o.Epoch != UnknownEpoch {
		return e.Epoch > o.Epoch
	}
	return e.Offset > o.Offset
}

// AnyReplica is a replica id for requests. With it, a broker responds even for partitions that it does not lead. Kafka
// calls it the debugging replica id.
const AnyReplica int32 = -2

// LastEpoch is a special epoch for an OffsetForLeaderEpoch request with AnyReplica. It asks for the epoch of the last record.
// Kafka does not support it.
const LastEpoch int32 = math.MaxInt32

// Response is a broker's response for one replica. Err is a Kafka error. For example, a broker
// that is starting does not know its replicas yet.
type Response struct {
	Log // the End, and further details for elections if the broker has sent them
	Err error
}

const chunk = 1000 // partitions in one request

// Ask asks a broker for the log ends of its replicas. The result contains all partitions,
// unless the connection fails.
func Ask(ctx context.Context, s peer.Sender, to peer.Target,
	partitions []protocol.TopicPartition,
) (map[protocol.TopicPartition]Response, error) {
	responses := make(map[protocol.TopicPartition]Response, len(partitions))
	for some := range slices.Chunk(partitions, chunk) {
		resp, err := s.Send(ctx, to, epochRequest(some))
		if err != nil {
			return nil, fmt.Errorf("ask broker %d where its logs end: %w", to.Broker, err)
		}
		readEpochs(resp.(*kmsg.OffsetForLeaderEpochResponse), responses)
		var left []protocol.TopicPartition
		for _, tp := range some {
			if _, responded := responses[tp]; !responded {
				left = append(left, tp)
			}
		}
		if len(left) == 0 {
			continue
		}
		resp, err = s.Send(ctx, to, offsetRequest(left, latest))
		if err != nil {
			return nil, fmt.Errorf("ask broker %d where its logs end: %w", to.Broker, err)
		}
		readOffsets(resp.(*kmsg.ListOffsetsResponse), responses)
		for _, tp := range left {
			if _, responded := responses[tp]; !responded {
				responses[tp] = Response{Err: kerr.UnknownTopicOrPartition}
			}
		}
	}
	return responses, nil
}

// AskAll asks several brokers at the same time. The result has the responses of each partition by broker. It lacks the
// brokers that have not responded before ctx ends.
func AskAll(ctx context.Context, s peer.Sender, purpose peer.Purpose,
	asked map[int32][]protocol.TopicPartition,
) map[protocol.TopicPartition]map[int32]Response {
	all := map[protocol.TopicPartition]map[int32]Response{}
	var mu sync.Mutex
	var asking sync.WaitGroup
	for id, partitions := range asked {
		asking.Go(func() {
			responses, err := Ask(ctx, s, peer.Target{Broker: id, Purpose: purpose}, partitions)
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			for tp, response := range responses {
				if all[tp] == nil {
					all[tp] = map[int32]Response{}
				}
				all[tp][id] = response
			}
		})
	}
	asking.Wait()
	return all
}

func epochRequest(partitions []protocol.TopicPartition) *kmsg.OffsetForLeaderEpochRequest {
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.ReplicaID = AnyReplica
	topics := map[string]int{}
	for _, tp := range partitions {
		t := protocol.TopicEntry(&req.Topics, topics, tp.Topic, func() kmsg.OffsetForLeaderEpochRequestTopic {
			return kmsg.OffsetForLeaderEpochRequestTopic{Topic: tp.Topic}
		})
		p := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
		p.Partition = tp.Partition
		p.CurrentLeaderEpoch = -1 // the broker does not check it
		p.LeaderEpoch = LastEpoch
		t.Partitions = append(t.Partitions, p)
	}
	return req
}

// readEpochs stores the successful responses. A Kafka broker sends none: as a leader it returns the offset −1, because it does
// not know LastEpoch, and as a follower it returns an error.
func readEpochs(resp *kmsg.OffsetForLeaderEpochResponse, responses map[protocol.TopicPartition]Response) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 && p.EndOffset >= 0 {
				responses[protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = Response{Log: readLog(&p)}
			}
		}
	}
}

// Starts asks a broker for the log start offsets of its replicas. The result lacks the partitions for which the broker
// returns an error or nothing.
func Starts(ctx context.Context, s peer.Sender, to peer.Target,
	partitions []protocol.TopicPartition,
) (map[protocol.TopicPartition]int64, error) {
	responses := make(map[protocol.TopicPartition]Response, len(partitions))
	for some := range slices.Chunk(partitions, chunk) {
		resp, err := s.Send(ctx, to, offsetRequest(some, earliest))
		if err != nil {
			return nil, fmt.Errorf("ask broker %d where its logs start: %w", to.Broker, err)
		}
		readOffsets(resp.(*kmsg.ListOffsetsResponse), responses)
	}
	starts := make(map[protocol.TopicPartition]int64, len(responses))
	for tp, a := range responses {
		if a.Err == nil {
			starts[tp] = a.End.Offset // readOffsets stores any offset as End
		}
	}
	return starts, nil
}

// The timestamps with which ListOffsets returns the log end offset and the log start offset.
const (
	latest   = -1
	earliest = -2
)

func offsetRequest(partitions []protocol.TopicPartition, timestamp int64) *kmsg.ListOffsetsRequest {
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = AnyReplica
	topics := map[string]int{}
	for _, tp := range partitions {
		t := protocol.TopicEntry(&req.Topics, topics, tp.Topic, func() kmsg.ListOffsetsRequestTopic {
			return kmsg.ListOffsetsRequestTopic{Topic: tp.Topic}
		})
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition = tp.Partition
		p.CurrentLeaderEpoch = -1
		p.Timestamp = timestamp
		t.Partitions = append(t.Partitions, p)
	}
	return req
}

// readOffsets stores the responses of ListOffsets. Their epoch is the current leader epoch, not that of the
// last record, so it is not used.
func readOffsets(resp *kmsg.ListOffsetsResponse, responses map[protocol.TopicPartition]Response) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			tp := protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}
			end := End{Epoch: UnknownEpoch, Offset: p.Offset}
			responses[tp] = Response{Log: onlyEnd(end), Err: kerr.ErrorForCode(p.ErrorCode)}
		}
	}
}
