package record

import (
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// Builder collects records and builds a batch from them. It can be used again after Reset. It is
// not safe for concurrent use.
//
// The methods Build and AppendTo copy the batch out of the Builder. To avoid that copy, call Use with a buffer before the first
// record, and call Take to get the batch in that buffer.
type Builder struct {
	header  [HeaderSize]byte // the batch's header with the settings so far; the method finish adds the other fields
	level   int              // of the compression
	records []byte           // uncompressed
	lent    []byte           // the buffer that was given to Use; b.records begins in it, after room for the header

	count          int32
	firstTimestamp int64
	maxTimestamp   int64
	appendTime     int64 // see SetLogAppendTime
}

// NewBuilder returns a Builder of an uncompressed CreateTime batch at offset 0, without leader
// epoch or producer.
func NewBuilder() *Builder {
	b := &Builder{level: DefaultLevel}
	h := Batch(b.header[:])
	h[posMagic] = 2
	h.SetLeaderEpoch(NoLeaderEpoch)
	b.SetProducer(NoProducerID, NoProducerEpoch, NoSequence)
	b.Reset()
	return b
}

func (b *Builder) SetBaseOffset(offset int64) *Builder {
	Batch(b.header[:]).SetBaseOffset(offset)
	return b
}

func (b *Builder) SetLeaderEpoch(epoch int32) *Builder {
	Batch(b.header[:]).SetLeaderEpoch(epoch)
	return b
}

// SetCodec sets the codec and its level. DefaultLevel means the codec's own default.
func (b *Builder) SetCodec(c Codec, level int) *Builder {
	// The codec is a number in the lowest bits of the attributes. Clear all those bits, and then set the ones of c.
	b.setAttribute(attrCodec, false)
	b.setAttribute(int16(c), true)
	b.level = level
	return b
}

// SetProducer sets producer id, epoch, and the sequence number of the first
// record.
func (b *Builder) SetProducer(id int64, epoch int16, sequence int32) *Builder {
	Batch(b.header[:]).putProducer(id, epoch, sequence)
	return b
}

// SetTransactional says whether the batch belongs to a transaction of its producer.
func (b *Builder) SetTransactional(on bool) *Builder { return b.setAttribute(attrTransactional, on) }

func (b *Builder) SetControl() *Builder { return b.setAttribute(attrControl, true) }

// SetLogAppendTime sets the broker's timestamp for the whole batch.
func (b *Builder) SetLogAppendTime(ms int64) *Builder {
	b.appendTime = ms
	return b.setAttribute(attrLogAppendTime, true)
}

func (b *Builder) setAttribute(bits int16, on bool) *Builder {
	a := Batch(b.header[:]).Attributes() &^ bits
	if on {
		a |= bits
	}
	wire.PutInt16(b.header[posAttributes:], a)
	return b
}

// Append adds a record at the next offset. Key, value and headers are copied;
// nil means absent.
func (b *Builder) Append(timestampMS int64, key, value []byte, headers ...Header) {
	end := b.beginRecord(timestampMS, key, value, wire.VarintSize(int64(len(headers)))+headersSize(headers))
	b.records = wire.AppendVarint(b.records, int64(len(headers)))
	for _, h := range headers {
		b.appendHeader(h)
	}
	b.endRecord(end)
}

// AppendCopy adds a copy of r, a record of another batch. The copy has those headers of r that the function keep accepts,
// followed by the additional headers. keep is called twice for each header, which avoids an allocation.
func (b *Builder) AppendCopy(timestampMS int64, r *Record, keep func(name []byte) bool, more ...Header) {
	count := len(more)
	size := headersSize(more)
	for h := range r.Headers() {
		if keep(h.Key) {
			count++
			size += h.size()
		}
	}
	end := b.beginRecord(timestampMS, r.Key, r.Value, wire.VarintSize(int64(count))+size)
	b.records = wire.AppendVarint(b.records, int64(count))
	for h := range r.Headers() {
		if keep(h.Key) {
			b.appendHeader(h)
		}
	}
	for _, h := range more {
		b.appendHeader(h)
	}
	b.endRecord(end)
}

func (b *Builder) appendHeader(h Header) {
	b.records = wire.AppendVarint(b.records, int64(len(h.Key)))
	b.records = append(b.records, h.Key...)
	b.records = appendNullable(b.records, h.Value)
}

// appendRecord adds a record of another batch with all its headers, which it copies in their encoded form.
func (b *Builder) appendRecord(timestampMS int64, r *Record) {
	end := b.beginRecord(timestampMS, r.Key, r.Value, wire.VarintSize(int64(r.HeaderCount))+len(r.headers))
	b.records = wire.AppendVarint(b.records, int64(r.HeaderCount))
	b.records = append(b.records, r.headers...)
	b.endRecord(end)
}

// beginRecord writes a record up to its headers, which will take headersSize bytes. It returns the size
// that b.records must have after the headers.
func (b *Builder) beginRecord(timestampMS int64, key, value []byte, headersSize int) int {
	if b.count == 0 {
		b.firstTimestamp = timestampMS
		b.maxTimestamp = timestampMS
	}
	b.maxTimestamp = max(b.maxTimestamp, timestampMS)
	delta := timestampMS - b.firstTimestamp
	// After its size, a record has a byte of attributes, the timestamp delta, the offset delta (b.count), key, value and headers.
	size := 1 + wire.VarintSize(delta) + wire.VarintSize(int64(b.count)) + nullableSize(key) + nullableSize(value) + headersSize
	b.records = wire.AppendVarint(b.records, int64(size))
	end := len(b.records) + size
	b.records = append(slices.Grow(b.records, size), 0) // the attributes
	b.records = wire.AppendVarint(b.records, delta)
	b.records = wire.AppendVarint(b.records, int64(b.count))
	b.records = appendNullable(b.records, key)
	b.records = appendNullable(b.records, value)
	return end
}

// endRecord counts the record. end is the result of beginRecord.
func (b *Builder) endRecord(end int) {
	if len(b.records) != end {
		panic(fmt.Sprintf("record: a record ends at byte %d instead of %d", len(b.records), end))
	}
	b.count++
}

// Count returns the number of records so far.
func (b *Builder) Count() int { return int(b.count) }

// Size returns the size in bytes that the batch would have without compression.
func (b *Builder) Size() int { return HeaderSize + len(b.records) }

// Build returns the batch, which shares no memory with the Builder. A batch without records has no
// timestamps.
func (b *Builder) Build() (Batch, error) {
	if Batch(b.header[:]).Codec() != None {
		return b.AppendTo(nil) // no preallocation, because the batch can be a thousand times smaller than Size
	}
	return b.AppendTo(make([]byte, 0, b.Size()))
}

// AppendTo appends the batch to dst.
func (b *Builder) AppendTo(dst []byte) ([]byte, error) {
	payload := b.records
	if codec := Batch(b.header[:]).Codec(); codec != None && b.count > 0 {
		var err error
		if payload, err = Compress(nil, b.records, codec, b.level); err != nil {
			return nil, fmt.Errorf("build a batch of %d records: %w", b.count, err)
		}
	}
	out := append(dst, b.header[:]...)
	out = append(out, payload...)
	if err := b.finish(out[len(dst):]); err != nil {
		return nil, err
	}
	return out, nil
}

// Use resets the Builder, and makes it collect the next records in buf. Take can then return an
// uncompressed batch without copying them.
func (b *Builder) Use(buf []byte) *Builder {
	b.Reset()
	b.lent = append(buf[:0], b.header[:]...)
	b.records = b.lent[HeaderSize:]
	return b
}

// Take returns the batch, and resets the Builder. If the batch fits into the buffer that was given
// to Use, it is in that buffer. The Builder no longer uses the buffer afterwards.
func (b *Builder) Take() (batch Batch, err error) {
	if Batch(b.header[:]).Codec() == None && b.Size() <= cap(b.lent) {
		// The records have never outgrown the buffer, so they are in it already, behind the room for the header.
		batch = b.lent[:b.Size()]
		copy(batch, b.header[:])
		err = b.finish(batch)
	} else {
		batch, err = b.AppendTo(b.lent[:0])
	}
	b.lent = nil
	b.records = nil
	b.Reset()
	return batch, err
}

// finish completes the header of a batch.
func (b *Builder) finish(out []byte) error {
	if int64(len(out)-LogOverhead) > math.MaxInt32 {
		return fmt.Errorf("build a batch of %d bytes: %w", len(out), kerr.MessageTooLarge)
	}
	maxTimestamp := b.maxTimestamp
	if Batch(out).TimestampType() == LogAppendTime {
		maxTimestamp = b.appendTime
	}
	wire.PutInt32(out[posLength:], int32(len(out)-LogOverhead))
	wire.PutInt32(out[posLastOffsetDelta:], max(b.count-1, 0))
	wire.PutInt64(out[posBaseTimestamp:], b.firstTimestamp)
	wire.PutInt64(out[posMaxTimestamp:], maxTimestamp)
	wire.PutInt32(out[posCount:], b.count)
	Batch(out).updateCRC()
	return nil
}

// Reset removes the records and keeps the settings.
func (b *Builder) Reset() {
	b.records = b.records[:0]
	b.count = 0
	b.firstTimestamp = NoTimestamp
	b.maxTimestamp = NoTimestamp
}

func appendNullable(dst, v []byte) []byte {
	if v == nil {
		return wire.AppendVarint(dst, -1)
	}
	return append(wire.AppendVarint(dst, int64(len(v))), v...)
}

func nullableSize(v []byte) int {
	if v == nil {
		return 1 // the length −1 as a varint
	}
	return wire.VarintSize(int64(len(v))) + len(v)
}

func headersSize(headers []Header) int {
	n := 0
	for _, h := range headers {
		n += h.size()
	}
	return n
}

func (h Header) size() int {
	return wire.VarintSize(int64(len(h.Key))) + len(h.Key) + nullableSize(h.Value)
}
