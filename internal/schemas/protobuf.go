package schemas

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"
)

type protobufCodec struct {
	file protoreflect.FileDescriptor
	all  *protoregistry.Files // with the imports
}

func (c *protobufCodec) decode(payload []byte) ([]byte, error) {
	message, payload, err := c.messageOf(payload)
	if err != nil {
		return nil, err
	}
	r := protoRecord{files: c.all, left: maxValues}
	value, err := r.read(message, payload, 0)
	if err != nil {
		return nil, err
	}
	text, err := marshal(value)
	return text, cmp.Or(err, r.misfit)
}

// messageOf reads the indexes after the schema id. They are the path to the message among those of the file.
func (c *protobufCodec) messageOf(payload []byte) (m protoreflect.MessageDescriptor, rest []byte, err error) {
	next := func() int64 {
		n, size := binary.Varint(payload)
		if size <= 0 {
			return -1
		}
		payload = payload[size:]
		return n
	}
	count, messages := next(), c.file.Messages()
	if count < 0 {
		return nil, nil, errors.New("it lacks the indexes that name its message")
	}
	for range max(count, 1) {
		index := int64(0) // a single zero stands for the first message
		if count > 0 {
			index = next()
		}
		if index < 0 || index >= int64(messages.Len()) {
			return nil, nil, fmt.Errorf("it names the message with the index %d, and the schema has %d there", index, messages.Len())
		}
		m = messages.Get(int(index))
		messages = m.Messages()
	}
	return m, payload, nil
}

// protoRecord is the state while one record is decoded.
type protoRecord struct {
	files  *protoregistry.Files
	left   int   // values that it may still have
	misfit error // the first field that the JSON lacks
}

func (r *protoRecord) read(d protoreflect.MessageDescriptor, b []byte, depth int) (any, error) {
	if err := r.count(d, b, depth); err != nil {
		return nil, err
	}
	m := dynamicpb.NewMessage(d)
	if err := (proto.UnmarshalOptions{Resolver: new(protoregistry.Types)}).Unmarshal(b, m); err != nil {
		return nil, err
	}
	return r.message(m, depth)
}

// count walks a message before the library builds it, which takes some hundred bytes for each message in it.
func (r *protoRecord) count(d protoreflect.MessageDescriptor, b []byte, depth int) error {
	if depth > maxDepth {
		return errDepth
	}
	if d.IsPlaceholder() {
		return fmt.Errorf("the registry has no reference to the file with %s", strings.TrimPrefix(string(d.FullName()), "*."))
	}
	r.left -= d.Fields().Len() // the JSON has the defaults too
	for len(b) > 0 && r.left >= 0 {
		number, kind, size := protowire.ConsumeField(b)
		if size < 0 {
			return fmt.Errorf("%s is damaged: %w", d.FullName(), protowire.ParseError(size))
		}
		_, _, tag := protowire.ConsumeTag(b)
		content, field := b[tag:size], d.Fields().ByNumber(number)
		b = b[size:]
		switch kind {
		case protowire.BytesType:
			content, _ = protowire.ConsumeBytes(content)
		case protowire.StartGroupType:
			content, _ = protowire.ConsumeGroup(number, content)
		default:
			content = nil
		}
		if field == nil || field.Cardinality() == protoreflect.Repeated || field.Message() != nil {
			r.left--
		}
		switch {
		case field == nil || content == nil:
		case field.Message() != nil:
			if err := r.count(field.Message(), content, depth+1); err != nil {
				return err
			}
		case field.IsList():
			r.left -= packedValues(field.Kind(), content)
		}
	}
	if r.left < 0 {
		return errValues
	}
	return nil
}

func packedValues(kind protoreflect.Kind, b []byte) (n int) {
	switch kind {
	case protoreflect.StringKind, protoreflect.BytesKind:
		return 0
	case protoreflect.FloatKind, protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind:
		return len(b) / 4
	case protoreflect.DoubleKind, protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind:
		return len(b) / 8
	}
	for _, c := range b {
		if c < 0x80 {
			n++
		}
	}
	return n
}

