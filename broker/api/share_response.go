package api

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/protocol/wire"
	"github.com/gracchus-mq/gracchus/share"
)

// shareEncoder encodes the response to a ShareFetch or ShareAcknowledge request. All versions are flexible, which the
// argument true tells package wire.
type shareEncoder struct {
	*shareRecords
	fetch     bool // the request is a ShareFetch
	version   int16
	listener  string
	faultable *faultable // nil unless the request may meet a fault
}

// encode writes the response, which owns the records from then on.
func (e *shareEncoder) encode(response *server.Response, resp *share.Response) {
	if e.faultable != nil {
		response.Interceptor = e.faultable.applyToShareResponse(e.view.Snapshot(), resp)
	}
	response.ThrottleAt = len(response.Buf) // the server fills in the throttle time there
	response.Buf = wire.AppendInt32(response.Buf, 0)
	e.appendError(response, resp.Err)
	if e.fetch || e.version >= 2 { // ShareAcknowledge has this field from version 2 on
		response.Buf = wire.AppendInt32(response.Buf, int32(resp.LockDuration.Milliseconds()))
	}
	hints := hints{snapshot: e.view.Snapshot(), listener: e.listener}
	e.appendTopics(response, resp.Results, &hints)
	response.Buf = appendNodes(response.Buf, hints.nodes)
	response.Buf = wire.AppendNoTags(response.Buf, true)
}

// appendTopics appends the results of all partitions. Consecutive results of a topic share one entry of the response.
func (e *shareEncoder) appendTopics(response *server.Response, results []share.Result, hints *hints) {
	topics := 0
	for i := range results {
		if i == 0 || results[i].Topic != results[i-1].Topic {
			topics++
		}
	}
	response.Buf = wire.AppendArrayLen(response.Buf, topics, true)
	for len(results) > 0 {
		n := 1 // the number of partitions of the next topic
		for n < len(results) && results[n].Topic == results[0].Topic {
			n++
		}
		response.Buf = append(response.Buf, results[0].Topic[:]...)
		response.Buf = wire.AppendArrayLen(response.Buf, n, true)
		for i := range results[:n] {
			e.appendPartitionOrError(response, &results[i], hints)
		}
		response.Buf = wire.AppendNoTags(response.Buf, true)
		results = results[n:]
	}
}

func (e *shareEncoder) appendPartitionOrError(response *server.Response, r *share.Result, hints *hints) {
	start := len(response.Buf)
	if err := e.appendPartition(response, r, hints); err != nil {
		// Encode the partition again, with an error in place of its records. The member does not get the records that it
		// has acquired. They are delivered again when their locks expire.
		e.codes.log.Error("cannot read records for a share fetch", "err", err)
		response.TruncateTo(start)
		r.Release()
		r.Err = kerr.KafkaStorageError
		r.Records = nil
		r.Deliveries = nil
		e.appendPartition(response, r, hints) // cannot fail without records
	}
}

func (e *shareEncoder) appendError(response *server.Response, err error) {
	var code int16
	var text *string
	if err != nil {
		code, text = e.codes.withMessage(err)
	}
	if response.ErrorCode == 0 { // the metrics count the first error of a response
		response.ErrorCode = code
	}
	response.Buf = wire.AppendInt16(response.Buf, code)
	response.Buf = wire.AppendNullableString(response.Buf, text, true)
}

func (e *shareEncoder) appendPartition(response *server.Response, r *share.Result, hints *hints) error {
	response.Buf = wire.AppendInt32(response.Buf, r.Partition)
	if e.fetch {
		e.appendError(response, r.Err)
	}
	e.appendError(response, r.AckErr)
	leader := e.currentLeader(r, hints)
	response.Buf = wire.AppendInt32(response.Buf, leader.id)
	response.Buf = wire.AppendInt32(response.Buf, leader.epoch)
	response.Buf = wire.AppendNoTags(response.Buf, true)
	if e.fetch {
		response.Buf = wire.AppendUvarint(response.Buf, r.Bytes()+1) // the flexible encoding stores a length plus one
		// A part of the records is either in memory, and is copied, or it is a range of a log's file.
		for i := range r.Records {
			part := &r.Records[i]
			if part.Data != nil {
				response.Grow(len(part.Data))
				response.Buf = append(response.Buf, part.Data...)
				part.Release()
				continue
			}
			if err := response.AppendRange(server.Range{File: part.File, Offset: part.Pos, Len: part.Len, Owner: part}); err != nil {
				return err
			}
		}
		b := wire.AppendArrayLen(response.Buf, len(r.Deliveries), true)
		for _, d := range r.Deliveries {
			b = wire.AppendInt64(b, d.First)
			b = wire.AppendInt64(b, d.Last)
			b = wire.AppendInt16(b, d.Count)
			b = wire.AppendNoTags(b, true)
		}
		response.Buf = b
	}
	response.Buf = wire.AppendNoTags(response.Buf, true)
	return nil
}

// currentLeader returns the value of the field CurrentLeader. Without an error, that is broker 0 and epoch 0. After
// NOT_LEADER_OR_FOLLOWER it is the new leader, if a live broker has replaced this one. In all other cases it is "unknown" (noHint), so
// that the client requests metadata.
//
// Kafka sends broker 0 and epoch 0 after other errors too. But the client franz-go (up to its release 1.22.2) follows the field after
// any error. It would go to broker 0, or to an old leader that is gone, and the partition would stall.
func (e *shareEncoder) currentLeader(r *share.Result, hints *hints) leaderHint {
	if r.Err == nil && r.AckErr == nil {
		return leaderHint{} // broker 0 and epoch 0, as in Kafka
	}
	if !errors.Is(r.Err, kerr.NotLeaderForPartition) && !errors.Is(r.AckErr, kerr.NotLeaderForPartition) {
		return noHint
	}
	hosted, tp, _ := e.replicas.ByTopicID(r.Topic, r.Partition) // nil if the replica has moved away
	// LedUntil is when this broker's leadership ended. It is zero if the broker still leads or has never led, so nobody has replaced it.
	if hosted != nil && hosted.LedUntil().IsZero() {
		return noHint
	}
	hint := hints.leader(tp, hosted)
	if _, _, alive := reachable(hints.snapshot, hint.id, e.listener); !alive || hint.id == e.broker {
		return noHint
	}
	return hint
}
