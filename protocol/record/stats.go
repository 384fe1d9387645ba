package record

import (
	"encoding/binary"
	"math"

	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// recordStats has what a leader must know about a batch's records before it appends them.
type recordStats struct {
	minTimestamp, maxTimestamp int64 // ms since 1970
	offsetsInOrder             bool  // the deltas are 0, 1, 2, ...
	keyed                      bool  // no key is null
}

// emptyStats returns the statistics of an empty batch.
func emptyStats() recordStats {
	return recordStats{minTimestamp: math.MaxInt64, maxTimestamp: NoTimestamp, offsetsInOrder: true, keyed: true}
}

// readStats reads the records of an uncompressed payload. For a batch of small records this is
// most of the leader's work.
func readStats(payload []byte, count int32, baseTimestamp int64) (recordStats, error) {
	s := emptyStats()
	w := walker{rest: payload, left: count} // has the bytes and the number of the records that are not read yet
	var r Record
	for { // the fast path takes as many records as it can, and then the general decoder takes one
		s.addPlain(&w, count-w.left, baseTimestamp)
		index := count - w.left
		if !w.next(&r) {
			return s, w.err()
		}
		s.minTimestamp = min(s.minTimestamp, baseTimestamp+r.TimestampDelta)
		s.maxTimestamp = max(s.maxTimestamp, baseTimestamp+r.TimestampDelta)
		s.offsetsInOrder = s.offsetsInOrder && r.OffsetDelta == index
		s.keyed = s.keyed && r.Key != nil
	}
}

// wordBytes is the number of bytes that are read at once.
const wordBytes = 8

// addPlain is the fast path of readStats. It reads records, beginning with the one at index, for as
// long as they are plain, as most records are. A plain record has no headers, and its varints have
// at most two bytes (three for the offset delta). At least wordBytes more bytes must follow it, so that no read passes the end
// of the buffer. addPlain stops before any other record, including a malformed one, and leaves it to Record.Decode.
//
// It repeats what Record.Decode does, for speed. For small records, the number of instructions per
// record decides how fast a batch is checked. A record consists of:
//
//	length, attributes (1 byte), timestamp delta, offset delta, key length, key, value length, value, header count
//
// All numbers but the attributes are varints. Each byte of a varint has 7 bits of the number, the lowest first, and its top bit
// (0x80) says that another byte follows. The variables named zig... hold a number in its zigzag form: an odd n is negative, and
// an even n stands for n>>1.
func (s *recordStats) addPlain(w *walker, index int32, baseTimestamp int64) {
	const null = 1 // the zigzag form of −1; null>>1 is 0, so a null skips no bytes
	buf := w.rest
	endIndex := index + w.left
	minTimestamp := s.minTimestamp
	maxTimestamp := s.maxTimestamp
	var wrongOffsetBits uint32 // not 0 if an offset is not in order
	var keyLengthBits int      // the OR of all key lengths in zigzag form; odd if a key is null
	recordStart := 0           // like pos and recordEnd, a position in buf
	for index < endIndex && recordStart <= len(buf)-wordBytes {
		fields := binary.LittleEndian.Uint64(buf[recordStart:]) // the next unread byte is always the lowest one
		zigLength, lengthSize := shortVarint(fields)            // a size is in bytes, and 0 for a varint that is too long
		pos := recordStart + lengthSize + 1                     // the position of the next field, after the attributes
		recordEnd := recordStart + lengthSize + (zigLength >> 1)
		if lengthSize == 0 || zigLength&1 != 0 || recordEnd > len(buf)-wordBytes {
			break
		}
		// Drop the length and the attributes from fields. At least five bytes are left, enough for both deltas. "& 63" tells
		// the compiler that the shift is below 64 bits, so it adds no check.
		fields >>= (8 * (lengthSize + 1)) & 63
		zigTimestampDelta, timestampSize := shortVarint(fields)
		if timestampSize == 0 {
			break
		}
		pos += timestampSize
		fields >>= (8 * timestampSize) & 63

		// The offset delta, a varint of up to three bytes. The shifts close the gaps that the top bits leave: the second byte
		// gives bits 7 to 13 (0x3f80), and the third gives bits 14 to 20 (0x1fc000).
		zigOffsetDelta := uint32(fields & 0x7f)
		pos++
		if fields&0x80 != 0 {
			zigOffsetDelta |= uint32((fields >> 1) & 0x3f80)
			pos++
			if fields&0x8000 != 0 {
				if fields&0x800000 != 0 { // a fourth byte follows
					break
				}
				zigOffsetDelta |= uint32((fields >> 2) & 0x1fc000)
				pos++
			}
		}

		if pos >= recordEnd { // the record is malformed, and the next read could pass the end of buf
			break
		}
		// The lengths of key and value. The only negative length that is accepted here is null.
		zigKeyLength, keyLengthSize := shortVarint(binary.LittleEndian.Uint64(buf[pos:]))
		if keyLengthSize == 0 || (zigKeyLength&1 != 0 && zigKeyLength != null) {
			break
		}
		pos += keyLengthSize + (zigKeyLength >> 1)
		if pos >= recordEnd { // likewise
			break
		}
		zigValueLength, valueLengthSize := shortVarint(binary.LittleEndian.Uint64(buf[pos:]))
		if valueLengthSize == 0 || (zigValueLength&1 != 0 && zigValueLength != null) {
			break
		}
		pos += valueLengthSize + (zigValueLength >> 1)
		if pos != recordEnd-1 || buf[pos] != 0 { // the last byte must be a header count of 0
			break
		}

		// The record is plain. Add it to the statistics.
		t := baseTimestamp + int64(wire.Unzigzag(uint32(zigTimestampDelta)))
		minTimestamp = min(minTimestamp, t)
		maxTimestamp = max(maxTimestamp, t)
		wrongOffsetBits |= zigOffsetDelta ^ (uint32(index) << 1) // the XOR is 0 if the delta equals index
		keyLengthBits |= zigKeyLength                            // null is the only odd length that gets here
		index++
		recordStart = recordEnd
	}
	w.rest = buf[recordStart:]
	w.left = endIndex - index
	s.minTimestamp = minTimestamp
	s.maxTimestamp = maxTimestamp
	s.offsetsInOrder = s.offsetsInOrder && wrongOffsetBits == 0
	s.keyed = s.keyed && keyLengthBits&1 == 0
}

// shortVarint returns the varint in the lowest bytes of w, in zigzag form, and its size in
// bytes. size is 0 if it is longer than two bytes.
func shortVarint(w uint64) (u, size int) {
	switch {
	case w&0x80 == 0:
		return int(w & 0x7f), 1
	case w&0x8000 == 0:
		return int((w & 0x7f) | ((w >> 1) & 0x3f80)), 2
	}
	return 0, 0
}