// message follows Protobuf's mapping to JSON. Package protojson alone would have no limit for its output, drop
// unknown fields silently, and fail at an Any of an unknown type.
func (r *protoRecord) message(m protoreflect.Message, depth int) (any, error) {
	d := m.Descriptor()
	if number, _, size := protowire.ConsumeTag(m.GetUnknown()); size > 0 && r.misfit == nil && !d.ExtensionRanges().Has(number) {
		r.misfit = fmt.Errorf("%s has no field %d", d.FullName(), number)
		if field := d.Fields().ByNumber(number); field != nil {
			r.misfit = fmt.Errorf("the field %s is no %s", field.FullName(), field.Kind())
		}
	}
	if path := d.ParentFile().Path(); strings.Contains(path, "/") && builtIn(path) != "" {
		if value, err := r.wellKnown(m, depth); value != nil || err != nil {
			return value, err
		}
	}
	o := object{}
	for i := range d.Fields().Len() {
		field := d.Fields().Get(i)
		if field.HasPresence() && !m.Has(field) {
			continue
		}
		value, err := r.field(field, m.Get(field), depth+1)
		if err != nil {
			return nil, err
		}
		o = append(o, member{string(field.Name()), value})
	}
	return o, nil
}

// wellKnown returns a message of a built-in file in its special form, or nil if it has none.
func (r *protoRecord) wellKnown(m protoreflect.Message, depth int) (any, error) {
	d := m.Descriptor()
	get := func(number protoreflect.FieldNumber) protoreflect.Value { return m.Get(d.Fields().ByNumber(number)) }
	switch {
	case d.FullName() == "confluent.type.Decimal":
		return decimal(get(1).Bytes(), int(get(3).Int())), nil
	case d.FullName() == "google.protobuf.Any":
		address := get(1).String()
		found, _ := r.files.FindDescriptorByName(protoreflect.FullName(address[strings.LastIndexByte(address, '/')+1:]))
		inner, known := found.(protoreflect.MessageDescriptor)
		if !known {
			return nil, nil
		}
		r.left -= len(get(2).Bytes()) >> 8 // each level of Any copies the bytes
		value, err := r.read(inner, get(2).Bytes(), depth+1)
		fields, isObject := value.(object)
		if !isObject {
			fields = object{{"value", value}}
		}
		return append(object{{"@type", address}}, fields...), err
	case d.ParentFile().Package() == "google.protobuf":
		if text, err := protojson.Marshal(m.Interface()); err == nil { // it refuses times outside of the calendar
			return json.RawMessage(text), nil
		}
	}
	return nil, nil
}

func (r *protoRecord) field(field protoreflect.FieldDescriptor, v protoreflect.Value, depth int) (_ any, err error) {
	switch {
	case field.IsList():
		items := make([]any, v.List().Len())
		for i := 0; i < len(items) && err == nil; i++ {
			items[i], err = r.single(field, v.List().Get(i), depth)
		}
		return items, err
	case field.IsMap():
		o := object{}
		v.Map().Range(func(key protoreflect.MapKey, v protoreflect.Value) bool {
			var value any
			value, err = r.single(field.MapValue(), v, depth)
			o = append(o, member{key.String(), value})
			return err == nil
		})
		slices.SortFunc(o, func(a, b member) int { return strings.Compare(a.name, b.name) })
		return o, err
	}
	return r.single(field, v, depth)
}

func (r *protoRecord) single(field protoreflect.FieldDescriptor, v protoreflect.Value, depth int) (any, error) {
	switch value := v.Interface().(type) {
	case protoreflect.Message:
		return r.message(value, depth)
	case protoreflect.EnumNumber:
		if named := field.Enum().Values().ByNumber(value); named != nil {
			return string(named.Name()), nil
		}
	case int64:
		return strconv.FormatInt(value, 10), nil
	case uint64:
		return strconv.FormatUint(value, 10), nil
	case []byte:
		if value == nil {
			return "", nil
		}
	}
	return v.Interface(), nil
}
