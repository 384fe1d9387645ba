package state

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// This file converts between a Request and Kafka's requests 83 to 87. Each of those has one group and
// many partitions.

// ownTag is a tagged field of ours, without content, at the top of a request. In the requests that
// initialize and write it means Request.Guarded. It turns a request for summaries into OpReset.
const ownTag = 10_000

func hasOwnTag(tags *kmsg.Tags) (found bool) {
	tags.Each(func(tag uint32, _ []byte) { found = found || tag == ownTag })
	return found
}

// address is a partition in a request.
type address struct {
	topicID   protocol.TopicID
	partition int32
}

// byTopic calls topic before each run of requests with one topic id, and partition for each request.
func byTopic(requests []*Request, topic func(protocol.TopicID), partition func(last int, r *Request)) {
	last := -1
	for i, r := range requests {
		if i == 0 || r.Key.TopicID != requests[i-1].Key.TopicID {
			topic(r.Key.TopicID)
			last++
		}
		partition(last, r)
	}
}

// encodeRequest makes one of Kafka's requests of requests that differ only in their partitions and
// updates. It sorts them.
func encodeRequest(requests []*Request) kmsg.Request {
	slices.SortFunc(requests, func(a, b *Request) int { return slices.Compare(a.Key.TopicID[:], b.Key.TopicID[:]) })
	first := requests[0]
	var tags kmsg.Tags
	if first.Guarded || first.Op == OpReset {
		tags.Set(ownTag, nil)
	}
	switch first.Op {
	case OpInitialize:
		req := &kmsg.InitializeShareGroupStateRequest{GroupID: first.Key.Group, UnknownTags: tags}
		byTopic(requests, func(id protocol.TopicID) {
			req.Topics = append(req.Topics, kmsg.InitializeShareGroupStateRequestTopic{TopicID: id})
		}, func(t int, r *Request) {
			p := kmsg.InitializeShareGroupStateRequestTopicPartition{Partition: r.Key.Partition, StateEpoch: r.StateEpoch, StartOffset: r.StartOffset}
			req.Topics[t].Partitions = append(req.Topics[t].Partitions, p)
		})
		return req
	case OpRead:
		req := &kmsg.ReadShareGroupStateRequest{GroupID: first.Key.Group, UnknownTags: tags}
		byTopic(requests, func(id protocol.TopicID) {
			req.Topics = append(req.Topics, kmsg.ReadShareGroupStateRequestTopic{TopicID: id})
		}, func(t int, r *Request) {
			p := kmsg.ReadShareGroupStateRequestTopicPartition{Partition: r.Key.Partition, LeaderEpoch: r.LeaderEpoch}
			req.Topics[t].Partitions = append(req.Topics[t].Partitions, p)
		})
		return req
	case OpWrite:
		req := &kmsg.WriteShareGroupStateRequest{GroupID: first.Key.Group, UnknownTags: tags}
		byTopic(requests, func(id protocol.TopicID) {
			req.Topics = append(req.Topics, kmsg.WriteShareGroupStateRequestTopic{TopicID: id})
		}, func(t int, r *Request) {
			p := kmsg.WriteShareGroupStateRequestTopicPartition{Partition: r.Key.Partition, StateEpoch: r.StateEpoch, LeaderEpoch: r.LeaderEpoch, StartOffset: r.StartOffset, DeliveryCompleteCount: -1}
			for _, b := range r.Batches {
				p.StateBatches = append(p.StateBatches, kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch{FirstOffset: b.First, LastOffset: b.Last, DeliveryState: int8(b.State), DeliveryCount: b.Count})
			}
			req.Topics[t].Partitions = append(req.Topics[t].Partitions, p)
		})
		return req
	case OpDelete:
		req := &kmsg.DeleteShareGroupStateRequest{GroupID: first.Key.Group, UnknownTags: tags}
		byTopic(requests, func(id protocol.TopicID) {
			req.Topics = append(req.Topics, kmsg.DeleteShareGroupStateRequestTopic{TopicID: id})
		}, func(t int, r *Request) {
			p := kmsg.DeleteShareGroupStateRequestTopicPartition{Partition: r.Key.Partition}
			req.Topics[t].Partitions = append(req.Topics[t].Partitions, p)
		})
		return req
	default:
		req := &kmsg.ReadShareGroupStateSummaryRequest{GroupID: first.Key.Group, UnknownTags: tags}
		byTopic(requests, func(id protocol.TopicID) {
			req.Topics = append(req.Topics, kmsg.ReadShareGroupStateSummaryRequestTopic{TopicID: id})
		}, func(t int, r *Request) {
			p := kmsg.ReadShareGroupStateSummaryRequestTopicPartition{Partition: r.Key.Partition, LeaderEpoch: -1}
			req.Topics[t].Partitions = append(req.Topics[t].Partitions, p)
		})
		return req
	}
}

