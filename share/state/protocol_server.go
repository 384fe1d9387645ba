package state

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file is the receiver's side of Kafka's requests to the share coordinator (API keys 83 to 87). Our Request is about one
// share-partition, whereas a Kafka request has one group and many partitions. protocol.go describes the tagged fields.

// DecodeRequest returns a Request for each partition of one of Kafka's requests 83 to 87. The caller
// sets the callback Respond of each.
func DecodeRequest(req kmsg.Request) (requests []*Request) {
	switch req := req.(type) {
	case *kmsg.InitializeShareGroupStateRequest:
		guarded := hasTag(&req.UnknownTags, guardedTag)
		for id, p := range allPartitions(req.Topics) {
			key := Key{Group: req.GroupID, TopicID: id, Partition: p.Partition}
			u := Update{StateEpoch: p.StateEpoch, StartOffset: p.StartOffset}
			requests = append(requests, &Request{Op: OpInitialize, Key: key, Guarded: guarded, Update: u})
		}
	case *kmsg.ReadShareGroupStateRequest:
		for id, p := range allPartitions(req.Topics) {
			key := Key{Group: req.GroupID, TopicID: id, Partition: p.Partition}
			r := &Request{Op: OpRead, Key: key, Update: Update{LeaderEpoch: p.LeaderEpoch}}
			if field, paged := taggedField(&p.UnknownTags, pageTag); paged {
				r.paged = true
				r.pageOffset = parsePageOffset(field)
				r.malformed = r.pageOffset < 0
			}
			requests = append(requests, r)
		}
	case *kmsg.WriteShareGroupStateRequest:
		guarded := hasTag(&req.UnknownTags, guardedTag)
		for id, p := range allPartitions(req.Topics) {
			u := Update{StateEpoch: p.StateEpoch, LeaderEpoch: p.LeaderEpoch, StartOffset: p.StartOffset}
			for _, b := range p.StateBatches {
				batch := Batch{First: b.FirstOffset, Last: b.LastOffset, State: DeliveryState(b.DeliveryState), Count: b.DeliveryCount}
				u.Batches = append(u.Batches, batch)
			}
			wellFormed := readDetails(&p.UnknownTags, u.Batches)
			key := Key{Group: req.GroupID, TopicID: id, Partition: p.Partition}
			requests = append(requests, &Request{Op: OpWrite, Key: key, Guarded: guarded, Update: u, malformed: !wellFormed})
		}
	case *kmsg.DeleteShareGroupStateRequest:
		for id, p := range allPartitions(req.Topics) {
			requests = append(requests, &Request{Op: OpDelete, Key: Key{Group: req.GroupID, TopicID: id, Partition: p.Partition}})
		}
	case *kmsg.ReadShareGroupStateSummaryRequest:
		op := OpSummary
		if hasTag(&req.UnknownTags, resetTag) {
			op = OpReset
		}
		for id, p := range allPartitions(req.Topics) {
			requests = append(requests, &Request{Op: op, Key: Key{Group: req.GroupID, TopicID: id, Partition: p.Partition}})
		}
	}
	return requests
}

// EncodeResponse returns the response to req. results has one element for each request of DecodeRequest. describe
// returns the code and the message of an error.
func EncodeResponse(req kmsg.Request, results []Result, describe func(error) (int16, *string)) kmsg.Response {
	e := resultEncoder{describe}
	switch req := req.(type) {
	case *kmsg.InitializeShareGroupStateRequest:
		topics := responseTopics[kmsg.InitializeShareGroupStateResponseTopic](req.Topics, results, e.initialize)
		return &kmsg.InitializeShareGroupStateResponse{Version: req.Version, Topics: topics}
	case *kmsg.ReadShareGroupStateRequest:
		topics := responseTopics[kmsg.ReadShareGroupStateResponseTopic](req.Topics, results, e.read)
		return &kmsg.ReadShareGroupStateResponse{Version: req.Version, Topics: topics}
	case *kmsg.WriteShareGroupStateRequest:
		topics := responseTopics[kmsg.WriteShareGroupStateResponseTopic](req.Topics, results, e.write)
		return &kmsg.WriteShareGroupStateResponse{Version: req.Version, Topics: topics}
	case *kmsg.DeleteShareGroupStateRequest:
		topics := responseTopics[kmsg.DeleteShareGroupStateResponseTopic](req.Topics, results, e.delete)
		return &kmsg.DeleteShareGroupStateResponse{Version: req.Version, Topics: topics}
	case *kmsg.ReadShareGroupStateSummaryRequest:
		topics := responseTopics[kmsg.ReadShareGroupStateSummaryResponseTopic](req.Topics, results, e.summary)
		return &kmsg.ReadShareGroupStateSummaryResponse{Version: req.Version, Topics: topics}
	}
	return req.ResponseKind() // an empty response for any other request
}

