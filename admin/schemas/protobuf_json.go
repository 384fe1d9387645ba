package schemas

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// convertMessage converts m by Protobuf's mapping to JSON. hasOwnForm is true for a well-known type with a JSON form of its own,
// such as a Timestamp. The work is charged to the record's budget, r.valuesLeft. A problem that does not stop it goes to r.flaw.
//
// The package protojson is not used, because it has no limit for its output, drops unknown fields silently, and fails at an Any of
// an unknown type.
func (r *protoRecord) convertMessage(m protoreflect.Message, depth int) (value any, hasOwnForm bool, err error) {
	o, err := r.convertFields(m, depth)
	if err != nil {
		return nil, false, err
	}
	value, err = r.wellKnown(m, o, depth)
	if err != nil {
		return nil, false, err
	}
	if value == nil { // the message has no form of its own
		return o, false, nil
	}
	return value, true, nil
}

// convertFields converts the fields of a message to the members of a JSON object.
func (r *protoRecord) convertFields(m protoreflect.Message, depth int) (orderedObject, error) {
	d := m.Descriptor()
	t := r.traits(d)
	untyped := r.checkUndecodedFields(m, t) // the raw values of the fields with an unresolved type
	r.valuesLeft -= d.Fields().Len()        // charge absent fields too, because the JSON may show their defaults
	if r.valuesLeft < 0 {
		return nil, errValues
	}
	if t.fault != nil { // the schema's definition of this message is unusable
		return nil, t.fault
	}
	o := orderedObject{}
	for i := range d.Fields().Len() {
		f := d.Fields().Get(i)
		var value any
		var err error
		values := untyped[f.Number()]
		// Writers leave out some fields when they have their default value. The JSON shows that value.
		showsDefault := f.Message() == nil && (t.showsDefault[f.Number()] || t.isMapEntry)
		switch {
		case values != nil && f.IsList():
			value = values
		case values != nil:
			value = values[len(values)-1] // if a single field occurs several times, the last value counts
		case f.IsList():
			value, err = r.convertList(f, m.Get(f).List(), depth+1)
		case m.Has(f) || showsDefault:
			value, err = r.convertValue(f, m.Get(f), depth+1)
		case f.Cardinality() == protoreflect.Required:
			r.addFlaw("it lacks the required field %s.%s", d.FullName(), f.JSONName())
		}
		if err != nil {
			return nil, err
		}
		if value != nil {
			o = append(o, member{f.JSONName(), value})
		}
	}
	return o, nil
}

// checkUndecodedFields records a flaw for each field that the library has not decoded, except for proto2's extensions. It returns
// the raw values of those fields whose type is missing from the schema.
func (r *protoRecord) checkUndecodedFields(m protoreflect.Message, t *traits) map[protowire.Number][]any {
	d := m.Descriptor()
	untyped := map[protowire.Number][]any{}
	b := m.GetUnknown()
	for len(b) > 0 && r.valuesLeft >= 0 {
		const rangesPerValue = 64 // isExtension searches all extension ranges, so charge that work too
		r.valuesLeft -= 1 + len(t.extensions)/rangesPerValue
		field, _ := nextField(b) // the library has parsed these bytes already
		b = b[len(field.encoded):]
		number := field.number
		switch f := d.Fields().ByNumber(number); {
		case f == nil:
			if !t.isExtension(number) {
				r.addFlaw("%s has no field %d", d.FullName(), number)
			}
		case f.Kind() != unresolvedKind: // the schema has the field, but the record encodes it as another type
			r.addFlaw("the field %s.%s is no %s", d.FullName(), f.JSONName(), f.Kind())
		default:
			// The field's type is unresolved. f.Message() is then a placeholder, whose name has "*." before the name of the type.
			if r.flaw == nil {
				r.flaw = schemaFault{fmt.Errorf("the registry has no reference to the file with %s",
					strings.TrimPrefix(string(f.Message().FullName()), "*."))}
			}
			untyped[number] = append(untyped[number], untypedValue(field))
		}
	}
	return untyped
}

// untypedValue returns the value of a field whose type is missing from the schema: the number of an enum, or else the raw bytes.
func untypedValue(field wireField) any {
	if field.wireType == protowire.VarintType { // a message is no varint
		n, _ := protowire.ConsumeVarint(field.content)
		return int32(n)
	}
	return field.content
}

// convertList converts a repeated field to a JSON array, or a map to a JSON object. A map is a list of entries whose field 1 is
// the key, and whose field 2 is the value. If the schema defines the entries in another way, they stay an array.
func (r *protoRecord) convertList(f protoreflect.FieldDescriptor, list protoreflect.List, depth int) (_ any, err error) {
	if f.Kind() == protoreflect.MessageKind && r.traits(f.Message()).isMapEntry {
		fields := f.Message().Fields()
		key := fields.ByNumber(1)
		value := fields.ByNumber(2)
		isPair := fields.Len() == 2 && key != nil && value != nil
		if isPair && !key.IsList() && key.Message() == nil {
			return r.convertMap(list, key, value, depth)
		}
	}
	items := make([]any, list.Len())
	for i := 0; i < len(items) && err == nil; i++ {
		items[i], err = r.convertValue(f, list.Get(i), depth)
	}
	return items, err
}

// convertMap converts the entries of a map to a JSON object, sorted by key.
func (r *protoRecord) convertMap(list protoreflect.List, key, value protoreflect.FieldDescriptor, depth int) (any, error) {
	values := map[string]any{}
	for i := range list.Len() {
		m := list.Get(i).Message()
		if value.Kind() == protoreflect.MessageKind {
			m.Mutable(value) // creates an empty message if the entry has no value
		}
		entry, err := r.convertFields(m, depth)
		if err != nil {
			return nil, err
		}
		values[fmt.Sprint(entry.get(key.JSONName()))] = entry.get(value.JSONName())
	}
	o := make(orderedObject, 0, len(values))
	for _, key := range slices.Sorted(maps.Keys(values)) {
		o = append(o, member{key, values[key]})
	}
	return o, nil
}

// convertValue converts one value. As Protobuf's mapping to JSON demands, 64-bit integers become strings.
func (r *protoRecord) convertValue(f protoreflect.FieldDescriptor, v protoreflect.Value, depth int) (any, error) {
	switch value := v.Interface().(type) {
	case protoreflect.Message:
		shown, _, err := r.convertMessage(value, depth)
		return shown, err
	case protoreflect.EnumNumber:
		if name := symbol(f.Enum(), value); name != "" {
			return name, nil
		}
	case int64:
		return strconv.FormatInt(value, 10), nil
	case uint64:
		return strconv.FormatUint(value, 10), nil
	case string:
		if !utf8.ValidString(value) && !r.files[f.ParentFile().Path()].proto2 { // proto2 allows any bytes in a string
			r.addFlaw("the field %s.%s is not UTF-8", f.Parent().FullName(), f.JSONName())
		}
	case []byte:
		if value == nil {
			return []byte{}, nil // "" in JSON, and not null
		}
	}
	return v.Interface(), nil
}
