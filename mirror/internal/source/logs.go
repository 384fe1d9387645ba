package source

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
)

// LogQuery asks a leader of the source about the log of a partition. The mirror compares the answer with its copy.
type LogQuery struct {
	CurrentLeaderEpoch int32 // the leader refuses the query if it has another one
	EndOfEpoch         int32 // the epoch whose end offset is wanted
}

// QueryAtEpoch returns a query about the present log of the leader with this epoch. The EpochEnd of the result is its log end offset.
func QueryAtEpoch(leaderEpoch int32) LogQuery {
	return LogQuery{CurrentLeaderEpoch: leaderEpoch, EndOfEpoch: leaderEpoch}
}

// Log is what a leader says about its log.
type Log struct {
	Start, HighWatermark int64
	// LocalStart is the first offset on the leader's disk, if earlier records are only in tiered storage. Otherwise it is 0.
	// queryLogs leaves it 0, and Conn.Logs fills it in with a further request.
	LocalStart int64
	// Epoch is the highest leader epoch in the log that is not above LogQuery.EndOfEpoch, and EpochEnd is its end offset. Both are
	// −1 if the leader knows no such epoch.
	Epoch    int32
	EpochEnd int64
	Err      error
}

// The special timestamps of ListOffsets.
const (
	latest        = -1
	earliest      = -2
	earliestLocal = -4
)

const consumer = -1 // the replica id in the requests of a consumer

// offsetResult is one partition of a response.
type offsetResult struct {
	epoch  int32
	offset int64
	code   int16
}

type offsetResults map[protocol.TopicPartition]offsetResult

// queryLogs returns a result for each query. It sends three requests: for the start offsets, the high watermarks and the ends of the
// epochs. If requests fail as a whole, it returns the first such error together with the results.
func queryLogs(
	ctx context.Context, sendRequest sendFunc, queries map[protocol.TopicPartition]LogQuery,
) (map[protocol.TopicPartition]Log, error) {
	starts, startsErr := listOffsets(ctx, sendRequest, queries, earliest)
	ends, endsErr := listOffsets(ctx, sendRequest, queries, latest)
	epochs, epochsErr := epochEnds(ctx, sendRequest, queries)
	err := startsErr
	if err == nil {
		err = endsErr
	}
	if err == nil {
		err = epochsErr
	}
	all := make(map[protocol.TopicPartition]Log, len(queries))
	for tp := range queries {
		l := Log{Start: starts[tp].offset, HighWatermark: ends[tp].offset, Epoch: epochs[tp].epoch, EpochEnd: epochs[tp].offset}
		// The partition gets its first error in the three responses. To be missing from a response is an error, too.
		for _, results := range []offsetResults{starts, ends, epochs} {
			r, found := results[tp]
			if found {
				l.Err = ErrorForCode(r.code)
			} else {
				l.Err = missingResult(err)
			}
			if l.Err != nil {
				break
			}
		}
		if l.Err == nil && (l.Start < 0 || l.HighWatermark < l.Start) {
			l.Err = fmt.Errorf("the source says that its log has the offsets %d to %d", l.Start, l.HighWatermark)
		}
		all[tp] = l
	}
	return all, err
}

// listOffsets sends a ListOffsets request for the partitions of the queries. After an error it still returns the results that
// have come.
func listOffsets(
	ctx context.Context, sendRequest sendFunc, queries map[protocol.TopicPartition]LogQuery, timestamp int64,
) (offsetResults, error) {
	req := kmsg.NewPtrListOffsetsRequest()
	protocol.AskForLastGap(&req.UnknownTags)
	index := map[string]int{} // the place of each topic in req.Topics; TopicEntry finds the entry there, or appends one
	req.ReplicaID = consumer
	for tp, q := range queries {
		t := protocol.TopicEntry(&req.Topics, index, tp.Topic,
			func() kmsg.ListOffsetsRequestTopic { return kmsg.ListOffsetsRequestTopic{Topic: tp.Topic} })
		t.Partitions = append(t.Partitions, kmsg.ListOffsetsRequestTopicPartition{
			Partition:          tp.Partition,
			CurrentLeaderEpoch: q.CurrentLeaderEpoch,
			Timestamp:          timestamp,
		})
	}
	response, err := sendRequest(ctx, req)
	results := offsetResults{}
	if resp, _ := response.(*kmsg.ListOffsetsResponse); resp != nil {
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				results[protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = offsetResult{offset: p.Offset, code: p.ErrorCode}
			}
		}
	}
	return results, err
}

// epochEnds is like listOffsets, but asks where the epoch in each query's EndOfEpoch ends.
func epochEnds(ctx context.Context, sendRequest sendFunc, queries map[protocol.TopicPartition]LogQuery) (offsetResults, error) {
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	index := map[string]int{}
	req.ReplicaID = consumer
	for tp, q := range queries {
		t := protocol.TopicEntry(&req.Topics, index, tp.Topic, func() kmsg.OffsetForLeaderEpochRequestTopic {
			return kmsg.OffsetForLeaderEpochRequestTopic{Topic: tp.Topic}
		})
		t.Partitions = append(t.Partitions, kmsg.OffsetForLeaderEpochRequestTopicPartition{
			Partition:          tp.Partition,
			CurrentLeaderEpoch: q.CurrentLeaderEpoch,
			LeaderEpoch:        q.EndOfEpoch,
		})
	}
	response, err := sendRequest(ctx, req)
	results := offsetResults{}
	if resp, _ := response.(*kmsg.OffsetForLeaderEpochResponse); resp != nil {
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				results[protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = offsetResult{
					epoch:  p.LeaderEpoch,
					offset: p.EndOffset,
					code:   p.ErrorCode,
				}
			}
		}
	}
	return results, err
}
