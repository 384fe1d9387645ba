package record

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// messageWriter appends records to dst as messages of format 0 or 1. If there is a codec, it compresses all messages into a
// wrapper. Call add for each record, and then finish.
type messageWriter struct {
	dst        []byte
	magic      int8
	codec      Codec
	timestamps TimestampType

	inner          []byte // messages for the wrapper
	base           int64  // offset of the first of them
	last, greatest int64  // their last offset, and greatest timestamp
}

func (w *messageWriter) add(offset, timestamp int64, key, value []byte) {
	if w.codec == None {
		w.dst = appendMessage(w.dst, w.magic, w.attributes(None), offset, timestamp, key, value)
		return
	}
	if len(w.inner) == 0 {
		w.base = offset
		w.greatest = NoTimestamp
	}
	w.last = offset
	w.greatest = max(w.greatest, timestamp)
	if w.magic > 0 {
		offset -= w.base // in format 1, the offsets inside a wrapper are relative to the first one
	}
	w.inner = appendMessage(w.inner, w.magic, w.attributes(None), offset, timestamp, key, value)
}

// finish appends the wrapper to dst, if there is a codec.
func (w *messageWriter) finish() error {
	if len(w.inner) == 0 {
		return nil
	}
	value, err := compressMessages(nil, w.inner, w.codec, w.magic)
	if err != nil {
		return fmt.Errorf("compress messages of format %d: %w", w.magic, err)
	}
	w.dst = appendMessage(w.dst, w.magic, w.attributes(w.codec), w.last, w.greatest, nil, value)
	return nil
}

// attributes returns a message's attributes: the codec in the low bits, and in format 1 a flag for the type of the timestamp.
func (w *messageWriter) attributes(c Codec) byte {
	a := byte(c)
	if w.magic > 0 && w.timestamps == LogAppendTime {
		a |= attrLogAppendTime
	}
	return a
}

// appendMessage appends one message: offset, size, checksum, magic, attributes, timestamp (only in format 1), key and value.
// The checksum covers everything from magic on.
func appendMessage(dst []byte, magic int8, attributes byte, offset, timestamp int64, key, value []byte) []byte {
	const lengthBytes = 4 // before the key, and before the value
	start := len(dst)
	size := messageHeader(magic) - LogOverhead + lengthBytes + len(key) + lengthBytes + len(value)
	dst = wire.AppendInt64(dst, offset)
	dst = wire.AppendInt32(dst, int32(size))
	dst = append(dst, 0, 0, 0, 0, byte(magic), attributes) // the checksum is filled in below
	if magic > 0 {
		dst = wire.AppendInt64(dst, timestamp)
	}
	dst = appendSized(dst, key)
	dst = appendSized(dst, value)
	binary.BigEndian.PutUint32(dst[start+posMessageCRC:], crc32.ChecksumIEEE(dst[start+posMagic:]))
	return dst
}

// appendSized appends v after its length. nil is written as the length −1.
func appendSized(dst, v []byte) []byte {
	if v == nil {
		return append(dst, 0xff, 0xff, 0xff, 0xff)
	}
	return append(wire.AppendInt32(dst, int32(len(v))), v...)
}
