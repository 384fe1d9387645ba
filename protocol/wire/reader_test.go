package wire_test

import (
	"bytes"
	"errors"
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/internal/testkit/traffic"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// reads lists the ways to read a field, by wire.Reader and by franz-go's reader.
var reads = []struct {
	name     string
	ours     func(r *wire.Reader) any
	franzGo  func(r *kbin.Reader, flexible bool) any
	stricter bool // ours also refuses lengths below −1, and arrays that cannot fit
}{
	{"int8", func(r *wire.Reader) any { return r.Int8() }, func(r *kbin.Reader, _ bool) any { return r.Int8() }, false},
	{"int16", func(r *wire.Reader) any { return r.Int16() }, func(r *kbin.Reader, _ bool) any { return r.Int16() }, false},
	{"int32", func(r *wire.Reader) any { return r.Int32() }, func(r *kbin.Reader, _ bool) any { return r.Int32() }, false},
	{"int64", func(r *wire.Reader) any { return r.Int64() }, func(r *kbin.Reader, _ bool) any { return r.Int64() }, false},
	{"uuid", func(r *wire.Reader) any { return r.UUID() }, func(r *kbin.Reader, _ bool) any { return r.Uuid() }, false},
	{"uvarint", func(r *wire.Reader) any { return uint32(r.Uvarint()) }, func(r *kbin.Reader, _ bool) any { return r.Uvarint() }, false},
	{"string", func(r *wire.Reader) any { return string(r.String()) }, func(r *kbin.Reader, flexible bool) any {
		if flexible {
			return r.CompactString()
		}
		return r.String()
	}, true},
	{"nullable string", func(r *wire.Reader) any { return pointed(r.NullableString()) }, func(r *kbin.Reader, flexible bool) any {
		s := (*string)(nil)
		if flexible {
			s = r.CompactNullableString()
		} else {
			s = r.NullableString()
		}
		if s == nil {
			return "null"
		}
		return "=" + *s
	}, true},
	{"nullable bytes", func(r *wire.Reader) any { return pointed(r.NullableBytes()) }, func(r *kbin.Reader, flexible bool) any {
		if flexible {
			return pointed(r.CompactNullableBytes())
		}
		return pointed(r.NullableBytes())
	}, true},
	{"array length", func(r *wire.Reader) any { return int32(r.NullableArrayLen(1)) }, func(r *kbin.Reader, flexible bool) any {
		if flexible {
			return r.CompactArrayLen()
		}
		return r.ArrayLen()
	}, true},
}

func pointed(b []byte) string {
	if b == nil {
		return "null"
	}
	return "=" + string(b)
}

// FuzzReader reads a message field by field, as plan says, with both readers. They must agree
// on each value, and on the field at which the message is malformed.
func FuzzReader(f *testing.F) {
	for i, frame := range traffic.Kafka(f) {
		f.Add([]byte{1, 1, 2, 7, 9, 6, 9, 2, 8}, frame.Bytes, i%2 == 0)
	}
	f.Fuzz(func(t *testing.T, plan, message []byte, flexible bool) {
		ours, theirs := wire.NewReader(message, flexible), kbin.Reader{Src: message}
		for _, step := range plan {
			read := reads[int(step)%len(reads)]
			got, want := read.ours(&ours), read.franzGo(&theirs, flexible)
			if ours.Failed() {
				if theirs.Ok() && !read.stricter {
					t.Fatalf("%s: %v; franz-go reads %v", read.name, ours.Err(), want)
				}
				if !errors.Is(ours.Err(), wire.ErrMalformed) || ours.Len() != 0 {
					t.Fatalf("%s: error %v with %d bytes left, want ErrMalformed and none", read.name, ours.Err(), ours.Len())
				}
				return
			}
			if !theirs.Ok() || got != want {
				t.Fatalf("%s: %v; franz-go reads %v, ok %v", read.name, got, want, theirs.Ok())
			}
			if !bytes.Equal(ours.Rest(), theirs.Src) {
				t.Fatalf("%s: %d bytes are left, want %d as with franz-go", read.name, ours.Len(), len(theirs.Src))
			}
		}
		ours.Tags(nil)
		if ours.Len() > len(message) {
			t.Fatalf("the reader has %d bytes left of %d", ours.Len(), len(message))
		}
	})
}

// TestReaderRefuses checks that no length is believed before its bytes are there.
func TestReaderRefuses(t *testing.T) {
	for _, test := range []struct {
		name     string
		message  []byte
		flexible bool
		read     func(r *wire.Reader)
	}{
		{"a number that is cut off", []byte{1, 2, 3}, false, func(r *wire.Reader) { r.Int32() }},
		{"a string that is cut off", []byte{0, 3, 'a', 'b'}, false, func(r *wire.Reader) { r.String() }},
		{"null for a string", []byte{0xff, 0xff}, false, func(r *wire.Reader) { r.String() }},
		{"null for a compact string", []byte{0}, true, func(r *wire.Reader) { r.String() }},
		{"a length of −2", []byte{0xff, 0xfe}, false, func(r *wire.Reader) { r.NullableString() }},
		{"bytes of −2", []byte{0xff, 0xff, 0xff, 0xfe}, false, func(r *wire.Reader) { r.NullableBytes() }},
		{"an array of 2³¹−1", []byte{0x7f, 0xff, 0xff, 0xff, 0}, false, func(r *wire.Reader) { r.ArrayLen(1) }},
		{"elements that are too large", []byte{0, 0, 0, 2, 1, 2, 3}, false, func(r *wire.Reader) { r.ArrayLen(2) }},
		{"null for an array", []byte{0}, true, func(r *wire.Reader) { r.ArrayLen(1) }},
		{"a varint of 33 bits", []byte{0xff, 0xff, 0xff, 0xff, 0x1f}, true, func(r *wire.Reader) { r.Uvarint() }},
		{"four billion tagged fields", []byte{0xff, 0xff, 0xff, 0xff, 0x0f, 0, 0}, true, func(r *wire.Reader) { r.Tags(nil) }},
		{"a tagged field that is cut off", []byte{1, 0, 5, 1}, true, func(r *wire.Reader) { r.Tags(nil) }},
		{"a tagged field that the caller refuses", []byte{1, 0, 0}, true, func(r *wire.Reader) {
			r.Tags(func(int, []byte) bool { return false })
		}},
	} {
		r := wire.NewReader(test.message, test.flexible)
		test.read(&r)
		if !r.Failed() || !errors.Is(r.Err(), wire.ErrMalformed) {
			t.Errorf("%s was accepted", test.name)
		}
		if r.Int64() != 0 || r.NullableBytes() != nil || r.NullableArrayLen(1) != 0 {
			t.Errorf("%s: a read after the failure returned a value", test.name)
		}
	}
}

// The reader stops at the first tagged field that is missing. If it took a step for each claimed field, these reads would need
// four trillion steps.
func TestClaimedTagsCostNothing(t *testing.T) {
	reads := 0
	poll.Every(0).Until(t, "1,000 reads have ended", func() bool {
		r := wire.NewReader([]byte{0xff, 0xff, 0xff, 0xff, 0x0f}, true)
		r.Tags(nil)
		reads++
		return reads == 1000
	})
}

func TestEmptyIsNotNull(t *testing.T) {
	for _, flexible := range []bool{false, true} {
		message := wire.AppendString(nil, "", flexible)
		message = wire.AppendBytes(message, "", flexible)
		message = wire.AppendNullableString(message, nil, flexible)
		r := wire.NewReader(message, flexible)
		if s, b, null := r.NullableString(), r.NullableBytes(), r.NullableString(); s == nil || b == nil || null != nil || r.Err() != nil {
			t.Errorf("flexible %v: read %v, %v, %v, error %v; want two empty values and null", flexible, s, b, null, r.Err())
		}
	}
}

func TestVarints(t *testing.T) {
	for _, v := range []int64{0, -1, 1, 63, -64, 64, 8191, -8192, 8192, 1<<20 - 1, math.MaxInt32, math.MinInt32, math.MaxInt64, math.MinInt64} {
		b := wire.AppendVarint([]byte{9}, v)
		if got, end := wire.Varlong(b, 1); got != v || end != len(b) || wire.VarintSize(v) != len(b)-1 {
			t.Errorf("%d was read as %d up to position %d, size %d; want position %d", v, got, end, wire.VarintSize(v), len(b))
		}
		fits := v == int64(int32(v))
		if got, end := wire.Varint(b, 1); fits && (int64(got) != v || end != len(b)) || !fits && end != 0 {
			t.Errorf("%d was read as the 32-bit number %d up to position %d of %d; want an error if it does not fit", v, got, end, len(b))
		}
		if _, end := wire.Varlong(b[:len(b)-1], 1); end != 0 {
			t.Errorf("%d was read although its last byte is missing", v)
		}
	}
	for p := range 3 {
		if _, end := wire.Varint([]byte{1}, p+1); end != 0 {
			t.Errorf("a number was read at position %d of one byte", p+1)
		}
	}
}
