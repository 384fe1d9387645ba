package protocol

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// This file checks a body against its shape before the decoder, package kmsg, sees it. The decoder trusts the peer: it
// allocates arrays by the claimed counts, and loops over up to four billion claimed tagged fields. After the check, every
// counted element is known to be there, so the cost of decoding is proportional to the bytes that arrived.

// checkShape checks a body against its shape. table has the shapes of all requests or of all responses, by API key. elements is
// how many strings and structures the body's arrays are allowed to have in total. The result says how many they have. It counts
// the numbers in arrays separately, because those have no limit. Bytes after the last field are ignored, as in Kafka.
func checkShape(table []bodyShape, key APIKey, version int16, body []byte, elements int) (Contents, error) {
	if key < 0 || int(key) >= len(table) || table[key].fields == nil {
		return Contents{}, fmt.Errorf("%v: %w", key, ErrUnknownAPIKey)
	}
	s := &table[key]
	if version < 0 || version > s.last {
		return Contents{}, fmt.Errorf("no version %d: %w", version, ErrMalformed)
	}
	w := shapeWalker{r: wire.NewReader(body, isFlexible(key, version)), version: version, left: elements}
	w.structure(s.fields)
	return Contents{Elements: elements - w.left, Numbers: w.numbers}, w.err()
}

// shapeWalker skips over the fields of a body, and counts their elements.
type shapeWalker struct {
	r       wire.Reader
	version int16
	left    int // how many more elements are allowed; negative once there were too many
	numbers int // the elements of arrays of numbers so far
}

func (w *shapeWalker) err() error {
	if w.left < 0 {
		return ErrTooManyElements
	}
	return w.r.Err()
}

// ended reports whether the check has failed, so that all loops must stop.
func (w *shapeWalker) ended() bool { return w.left < 0 || w.r.Failed() }

// structure steps over the ordinary fields of a structure, and then over the tagged fields that end it in flexible versions.
func (w *shapeWalker) structure(fields []shape) {
	for i := range fields {
		f := &fields[i]
		if !f.isTagged() && f.in(w.version) && !w.ended() {
			w.field(f)
		}
	}
	w.r.Tags(func(tag int, field []byte) bool { return w.tagged(fields, tag, field) })
}

func (w *shapeWalker) field(f *shape) {
	switch f.kind {
	case kindFixed:
		w.r.Take(int(f.width))
	case kindString:
		w.r.NullableString()
	case kindBytes:
		w.r.NullableBytes()
	case kindGroup:
		w.structure(f.parts)
	case kindOptional:
		if w.r.Int8() != -1 {
			w.structure(f.parts)
		}
	case kindArray, kindList: // an array of the simple type f.parts[0], or of structures with the fields f.parts
		w.elements(f)
	}
}

// elements steps over an array.
func (w *shapeWalker) elements(f *shape) {
	// The reader fails if the remaining bytes cannot hold the claimed number of elements.
	const minElementBytes = 1
	count := max(w.r.NullableArrayLen(minElementBytes), 0) // a null array has the length −1
	if f.kind == kindArray && f.parts[0].kind == kindFixed {
		w.numbers += count
		w.r.Take(count * int(f.parts[0].width)) // numbers have no limit, because they take no more memory decoded than on the wire
		return
	}
	w.left -= count
	for ; count > 0 && !w.ended(); count-- {
		if f.kind == kindArray {
			w.field(&f.parts[0])
		} else {
			w.structure(f.parts)
		}
	}
}

// tagWeight is the number of elements that an unknown tagged field counts as. Such a field can take
// only two bytes on the wire, but the decoder makes a map entry for it.
const tagWeight = 4

// tagged checks the content of a tagged field if it is among fields, and otherwise counts it as
// unknown. It returns false if the check has failed.
func (w *shapeWalker) tagged(fields []shape, tag int, content []byte) bool {
	known := false
	for i := range fields {
		f := &fields[i]
		if !f.isTagged() || int(f.tag) != tag || !f.in(w.version) {
			continue
		}
		known = true
		const flexible = true // only flexible versions have tagged fields
		inner := shapeWalker{r: wire.NewReader(content, flexible), version: w.version, left: w.left}
		inner.field(f)
		w.numbers += inner.numbers
		w.left = inner.left
		if inner.ended() {
			return false
		}
	}
	if !known {
		w.left -= tagWeight
	}
	return w.left >= 0
}
