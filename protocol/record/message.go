package record

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// Message has the bytes of one whole message of format 0 or 1. Kafka wrote these formats before
// 0.11. A message holds one record:
//
//	offset i64 · size i32 · crc u32 · magic i8 · attributes i8 · timestamp i64 (format 1)
//	key and value, each with its length as an i32 before it, −1 for null
//
// If the attributes name a codec, the message is a wrapper. Wrappers cannot be nested.
//
// The accessors check no lengths. The functions Next and nextMessage guarantee that a message
// from them has the bytes that the accessors read.
type Message []byte

// Positions of a message's fields. Offset, size and magic are in the same places as a batch's base
// offset, length and magic.
const (
	posMessageCRC        = 12
	posMessageAttributes = 17
	posMessageTimestamp  = 18
	posMessageContent0   = 18 // the key's length in format 0
	posMessageContent1   = 26 // the key's length in format 1
)

// messageHeader returns the size of everything before key and value.
func messageHeader(magic int8) int {
	if magic == 0 {
		return posMessageContent0
	}
	return posMessageContent1
}

// Offset returns the record's offset. Inside of a wrapper of format 1 it counts from the first
// message there.
func (m Message) Offset() int64 { return wire.Int64(m[posBaseOffset:]) }
func (m Message) Magic() int8   { return int8(m[posMagic]) }
func (m Message) Codec() Codec  { return Codec(m[posMessageAttributes] & attrCodec) }

// TimestampType returns the type of the timestamp. Format 0 has no timestamps.
func (m Message) TimestampType() TimestampType {
	if m.Magic() > 0 && m[posMessageAttributes]&attrLogAppendTime != 0 {
		return LogAppendTime
	}
	return CreateTime
}

// Timestamp returns ms since 1970, or NoTimestamp in format 0. For a wrapper it is the greatest
// timestamp inside or, with LogAppendTime, the timestamp of every message inside.
func (m Message) Timestamp() int64 {
	if m.Magic() == 0 {
		return NoTimestamp
	}
	return wire.Int64(m[posMessageTimestamp:])
}

// CheckCRC compares the stored CRC-32 with the bytes. The error wraps
// kerr.CorruptMessage.
func (m Message) CheckCRC() error {
	stored := binary.BigEndian.Uint32(m[posMessageCRC:])
	computed := crc32.ChecksumIEEE(m[posMagic:])
	if stored != computed {
		return fmt.Errorf("message at offset %d: stored checksum %08x, computed %08x: %w", m.Offset(), stored, computed, kerr.CorruptMessage)
	}
	return nil
}

// content returns key and value. They are nil if they are null. ok is false if they do not fit into
// the message. Like Kafka, it ignores further bytes.
func (m Message) content() (key, value []byte, ok bool) {
	if len(m) < messageHeader(m.Magic()) {
		return nil, nil, false
	}
	key, rest, ok := sized(m[messageHeader(m.Magic()):])
	if !ok {
		return nil, nil, false
	}
	value, _, ok = sized(rest)
	return key, value, ok
}

// sized reads an i32 length and as many bytes. v is nil if the length is negative.
func sized(b []byte) (v, rest []byte, ok bool) {
	if len(b) < 4 {
		return nil, nil, false
	}
	n := int64(wire.Int32(b))
	b = b[4:]
	switch {
	case n < 0:
		return nil, b, true
	case n > int64(len(b)):
		return nil, nil, false
	}
	return b[:n:n], b[n:], true
}

// nextMessage splits off the first message of a message set. It does not check the magic byte. The
// error is ErrTruncated if the set has no whole message. It wraps kerr.CorruptMessage if the size is too small for a message.
func nextMessage(set []byte) (m Message, rest []byte, err error) {
	if len(set) < LogOverhead { // the bytes of the fields offset and size
		return nil, nil, ErrTruncated
	}
	length := int64(wire.Int32(set[posLength:]))
	if length < minLegacySize {
		return nil, nil, fmt.Errorf("message with a size of %d: %w", length, kerr.CorruptMessage)
	}
	size := LogOverhead + length
	if size > int64(len(set)) {
		return nil, nil, ErrTruncated
	}
	return Message(set[:size:size]), set[size:], nil
}
