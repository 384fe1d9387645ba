package api

import (
	"slices"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

type producePartition struct {
	partition     int32
	code          int16
	baseOffset    int64 // −1 after an error
	appendTimeMS  int64 // −1 unless the topic has message.timestamp.type=LogAppendTime
	logStart      int64 // −1 if unknown
	recordErrors  []record.RecordError
	message       *string
	currentLeader leaderHint // set if this broker is not the leader (KIP-951)
}

// leaderHint tells a client which broker leads a partition. It is written only if epoch is not negative.
type leaderHint struct{ id, epoch int32 }

var noHint = leaderHint{-1, -1}

// produceResponse encodes a Produce response while the request is being read. Both have the same
// topics and partitions in the same order.
type produceResponse struct {
	response *server.Response
	version  int16
	flexible bool
}

func newProduceResponse(response *server.Response, version int16, topics int) produceResponse {
	w := produceResponse{response: response, version: version, flexible: version >= 9}
	response.Buf = wire.AppendArrayLen(response.Buf, topics, w.flexible)
	return w
}

// beginTopic writes the topic as the request has it: its name or its id.
func (w *produceResponse) beginTopic(topic []byte, partitions int) {
	b := w.response.Buf
	if w.version >= firstProduceByID {
		b = append(b, topic...)
	} else {
		b = wire.AppendString(b, topic, w.flexible)
	}
	w.response.Buf = wire.AppendArrayLen(b, partitions, w.flexible)
}

func (w *produceResponse) endTopic() { w.response.Buf = wire.AppendNoTags(w.response.Buf, w.flexible) }

// addPartition writes one partition. It returns the position of the error code in the response. The response may then wait for
// replicas, and the code is overwritten if that wait fails.
func (w *produceResponse) addPartition(p *producePartition) (codeAt int) {
	b := wire.AppendInt32(w.response.Buf, p.partition)
	codeAt = len(b)
	b = wire.AppendInt16(b, p.code)
	b = wire.AppendInt64(b, p.baseOffset)
	if w.version >= 2 {
		b = wire.AppendInt64(b, p.appendTimeMS)
	}
	if w.version >= 5 {
		b = wire.AppendInt64(b, p.logStart)
	}
	if w.version >= 8 {
		b = wire.AppendArrayLen(b, len(p.recordErrors), w.flexible)
		for i := range p.recordErrors {
			e := &p.recordErrors[i]
			b = wire.AppendInt32(b, e.BatchIndex)
			b = wire.AppendNullableString(b, &e.Message, w.flexible)
			b = wire.AppendNoTags(b, w.flexible)
		}
		b = wire.AppendNullableString(b, p.message, w.flexible)
	}
	if w.version >= 10 && p.currentLeader.epoch >= 0 {
		b = appendLeaderHint(b, p.currentLeader)
	} else {
		b = wire.AppendNoTags(b, w.flexible)
	}
	w.response.Buf = b
	return codeAt
}

// appendLeaderHint writes the tagged fields of a partition.
func appendLeaderHint(b []byte, hint leaderHint) []byte {
	b = append(b, 1, 0, 9) // one tagged field: number 0, 9 bytes
	b = wire.AppendInt32(b, hint.id)
	b = wire.AppendInt32(b, hint.epoch)
	return append(b, 0) // the ninth byte: the hint has no tagged fields of its own
}

// lateHint is the hint for a partition that was encoded without an error, and lost its leader while the response waited
// for replicas.
type lateHint struct {
	codeAt int // the position of the partition's error code in the response
	leaderHint
}

// insertHints adds hints to a complete response of version 10 or later. The hints are in the order of their partitions.
//
// Such a response has the topics, then the throttle time, and last the endpoints of the leaders that hints name. insertHints clones
// the first two parts, and copies them back piece by piece with the hints in between. Then it writes nodes as the new last part.
func insertHints(response *server.Response, late []lateHint, nodes []nodeEndpoint) {
	const (
		// codeToTags is the distance from the error code of a successful partition to its tagged fields: the code, two offsets
		// and a time, an empty array of record errors, and a null message.
		codeToTags   = 2 + 3*8 + 1 + 1
		throttleSize = 4
	)
	old := slices.Clone(response.Buf[:response.ThrottleAt+throttleSize])
	b := response.Buf[:0]
	from := 0
	for _, hint := range late {
		tagsAt := hint.codeAt + codeToTags
		b = append(b, old[from:tagsAt]...)
		b = appendLeaderHint(b, hint.leaderHint)
		from = tagsAt + 1 // skips the byte that said "no tagged fields"
	}
	b = append(b, old[from:]...)
	response.ThrottleAt = len(b) - throttleSize
	response.Buf = appendNodeEndpoints(b, nodes)
}

// end writes what follows the topics. nodes are the leaders that hints name.
func (w *produceResponse) end(nodes []nodeEndpoint) {
	if w.version >= 1 {
		w.response.ThrottleAt = len(w.response.Buf)
		w.response.Buf = wire.AppendInt32(w.response.Buf, 0) // the server fills in the throttle time
	}
	if w.version >= 10 {
		w.response.Buf = appendNodeEndpoints(w.response.Buf, nodes)
	} else {
		w.response.Buf = wire.AppendNoTags(w.response.Buf, w.flexible)
	}
}

type nodeEndpoint struct {
	id   int32
	host string
	port int32
	rack *string
}

// appendNodeEndpoints writes the tagged fields at the end of a Produce or Fetch response: field 0
// has the nodes, if there are any.
func appendNodeEndpoints(b []byte, nodes []nodeEndpoint) []byte {
	if len(nodes) == 0 {
		return append(b, 0) // no tagged fields
	}
	field := appendNodes(nil, nodes)
	b = append(b, 1, 0) // one tagged field: number 0
	b = wire.AppendUvarint(b, len(field))
	return append(b, field...)
}

func appendNodes(b []byte, nodes []nodeEndpoint) []byte {
	const flexible = true
	b = wire.AppendArrayLen(b, len(nodes), flexible)
	for _, n := range nodes {
		b = wire.AppendInt32(b, n.id)
		b = wire.AppendString(b, n.host, flexible)
		b = wire.AppendInt32(b, n.port)
		b = wire.AppendNullableString(b, n.rack, flexible)
		b = wire.AppendNoTags(b, flexible)
	}
	return b
}
