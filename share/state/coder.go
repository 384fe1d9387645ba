package state

import (
	"encoding/binary"
	"iter"
)

// This file packs a Batch into a few bytes. The encoding is used in memory and between brokers, but not in the log.
//
// The first byte, the head, has the state, the flags below, and a small delivery count. Up to four varints follow, each only if
// the head announces it: the gap, the length minus 1, the count and the detail. The detail of an available batch is the time at
// which it is due for another delivery. The detail of any other batch is the cause for which it was given up.
const (
	stateMask  = 7  // the three lowest bits have the state
	hasGap     = 8  // there are offsets between the previous batch and this one
	hasLength  = 16 // the batch has several offsets
	hasDetail  = 32 // a due time or a cause
	countShift = 6  // the two highest bits have the delivery count
	largeCount = 3  // this value of the two bits means that the count follows as a varint
)

// coder packs or unpacks consecutive batches.
type coder struct {
	gapBase int64 // the offset after the previous batch, from which the next gap counts
	dueBase int64 // due times are stored relative to this time
}

// append packs the next batch, and appends it to dst.
func (c *coder) append(dst []byte, b Batch) []byte {
	headAt := len(dst)
	head := byte(b.State)
	if head > byte(Archived) { // an unknown state becomes Available, so that its records are delivered again and not lost
		head = byte(Available)
	}
	dst = append(dst, 0) // a place for the head, which is complete only at the end
	if b.First != c.gapBase {
		head |= hasGap
		dst = binary.AppendUvarint(dst, uint64(b.First-c.gapBase))
	}
	if b.Last != b.First {
		head |= hasLength
		dst = binary.AppendUvarint(dst, uint64(b.Last-b.First))
	}
	count := uint16(b.Count)
	if count >= largeCount {
		dst = binary.AppendUvarint(dst, uint64(count))
	}
	if b.DueMS != 0 {
		head |= hasDetail
		dst = binary.AppendVarint(dst, b.DueMS-c.dueBase)
	} else if b.Cause != UnknownCause {
		head |= hasDetail
		dst = binary.AppendVarint(dst, int64(b.Cause))
	}
	head |= byte(min(count, largeCount)) << countShift
	dst[headAt] = head
	c.gapBase = b.Last + 1
	return dst
}

// read unpacks the batch at data[at] into b, and returns the position after it. That position is past len(data) if the
// batch is incomplete.
func (c *coder) read(data []byte, at int, b *Batch) (end int) {
	head := data[at]
	end = at + 1
	*b = Batch{First: c.gapBase, State: DeliveryState(head & stateMask), Count: int16(head >> countShift)}
	var v uint64
	if head&hasGap != 0 {
		v, end = uvarint(data, end)
		b.First += int64(v)
	}
	b.Last = b.First
	if head&hasLength != 0 {
		v, end = uvarint(data, end)
		b.Last += int64(v)
	}
	if b.Count == largeCount {
		v, end = uvarint(data, end)
		b.Count = int16(v)
	}
	if head&hasDetail != 0 {
		v, end = uvarint(data, end)
		detail := int64(v>>1) ^ -int64(v&1) // undoes the zigzag encoding of binary.AppendVarint
		if b.State == Available {
			b.DueMS = c.dueBase + detail
		} else {
			b.Cause = Cause(detail)
		}
	}
	c.gapBase = b.Last + 1
	return end
}

// batches iterates over the batches in data, which is well-formed.
func (c coder) batches(data []byte) iter.Seq[Batch] {
	return func(yield func(Batch) bool) {
		var b Batch
		reader := c // a copy, so that the sequence can be used again
		for at := 0; at < len(data); {
			at = reader.read(data, at, &b)
			if !yield(b) {
				return
			}
		}
	}
}

// uvarint reads the varint at data[at], and returns the position after it. That position is past len(data) if the
// varint is incomplete.
func uvarint(data []byte, at int) (v uint64, end int) {
	for shift := uint(0); at < len(data); shift += 7 {
		b := data[at]
		v |= uint64(b&0x7f) << (shift & 63) // seven bits a byte, the lowest first; & 63 keeps the shift within 64 bits
		at++
		if b < 0x80 { // the last byte has its highest bit clear
			return v, at
		}
	}
	return 0, len(data) + 1
}
