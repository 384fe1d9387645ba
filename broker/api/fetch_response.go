package api

import (
	"encoding/binary"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/wire"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// fetchResult is one partition of a Fetch response.
type fetchResult struct {
	topic     string           // before version 13
	topicID   protocol.TopicID // from version 13 on
	partition int32

	code          int16
	highWatermark int64
	lastStable    int64
	logStart      int64
	// diverging is where a follower's log diverges from the leader's. It is written only if its
	// epoch is not negative.
	diverging     replica.Divergence
	currentLeader leaderHint
	// aborted has the transactions that the consumer must skip. It is nil for read_uncommitted:
	// the protocol distinguishes null from an empty list.
	aborted          []commitlog.AbortedTxn
	preferredReplica int32
	records          server.Range // the records, usually a part of a log file; Len is 0 if there are none
	nullRecords      bool         // write null records, as Kafka does for a client too old for their format; ignored from version 12 on
}

func (r *fetchResult) sameTopic(o *fetchResult) bool {
	return r.topic == o.topic && r.topicID == o.topicID
}

// appendFetchResponse writes a Fetch response. Successive results of the same topic share a topic
// entry, as in Kafka. The response takes over the file ranges of the results, and releases them. If a range
// cannot be read, its partition is written without records, and codeOfReadError gives its error code.
func appendFetchResponse(
	response *server.Response, version, code int16, sessionID int32, results []fetchResult, nodes []nodeEndpoint,
	codeOfReadError func(err error) int16,
) {
	const emptyPartitionBytes = 42 // the size of a partition without records in version 11
	flexible := version >= 12
	// Grow takes its memory from a pool. Growing by append would leave garbage for each fetch of many partitions.
	response.Grow(len(results) * emptyPartitionBytes)
	b := response.Buf
	if version >= 1 {
		response.ThrottleAt = len(b) // the server fills in throttle_time_ms here
		b = wire.AppendInt32(b, 0)
	}
	if version >= 7 {
		b = wire.AppendInt16(b, code)
		b = wire.AppendInt32(b, sessionID)
	}
	response.ErrorCode = code
	response.Buf = wire.AppendArrayLen(b, countTopics(results), flexible)
	for i := 0; i < len(results); {
		n := 1 // the number of results with the topic of results[i]
		for i+n < len(results) && results[i].sameTopic(&results[i+n]) {
			n++
		}
		if version >= 13 {
			response.Buf = append(response.Buf, results[i].topicID[:]...)
		} else {
			response.Buf = wire.AppendString(response.Buf, results[i].topic, flexible)
		}
		response.Buf = wire.AppendArrayLen(response.Buf, n, flexible)
		for j := range results[i : i+n] {
			r := &results[i+j]
			start := len(response.Buf)
			if err := appendFetchPartition(response, version, r); err != nil {
				response.TruncateTo(start)
				r.code = codeOfReadError(err)
				r.records = server.Range{}
				appendFetchPartition(response, version, r) // cannot fail without a range
			}
		}
		response.Buf = wire.AppendNoTags(response.Buf, flexible)
		i += n
	}
	if version >= 16 {
		response.Buf = appendNodeEndpoints(response.Buf, nodes)
	} else {
		response.Buf = wire.AppendNoTags(response.Buf, flexible)
	}
}

func countTopics(results []fetchResult) int {
	n := 0
	for i := range results {
		if i == 0 || !results[i].sameTopic(&results[i-1]) {
			n++
		}
	}
	return n
}

func appendFetchPartition(response *server.Response, version int16, r *fetchResult) error {
	flexible := version >= 12
	if response.ErrorCode == 0 { // the metrics count the first error of a response
		response.ErrorCode = r.code
	}
	b := wire.AppendInt32(response.Buf, r.partition)
	b = wire.AppendInt16(b, r.code)
	b = wire.AppendInt64(b, r.highWatermark)
	if version >= 4 {
		b = wire.AppendInt64(b, r.lastStable)
	}
	if version >= 5 {
		b = wire.AppendInt64(b, r.logStart)
	}
	if version >= 4 {
		b = appendAborted(b, r.aborted, flexible)
	}
	if version >= 11 {
		b = wire.AppendInt32(b, r.preferredReplica)
	}
	// Write the length of the records. Flexible versions write the length plus 1. In the others, -1 means null.
	switch {
	case flexible:
		b = wire.AppendUvarint(b, r.records.Len+1)
	case r.nullRecords:
		b = wire.AppendInt32(b, -1)
	default:
		b = wire.AppendInt32(b, int32(r.records.Len))
	}
	response.Buf = b
	if r.records.Len > 0 {
		if err := response.AppendRange(r.records); err != nil {
			return err
		}
	}
	if flexible {
		response.Buf = appendFetchTags(response.Buf, r)
	}
	return nil
}

func appendAborted(b []byte, aborted []commitlog.AbortedTxn, flexible bool) []byte {
	if aborted == nil { // a null array has the length 0 in flexible versions, and -1 in the others
		if flexible {
			return append(b, 0)
		}
		return wire.AppendInt32(b, -1)
	}
	b = wire.AppendArrayLen(b, len(aborted), flexible)
	for _, a := range aborted {
		b = wire.AppendInt64(b, a.ProducerID)
		b = wire.AppendInt64(b, a.FirstOffset)
		b = wire.AppendNoTags(b, flexible)
	}
	return b
}

// appendFetchTags writes a partition's tagged fields: 0 is the diverging epoch, 1 the current leader.
func appendFetchTags(b []byte, r *fetchResult) []byte {
	countAt := len(b) // the position of the number of tagged fields
	b = append(b, 0)
	if r.diverging.Epoch >= 0 {
		b[countAt]++
		b = append(b, 0, 13) // tag 0, 13 bytes
		b = wire.AppendInt32(b, r.diverging.Epoch)
		b = binary.BigEndian.AppendUint64(b, uint64(r.diverging.EndOffset))
		b = append(b, 0) // this struct has no tagged fields of its own
	}
	if r.currentLeader.epoch >= 0 {
		b[countAt]++
		b = append(b, 1, 9) // tag 1, 9 bytes
		b = wire.AppendInt32(b, r.currentLeader.id)
		b = wire.AppendInt32(b, r.currentLeader.epoch)
		b = append(b, 0) // this struct has no tagged fields of its own
	}
	return b
}