// DecodeRequest returns a Request for each partition of one of Kafka's requests 83 to 87. The caller
// sets their Respond.
func DecodeRequest(req kmsg.Request) (requests []*Request) {
	switch req := req.(type) {
	case *kmsg.InitializeShareGroupStateRequest:
		guarded := hasOwnTag(&req.UnknownTags)
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				requests = append(requests, &Request{Op: OpInitialize, Key: Key{req.GroupID, t.TopicID, p.Partition}, Guarded: guarded, Update: Update{StateEpoch: p.StateEpoch, StartOffset: p.StartOffset}})
			}
		}
	case *kmsg.ReadShareGroupStateRequest:
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				requests = append(requests, &Request{Op: OpRead, Key: Key{req.GroupID, t.TopicID, p.Partition}, Update: Update{LeaderEpoch: p.LeaderEpoch}})
			}
		}
	case *kmsg.WriteShareGroupStateRequest:
		guarded := hasOwnTag(&req.UnknownTags)
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				u := Update{StateEpoch: p.StateEpoch, LeaderEpoch: p.LeaderEpoch, StartOffset: p.StartOffset}
				for _, b := range p.StateBatches {
					u.Batches = append(u.Batches, Batch{b.FirstOffset, b.LastOffset, DeliveryState(b.DeliveryState), b.DeliveryCount})
				}
				requests = append(requests, &Request{Op: OpWrite, Key: Key{req.GroupID, t.TopicID, p.Partition}, Guarded: guarded, Update: u})
			}
		}
	case *kmsg.DeleteShareGroupStateRequest:
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				requests = append(requests, &Request{Op: OpDelete, Key: Key{req.GroupID, t.TopicID, p.Partition}})
			}
		}
	case *kmsg.ReadShareGroupStateSummaryRequest:
		op := OpSummary
		if hasOwnTag(&req.UnknownTags) {
			op = OpReset
		}
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				requests = append(requests, &Request{Op: op, Key: Key{req.GroupID, t.TopicID, p.Partition}})
			}
		}
	}
	return requests
}

