package record

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// Sizes of a batch's parts, in bytes.
const (
	// HeaderSize is the size of everything before the records.
	HeaderSize = 61
	// LogOverhead is the size of the base offset and the length field. The length field counts only the bytes after them.
	LogOverhead = 12
)

// Positions of a batch's fields.
const (
	posBaseOffset      = 0
	posLength          = 8
	posLeaderEpoch     = 12
	posMagic           = 16
	posCRC             = 17
	posAttributes      = 21 // the checksum covers everything from here on
	posLastOffsetDelta = 23
	posBaseTimestamp   = 27
	posMaxTimestamp    = 35
	posProducerID      = 43
	posProducerEpoch   = 51
	posBaseSequence    = 53
	posCount           = 57
)

// Bits of the attributes.
const (
	attrCodec         = 0x07
	attrLogAppendTime = 1 << 3
	attrTransactional = 1 << 4
	attrControl       = 1 << 5
	attrDeleteHorizon = 1 << 6
)

// Values that mean "none" in a batch.
const (
	NoTimestamp     int64 = -1
	NoProducerID    int64 = -1
	NoProducerEpoch int16 = -1
	NoSequence      int32 = -1
	NoLeaderEpoch   int32 = -1
)

var (
	// ErrTruncated means that a buffer ends before the batch does.
	ErrTruncated = errors.New("record batch is cut off")
	// ErrUnsupportedMagic means that an entry of a log is complete, but has message format 0 or 1. Kafka has not
	// written these since 0.11.
	ErrUnsupportedMagic = errors.New("message format before version 2")
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// TimestampType says whether producer or broker set a batch's timestamps.
type TimestampType int8

const (
	CreateTime    TimestampType = 0 // the producer set a timestamp for each record
	LogAppendTime TimestampType = 1 // the broker set one timestamp for the whole batch
)

// String returns the value of message.timestamp.type.
func (t TimestampType) String() string {
	if t == LogAppendTime {
		return "LogAppendTime"
	}
	return "CreateTime"
}

// Batch has the bytes of one whole batch of format 2, with its header. The accessors check nothing, and need at least HeaderSize
// bytes. A batch that [Next] has returned without an error is long enough.
type Batch []byte

func (b Batch) BaseOffset() int64 { return wire.Int64(b[posBaseOffset:]) }

// LastOffset returns the offset of the last record that the batch was written with. Compaction may
// have removed that record.
func (b Batch) LastOffset() int64 { return b.BaseOffset() + int64(b.LastOffsetDelta()) }
func (b Batch) NextOffset() int64 { return b.LastOffset() + 1 }

// Size returns the batch's size in bytes, with LogOverhead, as its length field says. For a batch
// that Next returned it equals len(b).
func (b Batch) Size() int             { return LogOverhead + int(wire.Int32(b[posLength:])) }
func (b Batch) LeaderEpoch() int32    { return wire.Int32(b[posLeaderEpoch:]) }
func (b Batch) Magic() int8           { return int8(b[posMagic]) }
func (b Batch) CRC() uint32           { return binary.BigEndian.Uint32(b[posCRC:]) }
func (b Batch) Attributes() int16     { return wire.Int16(b[posAttributes:]) }
func (b Batch) Codec() Codec          { return Codec(b.Attributes() & attrCodec) }
func (b Batch) IsTransactional() bool { return b.Attributes()&attrTransactional != 0 }
func (b Batch) IsControl() bool       { return b.Attributes()&attrControl != 0 }

// HasDeleteHorizon reports whether the batch has a delete horizon in the place of its base
// timestamp. From that time on, compaction may drop the batch's tombstones and markers (KIP-534).
func (b Batch) HasDeleteHorizon() bool { return b.Attributes()&attrDeleteHorizon != 0 }

func (b Batch) TimestampType() TimestampType {
	if b.Attributes()&attrLogAppendTime != 0 {
		return LogAppendTime
	}
	return CreateTime
}

func (b Batch) LastOffsetDelta() int32 { return wire.Int32(b[posLastOffsetDelta:]) }
func (b Batch) BaseTimestamp() int64   { return wire.Int64(b[posBaseTimestamp:]) }

// MaxTimestamp returns ms since 1970. For LogAppendTime it is the timestamp of every record.
func (b Batch) MaxTimestamp() int64  { return wire.Int64(b[posMaxTimestamp:]) }
func (b Batch) ProducerID() int64    { return wire.Int64(b[posProducerID:]) }
func (b Batch) HasProducerID() bool  { return b.ProducerID() > NoProducerID }
func (b Batch) ProducerEpoch() int16 { return wire.Int16(b[posProducerEpoch:]) }
func (b Batch) BaseSequence() int32  { return wire.Int32(b[posBaseSequence:]) }

// LastSequence returns the sequence number of the batch's last record. Sequence numbers wrap from
// 2³¹−1 to 0.
func (b Batch) LastSequence() int32 {
	base := b.BaseSequence()
	if base == NoSequence {
		return NoSequence
	}
	return AddSequence(base, b.LastOffsetDelta())
}

// Count returns the number of records. Compaction may have lowered it, down to 0.
func (b Batch) Count() int32 { return wire.Int32(b[posCount:]) }

// Payload returns the stored records. They are compressed unless Codec is None.
func (b Batch) Payload() []byte { return b[HeaderSize:] }

// AddSequence returns sequence + delta, wrapping from 2³¹−1 to 0.
func AddSequence(sequence, delta int32) int32 {
	if sequence > math.MaxInt32-delta {
		return delta - (math.MaxInt32 - sequence) - 1 // sequence + delta − 2³¹, in an order that does not overflow
	}
	return sequence + delta
}

// SubtractSequence returns sequence − delta, wrapping from 0 to 2³¹−1.
func SubtractSequence(sequence, delta int32) int32 {
	if sequence < delta {
		return math.MaxInt32 - (delta - sequence) + 1 // sequence − delta + 2³¹, in an order that does not overflow
	}
	return sequence - delta
}

// SequenceBefore reports whether the sequence number a comes before b. Sequence numbers wrap
// around, so a is before b if b is less than half the range ahead of it.
func SequenceBefore(a, b int32) bool {
	distance := SubtractSequence(b, a)
	return 0 < distance && distance <= math.MaxInt32/2
}

// SetBaseOffset changes the base offset in place. The checksum does not cover it.
func (b Batch) SetBaseOffset(offset int64) {
	wire.PutInt64(b[posBaseOffset:], offset)
}

// SetLeaderEpoch changes the leader epoch in place. The checksum does not cover it.
func (b Batch) SetLeaderEpoch(epoch int32) {
	wire.PutInt32(b[posLeaderEpoch:], epoch)
}

// SetMaxTimestamp changes the maximum timestamp and its type in place. It computes a new checksum only if one of them has changed.
func (b Batch) SetMaxTimestamp(ms int64, t TimestampType) {
	if b.MaxTimestamp() == ms && b.TimestampType() == t {
		return
	}
	attributes := b.Attributes() &^ attrLogAppendTime
	if t == LogAppendTime {
		attributes |= attrLogAppendTime
	}
	wire.PutInt16(b[posAttributes:], attributes)
	wire.PutInt64(b[posMaxTimestamp:], ms)
	b.updateCRC()
}

func (b Batch) updateCRC() {
	binary.BigEndian.PutUint32(b[posCRC:], b.computeCRC())
}

func (b Batch) computeCRC() uint32 { return crc32.Checksum(b[posAttributes:], castagnoli) }

// CheckCRC compares the stored CRC-32C with the bytes. The error wraps
// kerr.CorruptMessage.
func (b Batch) CheckCRC() error {
	if got := b.computeCRC(); got != b.CRC() {
		return fmt.Errorf("batch at offset %d: stored checksum %08x, computed %08x: %w", b.BaseOffset(), b.CRC(), got, kerr.CorruptMessage)
	}
	return nil
}

// ReplaceProducer replaces producer id, epoch and first sequence number of a finished batch.
func (b Batch) ReplaceProducer(id int64, epoch int16, sequence int32) {
	if id == b.ProducerID() && epoch == b.ProducerEpoch() && sequence == b.BaseSequence() {
		return
	}
	b.putProducer(id, epoch, sequence)
	b.updateCRC()
}

func (b Batch) putProducer(id int64, epoch int16, sequence int32) {
	wire.PutInt64(b[posProducerID:], id)
	wire.PutInt16(b[posProducerEpoch:], epoch)
	wire.PutInt32(b[posBaseSequence:], sequence)
}

// BeginsIntact reports whether data begins with a whole batch or message of any format that has the right checksum.
func BeginsIntact(data []byte) bool {
	entry, _, err := NextEntry(data)
	if err != nil {
		return false
	}
	sum, covered := NewChecksum(entry)
	_, _ = sum.Write(entry[covered:]) // never fails
	return sum.Check() == nil
}
