package controller

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/updatemetadata"
	"github.com/gracchus-mq/gracchus/protocol"
)

// brokerResponse is a broker's response to one request of the controller. Its epochs are those of the request.
type brokerResponse struct {
	broker          int32
	brokerEpoch     int64
	controllerEpoch int32
	errorCode       int16
	afterFailure    bool // the previous request to this broker got no response
	roles           []roleResponse
	stops           map[protocol.TopicPartition]int16 // the error codes of the replicas that were to be deleted
}

type roleResponse struct {
	*sharedRole // the partition, leader and leader epoch that the role has named
	errorCode   int16
}

// failedPartitions counts the partitions for which the broker returned an error. It also returns the first of them in sorted order,
// with its error code. Two codes are not errors here:
//   - StaleControllerEpoch means that the broker already had this state.
//   - LeaderNotAvailable means that the new leader compares its log with those of the other replicas before it leads.
func (r brokerResponse) failedPartitions() (first protocol.TopicPartition, code int16, n int) {
	count := func(tp protocol.TopicPartition, c int16) {
		if c == 0 || c == kerr.StaleControllerEpoch.Code || c == kerr.LeaderNotAvailable.Code {
			return
		}
		n++
		if n == 1 || tp.Compare(first) < 0 {
			first = tp
			code = c
		}
	}
	for _, result := range r.roles {
		count(result.key(), result.errorCode)
	}
	for tp, c := range r.stops {
		count(tp, c)
	}
	return first, code, n
}

// readResponse extracts the results for the partitions of b, which is the content of the request.
func (b updateBatch) readResponse(broker int32, header updatemetadata.Header, resp kmsg.Response) brokerResponse {
	result := brokerResponse{broker: broker, brokerEpoch: header.BrokerEpoch, controllerEpoch: header.ControllerEpoch}
	switch resp := resp.(type) {
	case *kmsg.UpdateMetadataResponse:
		result.errorCode = resp.ErrorCode
	case *kmsg.LeaderAndISRResponse:
		result.errorCode = resp.ErrorCode
		result.roles = readRoles(b.roles, resp)
	case *kmsg.StopReplicaResponse:
		result.errorCode = resp.ErrorCode
		responses := make(map[protocol.TopicPartition]int16, len(resp.Partitions))
		for _, part := range resp.Partitions {
			responses[protocol.TopicPartition{Topic: part.Topic, Partition: part.Partition}] = part.ErrorCode
		}
		result.stops = make(map[protocol.TopicPartition]int16, len(b.stops))
		for _, e := range b.stops {
			tp, sent := e.key, e.value
			code, responded := responses[tp]
			switch {
			case result.errorCode != 0:
				code = result.errorCode // an error of the whole response applies to each partition
			case !responded:
				code = kerr.UnknownServerError.Code
			}
			if sent.remove { // only deletions need a result; the other stops keep the replica's log
				result.stops[tp] = code
			}
		}
	}
	return result
}

func readRoles(roles []role, resp *kmsg.LeaderAndISRResponse) []roleResponse {
	type key struct {
		topic     protocol.TopicID
		partition int32
	}
	codes := make(map[key]int16, len(roles))
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			codes[key{topic.TopicID, p.Partition}] = p.ErrorCode
		}
	}
	responses := make([]roleResponse, 0, len(codes))
	for _, r := range roles {
		if code, responded := codes[key{r.topic.id, r.partition}]; responded {
			responses = append(responses, roleResponse{r.sharedRole, code})
		}
	}
	return responses
}
