// Package inflate decodes DEFLATE (RFC 1951) from one slice into another.
//
// Go's libraries decode streams: they read byte by byte, and copy all output through a window. That
// is slower than Kafka's zlib. A batch is entirely in memory, and the gzip trailer gives its
// decompressed size. This decoder can therefore read eight bytes at a time, and use the output
// itself as its window.
//
// A compressed block is a sequence of Huffman code words, and each stands for a symbol. A symbol is
// a literal byte, the end of the block, or the length of a "match". A match repeats earlier output,
// and a second symbol gives the distance back to it. "Extra bits" after a code word are added to the
// symbol's base value. A symbol's "width" counts the bits of its code word and its extra bits.
//
// Two methods decode a code word. code.short looks up words of at most tableBits (10) bits in a table. It returns 0 for a
// longer word, and code.long must then decode that word.
package inflate

import (
	"encoding/binary"
	"sync"
)

// Padding is the number of bytes that must follow a stream. Their values do not matter. The trailer
// of gzip has this size.
const Padding = 8

const (
	storedBlock = iota
	fixedBlock
	dynamicBlock
)

// decoder is the state of one call of Decode.
type decoder struct {
	src, dst []byte
	read     uint // the number of bits of src that were read
	written  uint // the number of bytes of dst that were written
}

var codesPool = sync.Pool{New: func() any { return new(blockCodes) }}

// Decode decompresses src into dst. It reports whether src is one valid stream plus [Padding], and
// the stream fills dst exactly.
func Decode(dst, src []byte) bool {
	codes := codesPool.Get().(*blockCodes)
	defer codesPool.Put(codes)
	d := decoder{src: src, dst: dst}
	for last := false; !last; {
		last = d.take(1) == 1 // a block begins with one bit that marks the last block, and two bits for its type
		ok := false
		switch d.take(2) {
		case storedBlock:
			ok = d.copyStored()
		case fixedBlock:
			ok = d.decodeBlock(fixedCodes())
		case dynamicBlock:
			ok = d.readCodes(codes) && d.decodeBlock(codes)
		}
		if !ok {
			return false
		}
	}
	bytesRead := (d.read + 7) / 8
	return d.written == uint(len(dst)) && bytesRead+Padding == uint(len(src))
}

// peek returns the bits of src from the given bit position on. It loads 64 bits and shifts out up to
// 7, so at least 57 are valid. If fewer than eight bytes are left, the position is past the stream, and
// peek returns zeros. That cannot make the decoder loop forever, because zeros either fill the output
// or begin an invalid block.
func peek(src []byte, position uint) uint64 {
	i := position / 8
	if i+8 > uint(len(src)) {
		return 0
	}
	return binary.LittleEndian.Uint64(src[i:i+8:i+8]) >> (position % 8)
}

// take reads a number of n bits.
func (d *decoder) take(n uint) uint {
	bits := peek(d.src, d.read)
	d.read += n
	return uint(bits) & (1<<n - 1)
}

// copyStored copies a block that is not compressed.
func (d *decoder) copyStored() bool {
	d.read = (d.read + 7) &^ 7 // skip to the next byte boundary
	size := d.take(16)
	inverted := d.take(16) // the size again, with all bits flipped, as a check
	start := d.read / 8
	if size^inverted != 0xffff || start+size > uint(len(d.src)) || d.written+size > uint(len(d.dst)) {
		return false
	}
	copy(d.dst[d.written:], d.src[start:start+size])
	d.read += 8 * size
	d.written += size
	return true
}

// decodeBlock decodes the symbols of a block. decodeCommon does most of the work, and this loop
// handles each symbol at which it stops.
func (d *decoder) decodeBlock(codes *blockCodes) bool {
	for {
		d.read, d.written = decodeCommon(d.dst, d.src, codes, d.read, d.written)
		s, value := d.takeSymbol(&codes.literals)
		switch {
		case s.is(literal) && d.written < uint(len(d.dst)):
			d.dst[d.written] = byte(value)
			d.written++
		case s.is(match):
			back, distance := d.takeSymbol(&codes.distances) // a valid distance is also a symbol of the kind match
			if !back.is(match) || !d.copyMatch(value, distance) {
				return false
			}
		default:
			return s.is(endOfBlock) // anything else is an invalid symbol, or a literal for which dst has no room
		}
	}
}

// takeSymbol reads a symbol and its extra bits.
func (d *decoder) takeSymbol(c *code) (s symbol, value uint) {
	bits := peek(d.src, d.read)
	s = c.short(bits)
	if s == 0 {
		s = c.long(bits)
	}
	d.read += s.width()
	return s, s.value(bits)
}

// copyMatch repeats earlier output. If length exceeds distance, the match overlaps itself: "ab" with the
// distance 2 and the length 6 adds "ababab". Each copy then takes all bytes from the match's source up
// to the end of the output, so the copies double in size.
func (d *decoder) copyMatch(length, distance uint) bool {
	from := d.written - distance
	end := d.written + length
	if distance > d.written || end > uint(len(d.dst)) {
		return false
	}
	for d.written < end {
		d.written += uint(copy(d.dst[d.written:end], d.dst[from:d.written]))
	}
	return true
}

const (
	maxMatch = 258 // the greatest length of a match
	// chunk is the number of bytes that one instruction copies.
	chunk = 16
)

// decodeCommon is the hot loop. It returns the new positions, and stops before anything rare: a long
// code word, a short distance, an error, the end of the block, or the last bytes of dst. It calls only
// functions that the compiler inlines, so that its variables stay in registers.
func decodeCommon(dst, src []byte, codes *blockCodes, read, written uint) (uint, uint) {
	// With capacity equal to length, the compiler needs no registers for the capacities.
	dst = dst[:len(dst):len(dst)]
	src = src[:len(src):len(src)]
	s := codes.literals.short(peek(src, read))
	for written+maxMatch+chunk <= uint(len(dst)) {
		// s is the symbol at read, which was looked up ahead. One peek suffices for a length, a distance and the
		// next symbol: three code words of tableBits, and at most 5 + 13 extra bits.
		bits := peek(src, read)
		if s.is(literal) {
			dst[written] = byte(s.base())
			written++
			read += s.width()
			s = codes.literals.short(bits >> s.width())
			continue
		}
		// Assume that s is the length of a match, and decode the distance after it. Nothing is consumed until that is checked.
		length := s.value(bits)
		bits >>= s.width()
		back := codes.distances.short(bits)
		distance := back.value(bits)
		// Each kind of symbol is a flag bit, so s & back tests whether both have the kind match.
		// A distance shorter than a chunk is left out: the copy would read bytes that it has yet to write.
		if !(s & back).is(match) || distance < chunk || distance > written {
			break
		}
		read += s.width() + back.width()
		s = codes.literals.short(bits >> back.width())
		// The copy works in whole chunks, and may write past the match. Later symbols overwrite
		// those bytes.
		end := written + length
		copyChunk(dst, written, written-distance)
		for written += chunk; written < end; written += chunk {
			copyChunk(dst, written, written-distance)
		}
		written = end
	}
	return read, written
}

// copyChunk copies chunk bytes within b. It assigns them as an array, which needs no call of memmove.
func copyChunk(b []byte, to, from uint) {
	*(*[chunk]byte)(b[to : to+chunk : to+chunk]) = [chunk]byte(b[from : from+chunk : from+chunk])
}