// responseTopics builds the topics of a Kafka response from those of the request. results has one element for each requested
// partition. encode builds the response's partition from that partition and its result.
//
// kmsg has separate types for the topics and partitions of each message, hence the four type parameters. All its topic types have the
// same fields, those of topic[P], where P is the type of the partitions.
func responseTopics[RespTopic ~topic[RespPart], ReqTopic ~topic[ReqPart], RespPart, ReqPart any](
	asked []ReqTopic, results []Result, encode func(ReqPart, Result) RespPart,
) (topics []RespTopic) {
	for _, askedTopic := range asked {
		t := topic[ReqPart](askedTopic) // Go allows no access to fields through a type parameter
		partitions := make([]RespPart, len(t.Partitions))
		for i, p := range t.Partitions {
			partitions[i] = encode(p, results[i])
		}
		results = results[len(partitions):]
		topics = append(topics, RespTopic{TopicID: t.TopicID, Partitions: partitions})
	}
	return topics
}

// resultEncoder builds one partition of a response. It has a method for each kind of request.
type resultEncoder struct {
	describe func(error) (code int16, message *string)
}

func (e resultEncoder) initialize(p initializePartition, r Result) initializeResult {
	out := initializeResult{Partition: p.Partition}
	out.ErrorCode, out.ErrorMessage = e.describe(r.Err)
	return out
}

func (e resultEncoder) read(p readPartition, r Result) readResult {
	out := readResult{Partition: p.Partition, StateEpoch: r.StateEpoch, StartOffset: r.StartOffset}
	out.ErrorCode, out.ErrorMessage = e.describe(r.Err)
	for _, b := range r.Batches {
		out.StateBatches = append(out.StateBatches, kmsg.ReadShareGroupStateResponseTopicPartitionStateBatch{
			FirstOffset:   b.First,
			LastOffset:    b.Last,
			DeliveryState: int8(b.State),
			DeliveryCount: b.Count,
		})
	}
	setDetails(&out.UnknownTags, r.Batches)
	if r.pages != nil { // the read is paged; the coordinator returns one page, and only the client collects several
		out.UnknownTags.Set(pageTag, r.pages[0].encode())
	}
	return out
}

func (e resultEncoder) write(p writePartition, r Result) writeResult {
	out := writeResult{Partition: p.Partition}
	if r.Full {
		out.UnknownTags.Set(fullTag, nil)
	}
	out.ErrorCode, out.ErrorMessage = e.describe(r.Err)
	return out
}

func (e resultEncoder) delete(p deletePartition, r Result) deleteResult {
	out := deleteResult{Partition: p.Partition}
	out.ErrorCode, out.ErrorMessage = e.describe(r.Err)
	return out
}

func (e resultEncoder) summary(p summaryPartition, r Result) summaryResult {
	out := summaryResult{
		Partition:             p.Partition,
		StateEpoch:            r.StateEpoch,
		LeaderEpoch:           r.LeaderEpoch,
		StartOffset:           r.StartOffset,
		DeliveryCompleteCount: r.CompleteCount,
	}
	out.ErrorCode, out.ErrorMessage = e.describe(r.Err)
	return out
}
