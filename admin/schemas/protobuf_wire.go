package schemas

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// prepare does two things before the Protobuf library unmarshals b, the bytes of a message:
//
//   - It charges the list elements and nested messages to the record's budget, r.valuesLeft. That must come first, because the
//     library takes some hundred bytes of memory for each nested message.
//   - It appends b to out, with each group rewritten as a length-delimited field. A group is proto2's old encoding of a nested
//     message, and a registered schema does not always say which fields use it.
func (r *protoRecord) prepare(out []byte, d protoreflect.MessageDescriptor, b []byte, depth int) ([]byte, error) {
	if depth > maxDepth {
		return nil, errDepth
	}
	for len(b) > 0 {
		field, err := nextField(b)
		if err != nil {
			return nil, fmt.Errorf("%s is damaged: %w", d.FullName(), err)
		}
		b = b[len(field.encoded):]
		declared := d.Fields().ByNumber(field.number) // nil if the schema has no such field
		r.valuesLeft -= fieldCost(field, declared)
		if r.valuesLeft < 0 {
			return nil, errValues
		}
		isKnownMessage := declared != nil && declared.Kind() == protoreflect.MessageKind
		hasContent := field.wireType == protowire.BytesType || field.wireType == protowire.StartGroupType
		if !isKnownMessage || !hasContent {
			out = append(out, field.encoded...)
			continue
		}
		out, err = r.prepareNested(out, declared.Message(), field, depth+1)
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// prepareNested prepares the message in a field, and appends it to out as a length-delimited field.
func (r *protoRecord) prepareNested(out []byte, d protoreflect.MessageDescriptor, field wireField, depth int) ([]byte, error) {
	out = protowire.AppendTag(out, field.number, protowire.BytesType)
	lengthAt := len(out)
	out = append(out, 0, 0, 0, 0) // room for the length, which is known only after the message is rewritten
	contentAt := len(out)
	out, err := r.prepare(out, d, field.content, depth)
	if err != nil {
		return nil, err
	}
	putFourByteVarint(out[lengthAt:], len(out)-contentAt)
	return out, nil
}

// putFourByteVarint writes seven bits of n into each byte, the lowest first.
func putFourByteVarint(b []byte, n int) {
	const moreFollows = 0x80
	b[0] = byte(n) | moreFollows
	b[1] = byte(n>>7) | moreFollows
	b[2] = byte(n>>14) | moreFollows
	b[3] = byte(n >> 21)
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

// fieldCost returns how many values of the budget it takes to unmarshal a field.
func fieldCost(field wireField, declared protoreflect.FieldDescriptor) (cost int) {
	if declared == nil {
		return 0
	}
	if oneof := declared.ContainingOneof(); oneof != nil { // to set one field of a oneof, the library clears all others
		const clearedFieldsPerValue = 8
		cost += oneof.Fields().Len() / clearedFieldsPerValue
	}
	mayBeMessage := declared.Message() != nil // also true if the field's type is missing from the schema
	switch {
	case declared.IsList() && field.wireType == protowire.BytesType:
		cost += listValues(declared.Kind(), field.content)
	case declared.IsList() || mayBeMessage:
		cost++
	}
	return cost
}

// unresolvedKind is the kind of a field whose type is in none of the schema's files.
const unresolvedKind protoreflect.Kind = 0

// listValues counts the values in one length-delimited occurrence of a repeated field. Such an occurrence has one string or
// message, or many packed numbers.
func listValues(kind protoreflect.Kind, content []byte) (n int) {
	switch kind {
	case unresolvedKind, protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind:
		return 1
	case protoreflect.FloatKind, protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind:
		return len(content) / 4
	case protoreflect.DoubleKind, protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind:
		return len(content) / 8
	}
	for _, c := range content {
		if c < 0x80 { // the last byte of a varint
			n++
		}
	}
	return n
}
