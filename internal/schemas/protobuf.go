package schemas

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

type protobufCodec struct {
	messages []*protoType          // at the top of the file
	types    map[string]*protoType // by their full names, with those of the imports
}

func (c *protobufCodec) decode(payload []byte) ([]byte, error) {
	message, payload, err := c.messageOf(payload)
	if err != nil {
		return nil, err
	}
	r := protoRecord{types: c.types, left: maxValues}
	value, _, err := r.message(message, [][]byte{payload}, 0)
	if err != nil {
		return nil, err
	}
	text, err := marshal(value)
	return text, cmp.Or(err, r.flaw)
}

// messageOf reads the indexes after the schema id. They are the path to the message among those of the file.
func (c *protobufCodec) messageOf(payload []byte) (m *protoType, rest []byte, err error) {
	if len(c.messages) == 0 {
		return nil, nil, schemaFault{errors.New("it has no message")}
	}
	next := func() int64 {
		n, size := binary.Varint(payload)
		if size <= 0 {
			return -1
		}
		payload = payload[size:]
		return n
	}
	count := next()
	if count < 0 || count > maxDepth {
		return nil, nil, errors.New("it lacks the indexes that name its message")
	}
	indexes := make([]int64, max(count, 1)) // a single zero stands for the first message
	for i := range count {
		indexes[i] = next()
	}
	// Confluent's deserializer for Java counts the messages that the text declares. If that leads to no message or to
	// the entry of a map, the writer has counted all messages of its descriptor, or all but the entries.
	m, err = messageAt(c.messages, indexes, func(t *protoType) bool { return !t.isImplied })
	if err != nil || m.isMapEntry {
		for _, counts := range []func(*protoType) bool{func(*protoType) bool { return true }, func(t *protoType) bool { return !t.isMapEntry }} {
			if other, _ := messageAt(c.messages, indexes, counts); other != nil && !other.isMapEntry {
				return other, payload, nil
			}
		}
	}
	return m, payload, err
}

func messageAt(messages []*protoType, indexes []int64, counts func(*protoType) bool) (found *protoType, err error) {
	for _, index := range indexes {
		found = nil
		n := int64(0)
		for i := 0; i < len(messages) && found == nil; i++ {
			if counts(messages[i]) {
				if n++; n > index && index >= 0 {
					found = messages[i]
				}
			}
		}
		if found == nil {
			return nil, fmt.Errorf("it names the message with the index %d, and the schema has %d there", index, n)
		}
		messages = found.nested
	}
	return found, nil
}

// protoRecord is the state while one record is decoded.
type protoRecord struct {
	types map[string]*protoType
	left  int   // values that it may still have
	flaw  error // the first one that does not end the reading
}

func (r *protoRecord) note(format string, args ...any) {
	if r.flaw == nil {
		r.flaw = fmt.Errorf(format, args...)
	}
}

// long is a number that Protobuf's JSON has as a string.
type long int64

func (n long) MarshalText() ([]byte, error) { return strconv.AppendInt(nil, int64(n), 10), nil }

// protoMessage has the values of a message in the order of its fields. Those that are absent are nil.
type protoMessage struct {
	of     *protoType
	values []any
}

// get returns the value of a field, or the default if it is no message. It returns nil if there is no such field.
func (m protoMessage) get(number protowire.Number) any {
	i, has := m.of.byNumber[number]
	switch {
	case !has:
		return nil
	case m.values[i] == nil:
		return m.of.fields[i].zero()
	}
	return m.values[i]
}

// message follows Protobuf's mapping to JSON. It also reports whether the type has a special form there.
func (r *protoRecord) message(t *protoType, parts [][]byte, depth int) (value any, special bool, err error) {
	m, err := r.read(t, parts, depth)
	if err != nil {
		return nil, false, err
	}
	if value, err := r.wellKnown(m, depth); value != nil || err != nil {
		return value, true, err
	}
	o := object{}
	for i, value := range m.values {
		if value != nil {
			o = append(o, member{t.fields[i].name, value})
		}
	}
	return o, false, nil
}

