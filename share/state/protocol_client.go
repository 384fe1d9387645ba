package state

import (
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// This file is the sender's side of Kafka's requests to the share coordinator (API keys 83 to 87). Our Request is about one
// share-partition, whereas a Kafka request has one group and many partitions. protocol.go describes the tagged fields.

// encodeRequest combines requests into one Kafka request. They must agree in their group and in the fields Op and Guarded. It
// sorts the slice by topic.
func encodeRequest(requests []*Request) kmsg.Request {
	slices.SortFunc(requests, func(a, b *Request) int { return slices.Compare(a.Key.TopicID[:], b.Key.TopicID[:]) })
	first := requests[0]
	var tags kmsg.Tags
	if first.Guarded { // only an OpInitialize or an OpWrite is ever guarded
		tags.Set(guardedTag, nil)
	} else if first.Op == OpReset {
		tags.Set(resetTag, nil)
	}
	switch first.Op {
	case OpInitialize:
		topics := requestTopics[kmsg.InitializeShareGroupStateRequestTopic](requests, encodeInitialize)
		return &kmsg.InitializeShareGroupStateRequest{GroupID: first.Key.Group, Topics: topics, UnknownTags: tags}
	case OpRead:
		topics := requestTopics[kmsg.ReadShareGroupStateRequestTopic](requests, encodeRead)
		return &kmsg.ReadShareGroupStateRequest{GroupID: first.Key.Group, Topics: topics, UnknownTags: tags}
	case OpWrite:
		topics := requestTopics[kmsg.WriteShareGroupStateRequestTopic](requests, encodeWrite)
		return &kmsg.WriteShareGroupStateRequest{GroupID: first.Key.Group, Topics: topics, UnknownTags: tags}
	case OpDelete:
		topics := requestTopics[kmsg.DeleteShareGroupStateRequestTopic](requests, encodeDelete)
		return &kmsg.DeleteShareGroupStateRequest{GroupID: first.Key.Group, Topics: topics, UnknownTags: tags}
	default: // OpSummary and OpReset
		topics := requestTopics[kmsg.ReadShareGroupStateSummaryRequestTopic](requests, encodeSummary)
		return &kmsg.ReadShareGroupStateSummaryRequest{GroupID: first.Key.Group, Topics: topics, UnknownTags: tags}
	}
}

// requestTopics builds the topics of a Kafka request. Consecutive requests with the same topic id share a topic. encode
// builds the partition of one request. T is kmsg's type for a topic of that request, and P for a partition. The constraint
// ~topic[P] accepts each of kmsg's topic types, because they all have the same fields.
func requestTopics[T ~topic[P], P any](requests []*Request, encode func(*Request) P) (topics []T) {
	var partitions []P
	for i, r := range requests {
		partitions = append(partitions, encode(r))
		isLastOfTopic := i == len(requests)-1 || requests[i+1].Key.TopicID != r.Key.TopicID
		if isLastOfTopic {
			topics = append(topics, T{TopicID: r.Key.TopicID, Partitions: partitions})
			partitions = nil
		}
	}
	return topics
}

func encodeInitialize(r *Request) initializePartition {
	return initializePartition{Partition: r.Key.Partition, StateEpoch: r.StateEpoch, StartOffset: r.StartOffset}
}

func encodeRead(r *Request) readPartition {
	p := readPartition{Partition: r.Key.Partition, LeaderEpoch: r.LeaderEpoch}
	if r.paged {
		p.UnknownTags.Set(pageTag, binary.AppendVarint(nil, r.pageOffset))
	}
	return p
}

func encodeWrite(r *Request) writePartition {
	p := writePartition{
		Partition:             r.Key.Partition,
		StateEpoch:            r.StateEpoch,
		LeaderEpoch:           r.LeaderEpoch,
		StartOffset:           r.StartOffset,
		DeliveryCompleteCount: -1, // unknown
	}
	for _, b := range r.Batches {
		p.StateBatches = append(p.StateBatches, kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch{
			FirstOffset:   b.First,
			LastOffset:    b.Last,
			DeliveryState: int8(b.State),
			DeliveryCount: b.Count,
		})
	}
	setDetails(&p.UnknownTags, r.Batches)
	return p
}

func encodeDelete(r *Request) deletePartition { return deletePartition{Partition: r.Key.Partition} }

func encodeSummary(r *Request) summaryPartition {
	const noLeaderEpoch = -1
	return summaryPartition{Partition: r.Key.Partition, LeaderEpoch: noLeaderEpoch}
}

// address is a partition in a request.
type address struct {
	topicID   protocol.TopicID
	partition int32
}

func decodeResponse(resp kmsg.Response) map[address]Result {
	results := map[address]Result{}
	switch resp := resp.(type) {
	case *kmsg.InitializeShareGroupStateResponse:
		for id, p := range allPartitions(resp.Topics) {
			results[address{id, p.Partition}] = Result{Err: errorOf(p.ErrorCode, p.ErrorMessage)}
		}
	case *kmsg.ReadShareGroupStateResponse:
		for id, p := range allPartitions(resp.Topics) {
			results[address{id, p.Partition}] = decodeState(p)
		}
	case *kmsg.WriteShareGroupStateResponse:
		for id, p := range allPartitions(resp.Topics) {
			results[address{id, p.Partition}] = Result{Full: hasTag(&p.UnknownTags, fullTag), Err: errorOf(p.ErrorCode, p.ErrorMessage)}
		}
	case *kmsg.DeleteShareGroupStateResponse:
		for id, p := range allPartitions(resp.Topics) {
			results[address{id, p.Partition}] = Result{Err: errorOf(p.ErrorCode, p.ErrorMessage)}
		}
	case *kmsg.ReadShareGroupStateSummaryResponse:
		for id, p := range allPartitions(resp.Topics) {
			summary := Summary{
				StateEpoch:    p.StateEpoch,
				LeaderEpoch:   p.LeaderEpoch,
				StartOffset:   p.StartOffset,
				CompleteCount: p.DeliveryCompleteCount,
			}
			results[address{id, p.Partition}] = Result{Summary: summary, Err: errorOf(p.ErrorCode, p.ErrorMessage)}
		}
	}
	return results
}

// decodeState returns the result of one partition in the response to a read.
func decodeState(p readResult) Result {
	r := Result{
		Summary: Summary{StateEpoch: p.StateEpoch, StartOffset: p.StartOffset},
		Batches: make([]Batch, len(p.StateBatches)),
		Err:     errorOf(p.ErrorCode, p.ErrorMessage),
	}
	for i, b := range p.StateBatches {
		r.Batches[i] = Batch{First: b.FirstOffset, Last: b.LastOffset, State: DeliveryState(b.DeliveryState), Count: b.DeliveryCount}
	}
	if wellFormed := readDetails(&p.UnknownTags, r.Batches); !wellFormed {
		return Result{Err: errResponse}
	}
	if field, paged := taggedField(&p.UnknownTags, pageTag); paged {
		parsed, wellFormed := parsePage(field)
		if !wellFormed {
			return Result{Err: errResponse}
		}
		r.pages = []page{parsed}
	}
	return r
}

// errorOf returns the error of a partition in a response. ErrNotInitialized has no code of its own,
// so its message identifies it.
func errorOf(code int16, message *string) error {
	kind := kerr.TypedErrorForCode(code)
	switch {
	case code == 0:
		return nil
	case message == nil:
		return kind
	case kind == kerr.InvalidRequest && *message == ErrNotInitialized.Error():
		return ErrNotInitialized
	}
	return apierror.New(kind, "%s", *message)
}
