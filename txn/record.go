package txn

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// This file encodes and decodes the records of __transaction_state. The key of a record is a transactional id, and its value
// is the state of that id.

// errRecord says that a record of __transaction_state cannot be read.
var errRecord = errors.New("record of __transaction_state is malformed")

// The formats of keys and values. Kafka 3.9 with ZooKeeper writes format 0 of both. Format 1 of a value adds tagged fields,
// for transactions that follow version 2 of the transaction protocol (KIP-890). Kafka 3.9 reads format 1, and skips the tags.
const (
	keyFormat   int16 = 0
	valuePlain  int16 = 0
	valueTagged int16 = 1
)

// The tagged fields of a value.
const (
	tagPreviousProducerID = 0
	tagNextProducerID     = 1
	tagTransactionVersion = 2
	tagFlags              = 10_000 // only Gracchus has it
)

// keyIsFlexible tells package wire that keys have the classic encoding, and not the flexible one (KIP-482).
const keyIsFlexible = false

// parseKey returns the transactional id. It aliases b. The error wraps errRecord.
func parseKey(b []byte) ([]byte, error) {
	reader := wire.NewReader(b, keyIsFlexible)
	format := reader.Int16()
	if !reader.Failed() && format != keyFormat {
		return nil, fmt.Errorf("key of version %d: %w", format, errRecord)
	}
	id := reader.String()
	if reader.Failed() {
		return nil, fmt.Errorf("key %x: %w", b[:min(len(b), 64)], errRecord)
	}
	return id, nil
}

// appendKey writes the key of a transactional id, which has at most coordinator.MaxString bytes.
func appendKey(dst []byte, id string) []byte {
	dst = wire.AppendInt16(dst, keyFormat)
	return wire.AppendString(dst, id, keyIsFlexible)
}

// parseValue reads a value. The result does not alias b. The error wraps errRecord.
func parseValue(b []byte) (v logValue, err error) {
	format, reader := coordinator.ReadValue(b, valueTagged) // reader reads the flexible encoding if the format is valueTagged
	if format < 0 || format > valueTagged {
		return logValue{}, fmt.Errorf("value of version %d: %w", format, errRecord)
	}
	v.producerID = reader.Int64()
	v.epoch = reader.Int16()
	v.timeoutMS = reader.Int32()
	v.state = State(reader.Int8())
	v.partitions = parsePartitions(&reader)
	v.updateMS = reader.Int64()
	v.startMS = reader.Int64()
	parseTags(&reader, &v)
	switch {
	case reader.Failed():
		return logValue{}, fmt.Errorf("value of version %d, %d bytes: %w", format, len(b), errRecord)
	case !v.state.stored(): // not one of the states that occur in the log
		return logValue{}, fmt.Errorf("value in state %d: %w", v.state, errRecord)
	case v.producerID < 0 || v.epoch < 0:
		return logValue{}, fmt.Errorf("value of producer %d in epoch %d: %w", v.producerID, v.epoch, errRecord)
	}
	if !v.state.open() {
		v.partitions = nil
	}
	v.partitions = sorted(v.partitions)
	return v, nil
}

// parsePartitions reads an array of topics, each with its partition numbers.
func parsePartitions(reader *wire.Reader) (partitions []protocol.TopicPartition) {
	// The least sizes of an array's elements. With them the reader refuses a length that the remaining bytes cannot hold.
	const minTopicBytes, partitionNumberBytes = 3, 4
	for n := reader.NullableArrayLen(minTopicBytes); n > 0 && !reader.Failed(); n-- {
		topic := string(reader.String())
		for m := reader.ArrayLen(partitionNumberBytes); m > 0 && !reader.Failed(); m-- {
			partitions = append(partitions, protocol.TopicPartition{Topic: topic, Partition: reader.Int32()})
		}
		reader.Tags(nil)
	}
	return partitions
}

