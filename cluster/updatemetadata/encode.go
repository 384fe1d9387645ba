// Package updatemetadata encodes and decodes UpdateMetadata, the request with which the controller tells brokers the
// states of partitions. One request can have a million states, and all brokers get the same ones. The controller therefore
// encodes each piece once, and a broker decodes straight into the types of its view.
//
// Between brokers of Gracchus, the whole state (the states of all partitions) of a large cluster goes in several requests, its steps.
// The topics are divided into buckets, each with a checksum. A broker lacks a bucket if it computes another checksum, and only those
// buckets are sent. See [Step].
package updatemetadata

import (
	"slices"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// Version is the version that this package encodes. It is that of Kafka 3.9.
const Version = 8

// Gracchus adds these tagged fields. Kafka ignores them. Tags in different structures may have the same number.
//
// stepTag and lackingTag serve the transfer of the whole state; see Step.
const (
	elrTag          = 10_000 // on a partition: its eligible leader replicas, as an array of broker ids
	afterUncleanTag = 10_001 // on a partition, as an empty field: not all replicas have caught up since an unclean election
	stepTag         = 10_000 // on the request: a Step, followed by the checksums for StepCompare
	lackingTag      = 10_000 // on the response to StepCompare: a byte for each bucket, which is 1 if the broker lacks it
)

// securityProtocols are indexed by Kafka's numbers.
var securityProtocols = []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}

// Header is the beginning of a request.
type Header struct {
	ControllerID    int32
	ControllerEpoch int32
	BrokerEpoch     int64 // of the receiver; −1 in versions without it
}

// Append appends the header. LeaderAndIsr begins with the same fields.
func (h Header) Append(b []byte) []byte {
	b = wire.AppendInt32(b, h.ControllerID)
	b = wire.AppendBool(b, false) // no KRaft controller
	b = wire.AppendInt32(b, h.ControllerEpoch)
	return wire.AppendInt64(b, h.BrokerEpoch)
}

// Partitions are the encoded states of partitions of one topic.
type Partitions struct {
	Count int
	Bytes []byte
}

// Add encodes the state of one more partition. Here and below, the argument true selects Kafka's flexible encoding.
func (e *Partitions) Add(p *cluster.Partition) {
	b := wire.AppendInt32(e.Bytes, p.ID)
	b = wire.AppendInt32(b, p.ControllerEpoch)
	b = wire.AppendInt32(b, p.Leader)
	b = wire.AppendInt32(b, p.LeaderEpoch)
	b = wire.AppendInt32s(b, p.ISR, true)
	b = wire.AppendInt32(b, p.PartitionEpoch)
	b = wire.AppendInt32s(b, p.Replicas, true)
	b = wire.AppendInt32s(b, p.OfflineReplicas, true)
	e.Bytes = appendPartitionTags(b, p)
	e.Count++
}

// Reset removes all partitions, and keeps the buffer.
func (e *Partitions) Reset() { *e = Partitions{Bytes: e.Bytes[:0]} }

func appendPartitionTags(b []byte, p *cluster.Partition) []byte {
	countAt := len(b) // the byte at this position counts the tagged fields
	b = append(b, 0)
	if len(p.ELR) > 0 {
		b[countAt]++
		b = appendTag(b, elrTag, wire.AppendInt32s(nil, p.ELR, true))
	}
	if p.AfterUnclean {
		b[countAt]++
		b = appendTag(b, afterUncleanTag, nil)
	}
	return b
}

func appendTag(b []byte, tag int, field []byte) []byte {
	b = wire.AppendUvarint(b, tag)
	b = wire.AppendUvarint(b, len(field))
	return append(b, field...)
}

// Topics are encoded topics.
type Topics struct {
	Count      int
	Partitions int // in all of the topics
	Bytes      []byte
}

// Add encodes one more topic. If a partition appears twice, brokers keep the later state.
func (e *Topics) Add(name string, id protocol.TopicID, partitions ...Partitions) {
	count := 0
	for _, p := range partitions {
		count += p.Count
	}
	b := wire.AppendString(e.Bytes, name, true)
	b = append(b, id[:]...)
	b = wire.AppendArrayLen(b, count, true)
	for _, p := range partitions {
		b = append(b, p.Bytes...)
	}
	e.Bytes = wire.AppendNoTags(b, true)
	e.Count++
	e.Partitions += count
}

// Reset removes all topics, and keeps the buffer.
func (e *Topics) Reset() { *e = Topics{Bytes: e.Bytes[:0]} }

// EncodeBrokers encodes the list of live brokers.
func EncodeBrokers(brokers []cluster.Broker) []byte {
	b := wire.AppendArrayLen(nil, len(brokers), true)
	for _, broker := range brokers {
		b = wire.AppendInt32(b, broker.ID)
		b = wire.AppendArrayLen(b, len(broker.Endpoints), true)
		for _, e := range broker.Endpoints {
			b = wire.AppendInt32(b, e.Port)
			b = wire.AppendString(b, e.Host, true)
			b = wire.AppendString(b, e.Listener, true)
			protocolNumber := max(0, slices.Index(securityProtocols, e.SecurityProtocol)) // PLAINTEXT if the name is unknown
			b = wire.AppendInt16(b, int16(protocolNumber))
			b = wire.AppendNoTags(b, true)
		}
		var rack *string // null means no rack; EmptyRack means a rack whose name is ""
		if broker.Rack != "" || broker.EmptyRack {
			rack = &broker.Rack
		}
		b = wire.AppendNullableString(b, rack, true)
		b = wire.AppendNoTags(b, true)
	}
	return b
}

// Encoded is a request whose pieces are encoded already.
type Encoded struct {
	Header
	Topics    []Topics
	Brokers   []byte // from EncodeBrokers
	Step      Step
	Checksums Checksums // only with StepCompare
}

// Body returns the body of the request in pieces. It does not copy the topics and the brokers.
func (r Encoded) Body() [][]byte {
	topics := 0
	for _, t := range r.Topics {
		topics += t.Count
	}
	body := make([][]byte, 0, len(r.Topics)+3) // with the header, the brokers and the tagged fields
	body = append(body, wire.AppendArrayLen(r.Header.Append(nil), topics, true))
	for _, t := range r.Topics {
		body = append(body, t.Bytes)
	}
	return append(body, r.Brokers, r.tags())
}

// tags encodes the tagged fields of the request. An ordinary request (NoStep) has none.
func (r Encoded) tags() []byte {
	if r.Step == NoStep {
		return wire.AppendNoTags(nil, true)
	}
	field := []byte{byte(r.Step)}
	for _, sum := range r.Checksums {
		field = wire.AppendInt64(field, int64(sum))
	}
	const fieldCount = 1
	return appendTag(wire.AppendUvarint(nil, fieldCount), stepTag, field)
}
