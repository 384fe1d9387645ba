package schemas

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/twmb/avro"
)

// This file prepares Avro schemas from a schema registry for the library twmb/avro, which decodes the records. The library is
// stricter than registries are, so it gets a simplified schema, in three steps:
//
//  1. rewrite drops all that decoding does not need. It moves each named type (record, enum, fixed) to a list of definitions,
//     and leaves an avroUse in its place.
//  2. link numbers the definitions T0, T1 and so on, and points each avroUse to its definition.
//  3. joinAvro joins the definitions and the main type in one schema, and lets the library parse it.

// newAvro parses a schema together with the schemas that it refers to.
func newAvro(s *sources) (codec, error) {
	w := avroRewriter{firstIndex: map[string]int{}}
	var mainType any
	for _, one := range s.texts {
		const jsonLevelsPerRecord = 3 // the record, its list of fields, and a field
		if depth, _ := measureJSON([]byte(one.text)); depth > jsonLevelsPerRecord*maxDepth {
			return nil, errDepth
		}
		schema, err := parseJSON(one.text)
		if err != nil {
			return nil, fmt.Errorf("it is no JSON: %w", err)
		}
		mainType, err = w.rewrite(schema, "") // the last text is the main schema, so the last round sets the right mainType
		if err != nil {
			return nil, err
		}
	}
	typeDefinitions, err := w.link()
	if err != nil {
		return nil, err
	}
	return joinAvro(typeDefinitions, mainType)
}

// joinAvro lets the library parse all types as one schema, because its own support for references takes quadratic time and memory.
// That schema is a record with two fields:
//   - "types" only defines the named types. It is a union with null, and avroCodec.decode supplies the byte that selects null.
//   - "value" has the main type.
func joinAvro(typeDefinitions []jsonObject, mainType any) (codec, error) {
	text, err := json.Marshal(jsonObject{
		"type": "record",
		"name": "Whole",
		"fields": []jsonObject{
			{"name": "types", "type": []any{"null", jsonObject{"type": "record", "name": "Types", "fields": typeDefinitions}}},
			{"name": "value", "type": mainType},
		},
	})
	if err != nil {
		return nil, err
	}
	c := &avroCodec{named: map[string]*avro.SchemaNode{}}
	c.schema, err = avro.Parse(string(text), avro.WithLaxNames(nil)) // accepts names that Avro's own rules forbid
	if err != nil {
		return nil, err
	}
	whole := c.schema.Root()
	typesField, valueField := &whole.Fields[0], &whole.Fields[1]
	typesRecord := &typesField.Type.Branches[1] // the branch after "null"
	for i := range typesRecord.Fields {
		definition := &typesRecord.Fields[i]
		c.named[definition.Name] = &definition.Type
	}
	c.root = &valueField.Type
	return c, nil
}

// avroRewriter reduces a schema to what is needed to read a record.
//
// It drops default values, for two reasons. The library would encode them, which can double their size with each level of nesting.
// And it would refuse invalid defaults, which registries accept.
//
// It also gives each record, enum and fixed type a numbered name, so that the library's rules for names cannot refuse a schema.
type avroRewriter struct {
	definitions []avroDefinition
	firstIndex  map[string]int // by full name: the index of its first definition
	uses        []*avroUse
}

type avroDefinition struct {
	name   string
	schema jsonObject
}

// avroUse is a place that names a type, which may be defined later. link replaces the name by the number of the definition.
// In JSON, an avroUse is the numbered name, such as "T3".
type avroUse struct {
	namespace, name string
	number          int
}

func (u *avroUse) MarshalText() ([]byte, error) { return []byte(avroName(u.number)), nil }

func avroName(number int) string { return "T" + strconv.Itoa(number) }

// fullAvroName returns the full name of a type. The result always contains a dot, also for an empty namespace.
func fullAvroName(namespace, name string) string {
	if strings.Contains(name, ".") {
		return name
	}
	return namespace + "." + name
}

// rewrite returns the simplified form of a parsed schema. namespace is that of the enclosing record.
func (w *avroRewriter) rewrite(schema any, namespace string) (_ any, err error) {
	switch s := schema.(type) {
	case string:
		switch s {
		case "null", "boolean", "int", "long", "float", "double", "bytes", "string":
			return s, nil
		}
		return w.use(namespace, s)
	case []any: // a union
		for i := 0; i < len(s) && err == nil; i++ {
			s[i], err = w.rewrite(s[i], namespace)
		}
		return s, err
	case jsonObject:
		kind, _ := s["type"].(string)
		slim := jsonObject{"type": kind}
		switch kind {
		case "record", "error", "enum", "fixed":
			return w.define(s, kind, namespace)
		case "array":
			slim["items"], err = w.rewrite(s["items"], namespace)
		case "map":
			slim["values"], err = w.rewrite(s["values"], namespace)
		case "int", "long", "bytes":
			keepLogicalType(s, slim)
		default: // the object only wraps another type, as in {"type": "string"}
			return w.rewrite(s["type"], namespace)
		}
		return slim, err
	}
	return nil, errors.New("a type is missing, or is no name, list or object")
}

