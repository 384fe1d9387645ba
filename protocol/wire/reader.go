package wire

import (
	"errors"
	"fmt"
	"math"
)

// ErrMalformed means that bytes violate the protocol.
var ErrMalformed = errors.New("malformed")

// Reader reads the fields of a message, one after the other. After the first failure all reads
// return zero values, so callers check Failed or Err once, at the end. A loop over a count that
// was read must check Failed, too, or a huge count would keep it running.
//
// The returned strings and bytes point into the message. A Reader is a plain value: a caller can copy
// it, and later read again from that position.
type Reader struct {
	rest     []byte
	flexible bool
	failed   bool
	need     int // bytes that the failed read asked for
	left     int // bytes that were left then
}

// NewReader returns a reader of b. In flexible versions (KIP-482) lengths are unsigned varints, and
// each structure ends with tagged fields.
func NewReader(b []byte, flexible bool) Reader { return Reader{rest: b, flexible: flexible} }

// Len is the number of bytes left.
func (r *Reader) Len() int { return len(r.rest) }

// Rest returns the bytes left without reading them.
func (r *Reader) Rest() []byte { return r.rest }

// Failed says whether a read has failed.
func (r *Reader) Failed() bool { return r.failed }

// Err returns nil, or why the first failed read failed. It wraps ErrMalformed.
func (r *Reader) Err() error {
	if !r.failed {
		return nil
	}
	return fmt.Errorf("%w: length %d with %d bytes left", ErrMalformed, r.need, r.left)
}

// Fail makes all further reads fail. Callers use it for values that are not allowed.
func (r *Reader) Fail() { r.fail(0) }

// fail records the first failure. need is the length that could not be read, for the error text; −1 is a forbidden null.
func (r *Reader) fail(need int) {
	if !r.failed {
		r.failed = true
		r.need = need
		r.left = len(r.rest)
	}
	r.rest = nil
}

// Take reads the next n bytes. It returns nil if they are not there.
func (r *Reader) Take(n int) []byte {
	if uint(n) > uint(len(r.rest)) { // as a uint, a negative n is too large as well
		r.fail(n)
		return nil
	}
	taken := r.rest[:n:n] // without spare capacity, so that an append cannot overwrite the message
	r.rest = r.rest[n:]
	return taken
}

// Int8 reads one byte.
func (r *Reader) Int8() int8 {
	if b := r.Take(1); b != nil {
		return int8(b[0])
	}
	return 0
}

// Bool reads one byte. As in Java, every value but 0 is true.
func (r *Reader) Bool() bool { return r.Int8() != 0 }

// Int16 reads two bytes.
func (r *Reader) Int16() int16 {
	if b := r.Take(2); b != nil {
		return Int16(b)
	}
	return 0
}

// Int32 reads four bytes.
func (r *Reader) Int32() int32 {
	if b := r.Take(4); b != nil {
		return Int32(b)
	}
	return 0
}

// Int64 reads eight bytes.
func (r *Reader) Int64() int64 {
	if b := r.Take(8); b != nil {
		return Int64(b)
	}
	return 0
}

// UUID reads 16 bytes.
func (r *Reader) UUID() (id [16]byte) {
	copy(id[:], r.Take(len(id)))
	return id
}

// Uvarint reads an unsigned varint of at most 32 bits.
func (r *Reader) Uvarint() int {
	v, n := uvarint(r.rest)
	if n == 0 {
		r.fail(1)
		return 0
	}
	r.rest = r.rest[n:]
	return int(v)
}

// length reads the length of bytes or of an array. −1 is null.
func (r *Reader) length() int {
	if r.flexible {
		return r.Uvarint() - 1
	}
	return int(r.Int32())
}

// NullableString reads a string, which is nil if it is null and never nil otherwise.
func (r *Reader) NullableString() []byte {
	// Unlike the length of bytes, the length of a string is an int16 in versions that are not flexible.
	n := 0
	if r.flexible {
		n = r.Uvarint() - 1
	} else {
		n = int(r.Int16())
	}
	if n > math.MaxInt16 { // the limit of strings also applies in flexible versions
		r.fail(n)
	}
	return r.nullable(n)
}

// String reads a string that must not be null.
func (r *Reader) String() []byte {
	b := r.NullableString()
	if b == nil {
		r.fail(-1)
	}
	return b
}

// NullableBytes reads bytes, which are nil if they are null and never nil otherwise.
func (r *Reader) NullableBytes() []byte { return r.nullable(r.length()) }

// Bytes reads bytes that must not be null.
func (r *Reader) Bytes() []byte {
	b := r.NullableBytes()
	if b == nil {
		r.fail(-1)
	}
	return b
}

// nullable reads n bytes. It returns nil if n is −1, which means null.
func (r *Reader) nullable(n int) []byte {
	if n == -1 || r.failed {
		return nil
	}
	if n == 0 {
		return []byte{} // Take(0) would return nil if rest is nil, and nil means null
	}
	return r.Take(n)
}

// NullableArrayLen reads the number of elements of an array, or −1 if it is null. minBytes is the
// smallest possible size of an element. The read fails if the remaining bytes cannot hold that many
// elements.
func (r *Reader) NullableArrayLen(minBytes int) int {
	n := r.length()
	if n < -1 || n > len(r.rest)/minBytes {
		r.fail(n)
	}
	if r.failed {
		return 0
	}
	return n
}

// ArrayLen is NullableArrayLen for an array that must not be null.
func (r *Reader) ArrayLen(minBytes int) int {
	n := r.NullableArrayLen(minBytes)
	if n < 0 {
		r.fail(n)
		return 0
	}
	return n
}

// Tags reads the tagged fields at the end of a structure, if the version is flexible. It calls
// accept with each field, and the read fails if accept returns false. If accept is nil, Tags skips the fields.
func (r *Reader) Tags(accept func(tag int, field []byte) bool) {
	if !r.flexible {
		return
	}
	for n := r.Uvarint(); n > 0 && !r.failed; n-- {
		tag := r.Uvarint()
		field := r.Take(r.Uvarint())
		if !r.failed && accept != nil && !accept(tag, field) {
			r.Fail()
		}
	}
}
