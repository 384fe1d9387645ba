package wire

import "encoding/binary"

// A varint stores 7 bits in each byte, the lowest bits first. The high bit of a byte (0x80) says that another byte follows.
// The protocol writes lengths as such unsigned varints. Records use signed ones, which first map 0, −1, 1, −2, 2, … to
// 0, 1, 2, 3, 4, … ("zig-zag"), so that small numbers of either sign take one byte. Timestamps have up to 64 bits, all others 32.

// Varint reads a signed varint of 32 bits at position p and returns the position after it. The
// position is 0 if the number is cut off or too long.
//
// Nearly all numbers in a batch take one or two bytes, so these have a path of their own.
func Varint(b []byte, p int) (v int32, end int) {
	if p+1 < len(b) {
		u := uint32(b[p])
		if u < 0x80 {
			return Unzigzag(u), p + 1
		}
		if b[p+1] < 0x80 {
			return Unzigzag(u&0x7f | uint32(b[p+1])<<7), p + 2
		}
	}
	return longVarint(b, p)
}

// longVarint is Varint without the fast path.
func longVarint(b []byte, p int) (v int32, end int) {
	u, n := uvarint(b[min(p, len(b)):])
	if n == 0 {
		return 0, 0
	}
	return Unzigzag(u), p + n
}

// Unzigzag returns the signed number that an unsigned varint stands for. The lowest bit of u is the sign. If it is set, the XOR
// with −1 inverts the other bits: 3 becomes 1 ^ −1, which is −2.
func Unzigzag(u uint32) int32 { return int32(u>>1) ^ -int32(u&1) }

// Varlong is Varint for 64 bits. It undoes the zig-zag as Unzigzag does.
func Varlong(b []byte, p int) (v int64, end int) {
	if p < len(b) && b[p] < 0x80 {
		return int64(b[p]>>1) ^ -int64(b[p]&1), p + 1
	}
	u, n := binary.Uvarint(b[min(p, len(b)):])
	if n <= 0 {
		return 0, 0
	}
	return int64(u>>1) ^ -int64(u&1), p + n
}

// AppendVarint appends a signed varint.
func AppendVarint(b []byte, v int64) []byte { return binary.AppendVarint(b, v) }

// VarintSize is the number of bytes that AppendVarint appends.
func VarintSize(v int64) int {
	u := uint64(v)<<1 ^ uint64(v>>63) // the zig-zag: double v, and invert all bits if it is negative
	n := 1
	for u >= 0x80 {
		u >>= 7
		n++
	}
	return n
}

// uvarint reads an unsigned varint and returns its size, which is 0 if the number is cut off or
// has more than 32 bits.
func uvarint(b []byte) (v uint32, size int) {
	u, n := binary.Uvarint(b)
	if n <= 0 || n > binary.MaxVarintLen32 || u > 1<<32-1 {
		return 0, 0
	}
	return uint32(u), n
}

// AppendUvarint appends an unsigned varint.
func AppendUvarint(b []byte, v int) []byte { return binary.AppendUvarint(b, uint64(v)) }