// parseTags reads the tagged fields at the end of a value.
func parseTags(reader *wire.Reader, v *logValue) {
	previousID := NoProducerID
	nextID := NoProducerID
	transactionVersion := int16(0)
	reader.Tags(func(tag int, field []byte) bool { // any negative id counts as NoProducerID
		const flexible = true
		r := wire.NewReader(field, flexible)
		switch tag {
		case tagPreviousProducerID:
			previousID = max(r.Int64(), NoProducerID)
		case tagNextProducerID:
			nextID = max(r.Int64(), NoProducerID)
		case tagTransactionVersion:
			transactionVersion = r.Int16()
		case tagFlags:
			v.flags = flags(r.Int8()) & (mustAbort | outdated) // earlier formats have two more
		}
		return !r.Failed()
	})
	if transactionVersion < Version2 {
		return
	}
	if !v.state.prepared() {
		nextID = NoProducerID
	}
	v.version2 = true
	v.loggedPreviousID = previousID
	v.nextID = nextID
}

// appendValue writes the value as Kafka does, except for the order of topics, which Kafka leaves
// undefined. Only version 2 transactions and flags need the format with tags.
func appendValue(dst []byte, v *logValue) []byte {
	format := valuePlain
	flexible := v.version2 || v.flags != 0
	if flexible {
		format = valueTagged
	}
	dst = wire.AppendInt16(dst, format)
	dst = wire.AppendInt64(dst, v.producerID)
	dst = wire.AppendInt16(dst, v.epoch)
	dst = wire.AppendInt32(dst, v.timeoutMS)
	dst = append(dst, byte(v.state))
	if v.state == Empty {
		dst = wire.AppendArrayLen(dst, -1, flexible) // a null array
	} else {
		dst = appendPartitions(dst, v.partitions, flexible)
	}
	dst = wire.AppendInt64(dst, v.updateMS)
	dst = wire.AppendInt64(dst, v.startMS)
	if flexible {
		dst = appendTags(dst, v)
	}
	return dst
}

// appendPartitions writes sorted partitions as an array of topics, each with its partition numbers.
func appendPartitions(dst []byte, partitions []protocol.TopicPartition, flexible bool) []byte {
	topics := 0
	for i := range partitions {
		if i == 0 || partitions[i].Topic != partitions[i-1].Topic {
			topics++
		}
	}
	dst = wire.AppendArrayLen(dst, topics, flexible)
	for rest := partitions; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].Topic == rest[0].Topic {
			n++
		}
		dst = wire.AppendString(dst, rest[0].Topic, flexible)
		dst = wire.AppendArrayLen(dst, n, flexible)
		for _, tp := range rest[:n] {
			dst = wire.AppendInt32(dst, tp.Partition)
		}
		dst = wire.AppendNoTags(dst, flexible)
		rest = rest[n:]
	}
	return dst
}

// appendTags writes the tagged fields: their number, and then the tag, size and value of each.
func appendTags(dst []byte, v *logValue) []byte {
	const int8Bytes, int16Bytes, int64Bytes = 1, 2, 8
	count := len(dst) // the position of the number
	dst = append(dst, 0)
	appendTag := func(tag uint64, size byte) {
		dst[count]++
		dst = binary.AppendUvarint(dst, tag)
		dst = append(dst, size)
	}
	if v.version2 && v.loggedPreviousID != NoProducerID {
		appendTag(tagPreviousProducerID, int64Bytes)
		dst = wire.AppendInt64(dst, v.loggedPreviousID)
	}
	if v.version2 && v.nextID != NoProducerID {
		appendTag(tagNextProducerID, int64Bytes)
		dst = wire.AppendInt64(dst, v.nextID)
	}
	if v.version2 {
		appendTag(tagTransactionVersion, int16Bytes)
		dst = wire.AppendInt16(dst, Version2)
	}
	if v.flags != 0 {
		appendTag(tagFlags, int8Bytes)
		dst = append(dst, byte(v.flags))
	}
	return dst
}

// logValueSize is an upper bound of the bytes that appendValue appends.
func logValueSize(v *logValue) int {
	// The number of tags, two producer ids with tag and size, and the transaction version and the flags with tag and size.
	const tags = 1 + 2*(2+8) + (2 + 2) + (3 + 1)
	// The format, producer id, epoch, timeout, state, number of topics, and the two times.
	n := 2 + 8 + 2 + 4 + 1 + 4 + 8 + 8 + tags
	for _, tp := range v.partitions {
		// As if each partition had a topic of its own: the name with its length, the number of partitions, the partition, no tags.
		n += 3 + len(tp.Topic) + 4 + 4 + 1
	}
	return n
}