// EncodeResponse returns the response to req. results belong to the requests of DecodeRequest, and
// describe returns the code and the message of an error.
func EncodeResponse(req kmsg.Request, results []Result, describe func(error) (int16, *string)) kmsg.Response {
	next := func() (r Result) {
		r, results = results[0], results[1:]
		return r
	}
	switch req := req.(type) {
	case *kmsg.InitializeShareGroupStateRequest:
		resp := &kmsg.InitializeShareGroupStateResponse{Version: req.Version}
		for _, t := range req.Topics {
			topic := kmsg.InitializeShareGroupStateResponseTopic{TopicID: t.TopicID}
			for _, p := range t.Partitions {
				r := next()
				out := kmsg.InitializeShareGroupStateResponseTopicPartition{Partition: p.Partition}
				out.ErrorCode, out.ErrorMessage = describe(r.Err)
				topic.Partitions = append(topic.Partitions, out)
			}
			resp.Topics = append(resp.Topics, topic)
		}
		return resp
	case *kmsg.ReadShareGroupStateRequest:
		resp := &kmsg.ReadShareGroupStateResponse{Version: req.Version}
		for _, t := range req.Topics {
			topic := kmsg.ReadShareGroupStateResponseTopic{TopicID: t.TopicID}
			for _, p := range t.Partitions {
				r := next()
				out := kmsg.ReadShareGroupStateResponseTopicPartition{Partition: p.Partition, StateEpoch: r.StateEpoch, StartOffset: r.StartOffset}
				out.ErrorCode, out.ErrorMessage = describe(r.Err)
				for _, b := range r.Batches {
					out.StateBatches = append(out.StateBatches, kmsg.ReadShareGroupStateResponseTopicPartitionStateBatch{FirstOffset: b.First, LastOffset: b.Last, DeliveryState: int8(b.State), DeliveryCount: b.Count})
				}
				topic.Partitions = append(topic.Partitions, out)
			}
			resp.Topics = append(resp.Topics, topic)
		}
		return resp
	case *kmsg.WriteShareGroupStateRequest:
		resp := &kmsg.WriteShareGroupStateResponse{Version: req.Version}
		for _, t := range req.Topics {
			topic := kmsg.WriteShareGroupStateResponseTopic{TopicID: t.TopicID}
			for _, p := range t.Partitions {
				r := next()
				out := kmsg.WriteShareGroupStateResponseTopicPartition{Partition: p.Partition}
				out.ErrorCode, out.ErrorMessage = describe(r.Err)
				topic.Partitions = append(topic.Partitions, out)
			}
			resp.Topics = append(resp.Topics, topic)
		}
		return resp
	case *kmsg.DeleteShareGroupStateRequest:
		resp := &kmsg.DeleteShareGroupStateResponse{Version: req.Version}
		for _, t := range req.Topics {
			topic := kmsg.DeleteShareGroupStateResponseTopic{TopicID: t.TopicID}
			for _, p := range t.Partitions {
				r := next()
				out := kmsg.DeleteShareGroupStateResponseTopicPartition{Partition: p.Partition}
				out.ErrorCode, out.ErrorMessage = describe(r.Err)
				topic.Partitions = append(topic.Partitions, out)
			}
			resp.Topics = append(resp.Topics, topic)
		}
		return resp
	case *kmsg.ReadShareGroupStateSummaryRequest:
		resp := &kmsg.ReadShareGroupStateSummaryResponse{Version: req.Version}
		for _, t := range req.Topics {
			topic := kmsg.ReadShareGroupStateSummaryResponseTopic{TopicID: t.TopicID}
			for _, p := range t.Partitions {
				r := next()
				out := kmsg.ReadShareGroupStateSummaryResponseTopicPartition{Partition: p.Partition, StateEpoch: r.StateEpoch, LeaderEpoch: r.LeaderEpoch, StartOffset: r.StartOffset, DeliveryCompleteCount: r.Complete}
				out.ErrorCode, out.ErrorMessage = describe(r.Err)
				topic.Partitions = append(topic.Partitions, out)
			}
			resp.Topics = append(resp.Topics, topic)
		}
		return resp
	}
	return req.ResponseKind()
}

// decodeResponse returns the results in a response to encodeRequest.
func decodeResponse(resp kmsg.Response) map[address]Result {
	results := map[address]Result{}
	switch resp := resp.(type) {
	case *kmsg.InitializeShareGroupStateResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				results[address{t.TopicID, p.Partition}] = Result{Err: errorOf(p.ErrorCode, p.ErrorMessage)}
			}
		}
	case *kmsg.ReadShareGroupStateResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				batches := make([]Batch, len(p.StateBatches))
				for i, b := range p.StateBatches {
					batches[i] = Batch{b.FirstOffset, b.LastOffset, DeliveryState(b.DeliveryState), b.DeliveryCount}
				}
				results[address{t.TopicID, p.Partition}] = Result{Summary: Summary{StateEpoch: p.StateEpoch, StartOffset: p.StartOffset}, Batches: batches, Err: errorOf(p.ErrorCode, p.ErrorMessage)}
			}
		}
	case *kmsg.WriteShareGroupStateResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				results[address{t.TopicID, p.Partition}] = Result{Err: errorOf(p.ErrorCode, p.ErrorMessage)}
			}
		}
	case *kmsg.DeleteShareGroupStateResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				results[address{t.TopicID, p.Partition}] = Result{Err: errorOf(p.ErrorCode, p.ErrorMessage)}
			}
		}
	case *kmsg.ReadShareGroupStateSummaryResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				results[address{t.TopicID, p.Partition}] = Result{Summary: Summary{p.StateEpoch, p.LeaderEpoch, p.StartOffset, p.DeliveryCompleteCount}, Err: errorOf(p.ErrorCode, p.ErrorMessage)}
			}
		}
	}
	return results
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
