// Package zkproto implements ZooKeeper's client protocol: frames, the records of all requests and responses, watch events and error
// codes. Each record can be encoded and decoded, so the package serves both clients and servers.
//
// A multi is a transaction of several operations. A zxid is the number of a transaction.
//
// The encoding is the binary form of Hadoop's "jute": big-endian integers, one byte for a boolean, and a 32-bit length before
// strings, byte buffers and vectors, where -1 means null. Fields are in the order of ZooKeeper's zookeeper.jute. There are no
// tags and no versions. The only optional field is the flag for read-only mode at the end of the connect request and of its
// response. Each record has a method fields, which lists its fields in wire order for both the encoder and the decoder.
//
// Invalid input never causes a panic. The decoder allocates at most a small multiple of the
// bytes that it has received.
package zkproto

import (
	"errors"
	"fmt"
	"strings"

	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// Jute encodes numbers and byte buffers as Kafka's non-flexible versions do, so this package reuses package wire, which implements
// Kafka's encoding. kafkaFlexible is the argument that selects those versions.
const kafkaFlexible = false

// ErrMalformed is wrapped by every decoding error.
var ErrMalformed = errors.New("malformed ZooKeeper record")

// Unmarshal decodes one record from the start of body. It ignores remaining bytes, as
// ZooKeeper does.
func Unmarshal(body []byte, r Record) error {
	d := NewDecoder(body)
	d.Record(r)
	return d.Err()
}

// Decoder reads jute primitives from a slice. After the first error all reads return zero
// values, so callers check Err once at the end. One goroutine owns a decoder.
type Decoder struct {
	r     wire.Reader
	cause error // set if a value is not allowed
}

// NewDecoder returns a decoder of b. Do not change b while decoded buffers are in use: they
// alias it.
func NewDecoder(b []byte) *Decoder { return &Decoder{r: wire.NewReader(b, kafkaFlexible)} }

// Err returns the first error, which wraps ErrMalformed, or nil.
func (d *Decoder) Err() error {
	if d.cause != nil {
		return d.cause
	}
	if err := d.r.Err(); err != nil {
		return fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	return nil
}

func (d *Decoder) fail(format string, args ...any) {
	if !d.r.Failed() {
		d.cause = fmt.Errorf("%w: "+format, append([]any{ErrMalformed}, args...)...)
		d.r.Fail()
	}
}

// Len returns the number of bytes not yet read.
func (d *Decoder) Len() int { return d.r.Len() }

// Rest returns the bytes not yet read, without reading them.
func (d *Decoder) Rest() []byte { return d.r.Rest() }

// Int reads an int.
func (d *Decoder) Int() int32 { return d.r.Int32() }

// Long reads a long.
func (d *Decoder) Long() int64 { return d.r.Int64() }

// Bool reads a boolean.
func (d *Decoder) Bool() bool { return d.r.Bool() }

// Buffer reads a byte buffer. It returns nil for null and an empty slice for an empty
// buffer, because ZooKeeper distinguishes missing data from empty data. The slice aliases
// the decoder's input.
func (d *Decoder) Buffer() []byte { return d.r.NullableBytes() }

// String reads a string. It returns "" for null. As in Java, bytes that are not UTF-8 become U+FFFD. Neither replacement can
// make an invalid znode path valid, because a valid path is not empty and has no U+FFFD.
func (d *Decoder) String() string {
	return strings.ToValidUTF8(string(d.r.NullableBytes()), "\uFFFD")
}

// count reads the number of elements of a vector. Null counts as empty. Each element takes at least minBytes, so count fails for a
// number that the remaining bytes cannot hold.
func (d *Decoder) count(minBytes int) int { return max(d.r.NullableArrayLen(minBytes), 0) }

// Strings reads a vector of strings. It returns nil for null and for an empty vector.
func (d *Decoder) Strings() []string {
	n := d.count(4) // each string takes at least the four bytes of its length
	if n == 0 {
		return nil
	}
	out := make([]string, 0, n)
	for range n {
		out = append(out, d.String())
	}
	if d.r.Failed() {
		return nil
	}
	return out
}

// AppendInt appends an int.
func AppendInt(dst []byte, v int32) []byte { return wire.AppendInt32(dst, v) }

// AppendLong appends a long.
func AppendLong(dst []byte, v int64) []byte { return wire.AppendInt64(dst, v) }

// AppendBool appends a boolean.
func AppendBool(dst []byte, v bool) []byte { return wire.AppendBool(dst, v) }

// AppendBuffer appends a byte buffer, or null for nil.
func AppendBuffer(dst, v []byte) []byte {
	if v == nil {
		return AppendInt(dst, -1)
	}
	return wire.AppendBytes(dst, v, kafkaFlexible)
}

// AppendString appends a string, never null.
func AppendString(dst []byte, v string) []byte { return wire.AppendBytes(dst, v, kafkaFlexible) }

// AppendStrings appends a vector of strings, never null.
func AppendStrings(dst []byte, v []string) []byte {
	dst = AppendInt(dst, int32(len(v)))
	for _, s := range v {
		dst = AppendString(dst, s)
	}
	return dst
}