// use returns a placeholder for a named type, and remembers it for link.
func (w *avroRewriter) use(namespace, name string) (*avroUse, error) {
	if len(name) > maxName {
		return nil, errLongName
	}
	if len(w.uses) == maxValues {
		return nil, errors.New("it names types more than 100,000 times")
	}
	u := &avroUse{namespace: namespace, name: name}
	w.uses = append(w.uses, u)
	return u, nil
}

// define adds a named type to the definitions, and returns a placeholder for it.
func (w *avroRewriter) define(s jsonObject, kind, namespace string) (*avroUse, error) {
	if own, has := s["namespace"].(string); has {
		namespace = own
	}
	name, _ := s["name"].(string)
	name = fullAvroName(namespace, name)
	if len(name) > maxName {
		return nil, errLongName
	}
	slim := jsonObject{"type": kind}
	switch kind {
	case "enum":
		slim["symbols"] = s["symbols"]
	case "fixed":
		slim["size"] = s["size"]
		keepLogicalType(s, slim)
	default: // a record, or an "error", which is encoded like one
		fields, isList := s["fields"].([]any)
		if !isList {
			return nil, fmt.Errorf("the record %q has no list of fields", strings.TrimPrefix(name, "."))
		}
		recordNamespace := name[:strings.LastIndexByte(name, '.')]
		if err := w.rewriteFields(fields, recordNamespace); err != nil {
			return nil, err
		}
		slim["type"] = "record"
		slim["fields"] = fields
	}
	if _, has := w.firstIndex[name]; !has {
		w.firstIndex[name] = len(w.definitions)
	}
	w.definitions = append(w.definitions, avroDefinition{name, slim})
	return w.use("", name)
}

// rewriteFields simplifies the fields of a record in place.
func (w *avroRewriter) rewriteFields(fields []any, namespace string) error {
	for i := range fields {
		field, _ := fields[i].(jsonObject)
		if name, _ := field["name"].(string); len(name) > maxName {
			return errLongName
		}
		rewritten, err := w.rewrite(field["type"], namespace)
		if err != nil {
			return err
		}
		fields[i] = jsonObject{"name": field["name"], "type": rewritten}
	}
	return nil
}

// link resolves each use of a type to its definition, and returns one field for each defined type. Several schemas may define
// the same type, if their definitions are equal.
func (w *avroRewriter) link() ([]jsonObject, error) {
	for _, u := range w.uses {
		number, found := w.firstIndex[fullAvroName(u.namespace, u.name)]
		if !found { // the type may have no namespace
			number, found = w.firstIndex[fullAvroName("", u.name)]
		}
		if !found {
			return nil, fmt.Errorf("neither it nor its references define the type %q", u.name)
		}
		*u = avroUse{number: number} // without the name, so that DeepEqual below finds all uses of one type equal
	}
	fields := []jsonObject{}
	for i, d := range w.definitions {
		first := w.firstIndex[d.name]
		d.schema["name"] = avroName(first)
		if i == first {
			fields = append(fields, jsonObject{"name": avroName(i), "type": d.schema})
		} else if !reflect.DeepEqual(d.schema, w.definitions[first].schema) {
			return nil, fmt.Errorf("it has two different types with the name %q", strings.TrimPrefix(d.name, "."))
		}
	}
	return fields, nil
}

// These attributes replace "logicalType" and "scale" in the simplified schema. The library ignores them, so it returns
// plain numbers and bytes, which this package formats. If the library saw the logical types, it would refuse decimals that
// Java's Avro library reads, lose their scale, and refuse times outside of its range.
const (
	logicalAttribute = "shownAs"
	scaleAttribute   = "shownScale"
)

// keepLogicalType copies a schema's logical type to the simplified schema, if it suits the underlying type. It also copies a
// decimal's scale. Any 32-bit scale is accepted, because Kafka Connect writes scales that are negative or exceed the precision.
func keepLogicalType(from, to jsonObject) {
	name, _ := from["logicalType"].(string)
	suits := false
	kind := to["type"]
	switch name {
	case "date", "time-millis":
		suits = kind == "int"
	case "time-micros", "timestamp-millis", "timestamp-micros", "timestamp-nanos",
		"local-timestamp-millis", "local-timestamp-micros", "local-timestamp-nanos":
		suits = kind == "long"
	case "uuid":
		suits = kind == "fixed"
	case "decimal":
		scale := "0"
		if from["scale"] != nil {
			scale = fmt.Sprint(from["scale"])
		}
		if _, err := strconv.ParseInt(scale, 10, 32); err == nil && (kind == "bytes" || kind == "fixed") {
			suits = true
			to[scaleAttribute] = scale
		}
	}
	if suits {
		to[logicalAttribute] = name
	}
}
