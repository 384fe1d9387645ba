package schemas

import (
	"bytes"
	"fmt"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

const (
	addressField = 1                  // of an Any
	valueField   = 2                  // of an Any, and of a map's entry
	emptyAny     = "\x0a\x00\x12\x00" // empties both fields of an Any
)

// unresolvedKind is the kind of a field whose type is in none of the schema's files.
const unresolvedKind protoreflect.Kind = 0

// prepare appends b, the bytes of a message, to out in a form that the library can take. It counts the values, because the library
// needs some hundred bytes of memory for an empty message. It notes the fields that do not fit, which the library would skip silently.
func (r *protoRecord) prepare(out []byte, d protoreflect.MessageDescriptor, b []byte, depth int) ([]byte, error) {
	if depth > maxDepth {
		return nil, errDepth
	}
	if err := r.count(d.Fields().Len()); err != nil { // absent fields count too, because the JSON shows their defaults
		return nil, err
	}
	var packed protoreflect.MessageDescriptor // the type in an Any
	if r.wellKnown(d) == "Any" {
		packed = r.typeAt(string(lastAddress(b)))
		out = append(out, emptyAny...) // or the library could merge this address with an earlier value that was not counted
	}
	implied := packed // the message that is shown with its defaults even if the field valueField is absent
	if d.IsMapEntry() && d.Fields().ByNumber(valueField) != nil {
		implied = d.Fields().ByNumber(valueField).Message()
	}
	for len(b) > 0 {
		field, err := nextField(b)
		if err != nil {
			return nil, fmt.Errorf("%s is damaged: %w", d.FullName(), err)
		}
		b = b[len(field.encoded):]
		declared := d.Fields().ByNumber(field.number)
		if !r.fits(field, declared, d) {
			continue
		}
		if err := r.count(fieldCost(field, declared)); err != nil {
			return nil, err
		}
		if field.number == valueField {
			implied = nil
		}
		switch {
		case declared.Kind() == protoreflect.MessageKind:
			out, err = r.prepareNested(out, declared.Message(), field, depth+1)
		case packed != nil && field.number == valueField:
			out, err = r.preparePacked(out, packed, field, depth+1)
		case declared.Kind() == protoreflect.StringKind && !utf8.Valid(field.content):
			if d.Syntax() != protoreflect.Proto2 { // proto2 allows any bytes in a string
				r.addFlaw("the field %s.%s is not UTF-8", d.FullName(), declared.JSONName())
			}
			out = protowire.AppendTag(out, field.number, protowire.BytesType)
			out = protowire.AppendString(out, string(bytes.Runes(field.content))) // each wrong byte becomes U+FFFD
		default:
			out = append(out, field.encoded...)
		}
		if err != nil {
			return nil, err
		}
	}
	if implied != nil {
		return out, r.count(implied.Fields().Len())
	}
	return out, nil
}

// fits reports whether a field of the message d is encoded as it is declared. If not, it notes a flaw. declared may be nil.
func (r *protoRecord) fits(field wireField, declared protoreflect.FieldDescriptor, d protoreflect.MessageDescriptor) bool {
	if declared == nil {
		if !d.ExtensionRanges().Has(field.number) {
			r.addFlaw("%s has no field %d", d.FullName(), field.number)
		}
		return false
	}
	element := declared
	if declared.IsMap() {
		element = declared.MapValue()
	}
	if element.Kind() == unresolvedKind {
		name := strings.TrimPrefix(string(element.Message().FullName()), "*.") // the library's mark for a relative name
		r.addFlaw("%w with %s", errMissingFile, name)
		return false
	}
	isPacked := declared.IsList() && field.wireType == protowire.BytesType
	isGroup := declared.Kind() == protoreflect.MessageKind && field.wireType == protowire.StartGroupType
	if field.wireType != wireTypeOf(declared.Kind()) && !isPacked && !isGroup {
		r.addFlaw("the field %s.%s is no %s", d.FullName(), declared.JSONName(), declared.Kind())
		return false
	}
	return true
}

// prepareNested prepares the message in a field, and appends it with its length. It does so also for a group, proto2's old
// encoding of a message, because a registered schema does not always say which fields are groups.
func (r *protoRecord) prepareNested(out []byte, d protoreflect.MessageDescriptor, field wireField, depth int) ([]byte, error) {
	out = protowire.AppendTag(out, field.number, protowire.BytesType)
	out = append(out, 0, 0, 0, 0) // room for the length, which is known only afterwards
	start := len(out)
	out, err := r.prepare(out, d, field.content, depth)
	if err != nil {
		return nil, err
	}
	const more = 0x80 // a varint has seven bits in each byte, and this bit in all bytes but the last
	n := len(out) - start
	copy(out[start-4:], []byte{byte(n) | more, byte(n>>7) | more, byte(n>>14) | more, byte(n >> 21)})
	return out, nil
}

// preparePacked is prepareNested for the message in an Any. The library copies its bytes again, so they count too.
func (r *protoRecord) preparePacked(out []byte, d protoreflect.MessageDescriptor, field wireField, depth int) ([]byte, error) {
	const bytesPerValue = 256
	start := len(out)
	out, err := r.prepareNested(out, d, field, depth)
	if err != nil {
		return nil, err
	}
	return out, r.count((len(out) - start) / bytesPerValue)
}

// lastAddress returns the address in the bytes of an Any. Of several, the last one counts.
func lastAddress(b []byte) (address []byte) {
	for field, err := nextField(b); err == nil; field, err = nextField(b) {
		if field.number == addressField && field.wireType == protowire.BytesType {
			address = field.content
		}
		b = b[len(field.encoded):]
	}
	return address
}

// wireField is one occurrence of a field in the bytes of a message.
type wireField struct {
	number   protowire.Number
	wireType protowire.Type
	encoded  []byte // the whole field
	content  []byte // the field without its tag and its length
}

func nextField(b []byte) (wireField, error) {
	number, wireType, size := protowire.ConsumeField(b)
	if size < 0 {
		return wireField{}, protowire.ParseError(size)
	}
	_, _, tagSize := protowire.ConsumeTag(b)
	content := b[tagSize:size]
	switch wireType {
	case protowire.BytesType:
		content, _ = protowire.ConsumeBytes(content)
	case protowire.StartGroupType:
		content, _ = protowire.ConsumeGroup(number, content)
	}
	return wireField{number: number, wireType: wireType, encoded: b[:size], content: content}, nil
}

func wireTypeOf(kind protoreflect.Kind) protowire.Type {
	switch kind {
	case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind:
		return protowire.BytesType
	case protoreflect.FloatKind, protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind:
		return protowire.Fixed32Type
	case protoreflect.DoubleKind, protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind:
		return protowire.Fixed64Type
	}
	return protowire.VarintType
}

// fieldCost returns how many values a field adds to those that its message has counted.
func fieldCost(field wireField, declared protoreflect.FieldDescriptor) (cost int) {
	if oneof := declared.ContainingOneof(); oneof != nil { // to set one field of a oneof, the library clears all others
		const clearedFieldsPerValue = 8
		cost = oneof.Fields().Len() / clearedFieldsPerValue
	}
	if !declared.IsList() && declared.Message() == nil {
		return cost
	}
	switch wireTypeOf(declared.Kind()) {
	case protowire.BytesType:
		return cost + 1
	case protowire.Fixed32Type:
		return len(field.content) / 4
	case protowire.Fixed64Type:
		return len(field.content) / 8
	}
	for _, c := range field.content {
		if c < 0x80 { // the last byte of a varint
			cost++
		}
	}
	return cost
}