// read merges the parts of a message. A writer may send a field with a message several times.
func (r *protoRecord) read(t *protoType, parts [][]byte, depth int) (m protoMessage, err error) {
	if depth > maxDepth {
		return m, errDepth
	}
	if r.left -= len(t.fields); r.left < 0 { // the JSON has the defaults too
		return m, errValues
	}
	if t.fault != nil {
		return m, t.fault
	}
	found := make([]occurrences, len(t.fields))
	chosen := map[int32]int{} // the field of each oneof
	for _, b := range parts {
		for len(b) > 0 {
			number, wire, content, size := nextField(b)
			if size < 0 {
				return m, fmt.Errorf("%s is damaged: %w", t.name, protowire.ParseError(size))
			}
			b = b[size:]
			switch i, known := t.byNumber[number]; {
			case !known:
				r.left -= 1 + len(t.extensions)/64
				if !slices.ContainsFunc(t.extensions, func(e [2]int32) bool { return e[0] <= int32(number) && int32(number) < e[1] }) {
					r.note("%s has no field %d", t.name, number)
				}
			case !t.fields[i].accepts(wire):
				r.left--
				r.note("the field %s.%s is no %s", t.name, t.fields[i].name, t.fields[i].kind)
			default:
				if oneof := t.fields[i].oneof; oneof != nil {
					if before, has := chosen[*oneof]; has && before != i {
						found[before] = occurrences{}
					}
					chosen[*oneof] = i
				}
				if err := r.add(&found[i], &t.fields[i], wire, content); err != nil {
					return m, fmt.Errorf("%s is damaged: %w", t.name, err)
				}
			}
			if r.left < 0 {
				return m, errValues
			}
		}
	}
	m = protoMessage{t, make([]any, len(found))}
	for i := 0; i < len(found) && err == nil; i++ {
		m.values[i], err = r.field(t, &t.fields[i], found[i], depth+1)
	}
	return m, err
}

// nextField returns the content of the first field without its tag and its length, and the size of the whole.
func nextField(b []byte) (number protowire.Number, wire protowire.Type, content []byte, size int) {
	if number, wire, size = protowire.ConsumeField(b); size < 0 {
		return 0, 0, nil, size
	}
	_, _, tag := protowire.ConsumeTag(b)
	switch content = b[tag:size]; wire {
	case protowire.BytesType:
		content, _ = protowire.ConsumeBytes(content)
	case protowire.StartGroupType:
		content, _ = protowire.ConsumeGroup(number, content)
	}
	return number, wire, content, size
}

// occurrences has the contents of a field, one for each value.
type occurrences struct {
	contents [][]byte
	wire     protowire.Type // of the last one
}

func (r *protoRecord) add(o *occurrences, f *protoField, wire protowire.Type, content []byte) error {
	o.wire = wire
	if f.kind != 0 && wire == protowire.BytesType && f.wire() != wire { // packed
		for ; len(content) > 0 && r.left >= 0; r.left-- {
			size := protowire.ConsumeFieldValue(0, f.wire(), content)
			if size < 0 {
				return protowire.ParseError(size)
			}
			o.contents, content = append(o.contents, content[:size]), content[size:]
		}
		return nil
	}
	if f.repeated || f.kind == protoreflect.MessageKind {
		r.left--
	} else {
		o.contents = o.contents[:0] // the last value counts
	}
	o.contents = append(o.contents, content)
	return nil
}

// field returns nil if the JSON lacks the field.
func (r *protoRecord) field(t *protoType, f *protoField, o occurrences, depth int) (_ any, err error) {
	switch {
	case f.repeated && f.of != nil && f.of.isMap():
		return r.entries(f.of, o.contents, depth)
	case f.repeated:
		items := make([]any, len(o.contents))
		for i := 0; i < len(items) && err == nil; i++ {
			items[i], err = r.single(t, f, occurrences{o.contents[i : i+1], o.wire}, depth)
		}
		return items, err
	case len(o.contents) > 0:
		return r.single(t, f, o, depth)
	case f.required:
		r.note("it lacks the required field %s.%s", t.name, f.name)
	case f.showsDefault:
		return f.zero(), nil
	}
	return nil, nil
}

