package controller

import (
	"cmp"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// brokerResponse is a broker's response to one update batch.
type brokerResponse struct {
	broker          int32
	brokerEpoch     int64 // of the registration that the batch was sent to
	controllerEpoch int32 // in which the batch was sent
	errorCode       int16 // of the whole response
	afterFailure    bool  // the request before has had no response
	roles           map[protocol.TopicPartition]int16
	leaders         map[protocol.TopicPartition]leaderResponse // for partitions that this broker was elected for
	stops           map[protocol.TopicPartition]int16          // results of deletions only
}

// failedPartitions counts the partitions for which the broker returned an error. It also
// returns the first of them with its error code. Two codes are not errors here:
// StaleControllerEpoch means that the broker already had this state, and LeaderNotAvailable
// that the new leader first asks other replicas for their log end offsets.
func (r brokerResponse) failedPartitions() (first protocol.TopicPartition, code int16, n int) {
	for _, responses := range []map[protocol.TopicPartition]int16{r.roles, r.stops} {
		for tp, c := range responses {
			if c == 0 || c == kerr.StaleControllerEpoch.Code || c == kerr.LeaderNotAvailable.Code {
				continue
			}
			n++
			if n == 1 || tp.Compare(first) < 0 {
				first, code = tp, c
			}
		}
	}
	return first, code, n
}

// leaderResponse is a broker's response to its election as leader.
type leaderResponse struct {
	leaderEpoch int32
	errorCode   int16
}

// readResponse extracts the results for the batch's partitions from a response.
func (b updateBatch) readResponse(broker int32, brokerEpoch int64, controllerEpoch int32, resp kmsg.Response) brokerResponse {
	result := brokerResponse{broker: broker, brokerEpoch: brokerEpoch, controllerEpoch: controllerEpoch}
	switch resp := resp.(type) {
	case *kmsg.UpdateMetadataResponse:
		result.errorCode = resp.ErrorCode
	case *kmsg.LeaderAndISRResponse:
		result.errorCode = resp.ErrorCode
		names := make(map[protocol.TopicID]string)
		for _, e := range b.roles {
			names[e.value.topicID] = e.key.Topic
		}
		result.roles = make(map[protocol.TopicPartition]int16, len(b.roles))
		result.leaders = map[protocol.TopicPartition]leaderResponse{}
		for _, topic := range resp.Topics {
			name, known := names[topic.TopicID]
			if !known {
				continue
			}
			for _, part := range topic.Partitions {
				result.roles[protocol.TopicPartition{Topic: name, Partition: part.Partition}] = part.ErrorCode
			}
		}
		for _, e := range b.roles {
			if code, responded := result.roles[e.key]; responded && e.value.state.Leader == broker {
				result.leaders[e.key] = leaderResponse{e.value.state.LeaderEpoch, code}
			}
		}
	case *kmsg.StopReplicaResponse:
		result.errorCode = resp.ErrorCode
		responses := make(map[protocol.TopicPartition]int16, len(resp.Partitions))
		for _, part := range resp.Partitions {
			responses[protocol.TopicPartition{Topic: part.Topic, Partition: part.Partition}] = part.ErrorCode
		}
		result.stops = make(map[protocol.TopicPartition]int16, len(b.stops))
		for _, e := range b.stops {
			code, responded := responses[e.key]
			if !responded || result.errorCode != 0 {
				code = cmp.Or(result.errorCode, int16(-1))
			}
			if e.value.remove {
				result.stops[e.key] = code
			}
		}
	}
	return result
}

// handleResponses processes the brokers' responses: replicas that went offline or came
// back, leaders that confirmed their election, and replicas that were deleted.
func (t *term) handleResponses(responses []brokerResponse) error {
	failed := map[int32]map[protocol.TopicPartition]bool{}
	recovered := false
	var confirmed []*partition
	for _, r := range responses {
		b, live := t.st.brokers[r.broker]
		if !live || b.Epoch != r.brokerEpoch || r.controllerEpoch != t.claim.Epoch {
			continue // the registration or the term has ended
		}
		b.hasResponded = true
		if r.afterFailure {
			t.elector.rebalanceSoon()
		}
		for tp, code := range r.roles {
			p, known := t.st.partition(tp)
			if !known || p.status == statusDeleting {
				continue
			}
			switch {
			case code == kerr.KafkaStorageError.Code && !b.offline[tp]:
				b.offline[tp] = true
				if failed[r.broker] == nil {
					failed[r.broker] = map[protocol.TopicPartition]bool{}
				}
				failed[r.broker][tp] = true
			case code == 0 && b.offline[tp]:
				delete(b.offline, tp)
				recovered = true
			}
		}
		for tp, leader := range r.leaders {
			p, known := t.st.partition(tp)
			if !known || p.status == statusDeleting {
				continue
			}
			if t.st.handleLeaderResponse(p, r.broker, leader) {
				confirmed = append(confirmed, p)
			}
			if p.move != nil {
				t.st.noteMove(p)
			}
		}
		t.deleter.handleResponse(r)
	}
	if err := t.onLeadersConfirmed(confirmed); err != nil {
		return err
	}
	if len(failed) > 0 {
		err := t.onReplicasOffline(func(id int32, tp protocol.TopicPartition) bool { return failed[id][tp] })
		if err != nil {
			return err
		}
	}
	if len(failed) > 0 || recovered {
		t.st.noteMoves()
	}
	if recovered { // a replica is online again, for example because its disk has space again
		if err := t.electLeaderless(); err != nil {
			return err
		}
	}
	return t.deleter.resume()
}