func (t *protoType) isMap() bool {
	key, hasKey := t.byNumber[1]
	_, hasValue := t.byNumber[2]
	return t.isMapEntry && hasKey && hasValue && len(t.fields) == 2 && !t.fields[key].repeated && t.fields[key].of == nil
}

func (r *protoRecord) entries(t *protoType, contents [][]byte, depth int) (any, error) {
	values := map[string]any{}
	for i := range contents {
		entry, err := r.read(t, contents[i:i+1], depth)
		if err != nil {
			return nil, err
		}
		value := entry.get(2)
		if f := &t.fields[t.byNumber[2]]; value == nil && f.kind == protoreflect.MessageKind {
			if value, _, err = r.message(f.of, nil, depth+1); err != nil {
				return nil, err
			}
		}
		values[fmt.Sprint(entry.get(1))] = value
	}
	o := make(object, 0, len(values))
	for _, key := range slices.Sorted(maps.Keys(values)) {
		o = append(o, member{key, values[key]})
	}
	return o, nil
}

func (r *protoRecord) single(t *protoType, f *protoField, o occurrences, depth int) (any, error) {
	content := o.contents[0]
	switch f.kind {
	case protoreflect.MessageKind:
		value, _, err := r.message(f.of, o.contents, depth)
		return value, err
	case protoreflect.StringKind:
		if !t.file.proto2 && !utf8.Valid(content) {
			r.note("the field %s.%s is not UTF-8", t.name, f.name)
		}
	case 0:
		if r.flaw == nil {
			r.flaw = schemaFault{fmt.Errorf("the registry has no reference to the file with %s", f.typeName)}
		}
		if n, size := protowire.ConsumeVarint(content); o.wire == protowire.VarintType && size > 0 { // an enum
			return int32(n), nil
		}
		return content, nil
	}
	return f.scalar(content), nil
}

// wire returns how one value of the field is written.
func (f *protoField) wire() protowire.Type {
	switch f.kind {
	case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind:
		return protowire.BytesType
	case protoreflect.FloatKind, protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind:
		return protowire.Fixed32Type
	case protoreflect.DoubleKind, protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind:
		return protowire.Fixed64Type
	}
	return protowire.VarintType
}

func (f *protoField) accepts(wire protowire.Type) bool {
	return f.kind == 0 || wire == f.wire() || f.repeated && wire == protowire.BytesType || f.kind == protoreflect.MessageKind && wire == protowire.StartGroupType
}

// zero returns the default of a field, or nil for a message.
func (f *protoField) zero() any {
	switch f.kind {
	case 0, protoreflect.MessageKind:
		return nil
	case protoreflect.EnumKind:
		return f.of.symbol(f.of.firstValue)
	}
	return f.scalar([]byte{})
}

func (t *protoType) symbol(number int32) any {
	if name, has := t.symbols[number]; has {
		return name
	}
	return number
}

// scalar returns the value of a field that is no message. An empty content is zero.
func (f *protoField) scalar(content []byte) any {
	var n uint64
	switch f.wire() {
	case protowire.VarintType:
		n, _ = protowire.ConsumeVarint(content)
	case protowire.Fixed32Type:
		short, _ := protowire.ConsumeFixed32(content)
		n = uint64(short)
	case protowire.Fixed64Type:
		n, _ = protowire.ConsumeFixed64(content)
	}
	switch f.kind {
	case protoreflect.BoolKind:
		return n != 0
	case protoreflect.EnumKind:
		return f.of.symbol(int32(n))
	case protoreflect.Int32Kind, protoreflect.Sfixed32Kind:
		return int32(n)
	case protoreflect.Sint32Kind:
		return int32(protowire.DecodeZigZag(n & math.MaxUint32))
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return uint32(n)
	case protoreflect.Int64Kind, protoreflect.Sfixed64Kind:
		return long(n)
	case protoreflect.Sint64Kind:
		return long(protowire.DecodeZigZag(n))
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return strconv.FormatUint(n, 10)
	case protoreflect.FloatKind:
		return math.Float32frombits(uint32(n))
	case protoreflect.DoubleKind:
		return math.Float64frombits(n)
	case protoreflect.StringKind:
		return string(content)
	}
	return content
}
