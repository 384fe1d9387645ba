package schemas

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/avro"
)

type jsonObject = map[string]any

// newAvro parses a schema together with the schemas that it refers to.
func newAvro(s *sources) (codec, error) {
	w := avroRewriter{numbers: map[string]string{}, defined: map[string]jsonObject{}, types: []jsonObject{}}
	var mainType any
	for _, one := range s.texts { // the last one is the main schema
		var schema any
		d := json.NewDecoder(strings.NewReader(one.text))
		d.UseNumber() // a default may be too large for a float64
		err := d.Decode(&schema)
		if err != nil {
			return nil, fmt.Errorf("it is no JSON: %w", err)
		}
		mainType, err = w.rewrite(schema, "", 0)
		if err != nil {
			return nil, err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(w.numbers)) {
		if w.defined[name] == nil {
			return nil, fmt.Errorf("neither it nor its references define the type %q", strings.TrimPrefix(name, "."))
		}
	}
	return joinAvro(w.types, mainType)
}

// joinAvro lets the library parse the record Whole, which avroCodec describes.
func joinAvro(types []jsonObject, mainType any) (codec, error) {
	text, err := json.Marshal(jsonObject{
		"type": "record",
		"name": "Whole",
		"fields": []jsonObject{
			{"name": "types", "type": []any{"null", jsonObject{"type": "record", "name": "Types", "fields": types}}},
			{"name": "value", "type": mainType},
		},
	})
	if err != nil {
		return nil, err
	}
	c := &avroCodec{named: map[string]*avro.SchemaNode{}, fieldNames: map[string][]string{}}
	c.schema, err = avro.Parse(string(text),
		avro.WithLaxNames(nil), // registries accept names that Avro forbids
		avro.CustomType{AvroType: "record", Decode: c.showRecord},
		avro.CustomType{LogicalType: ownLogicalType, Decode: showLogical})
	if err != nil {
		return nil, err
	}
	whole := c.schema.Root()
	c.root = &whole.Fields[1].Type
	typesRecord := whole.Fields[0].Type.Branches[1]
	for _, definition := range typesRecord.Fields {
		c.named[definition.Name] = &definition.Type
		for _, field := range definition.Type.Fields {
			c.fieldNames[definition.Name] = append(c.fieldNames[definition.Name], field.Name)
		}
	}
	return c, nil
}

// avroRewriter reduces a schema to what is needed to read a record, because the library is stricter than registries are. It
// refuses invalid defaults, for example, and valid ones can double their size with each level of nesting.
//
// Each record, enum and fixed type moves to the list types. It is called T0, T1 and so on, so that no namespaces remain.
type avroRewriter struct {
	numbers map[string]string     // the new names, by the full names
	defined map[string]jsonObject // by the full names
	types   []jsonObject          // the fields of the record Types
}

// fullAvroName returns the full name of a type. The result always contains a dot, also for an empty namespace.
func fullAvroName(namespace, name string) string {
	if strings.Contains(name, ".") {
		return name
	}
	return namespace + "." + name
}

// rewrite returns the reduced form of a parsed schema. namespace is that of the enclosing record.
func (w *avroRewriter) rewrite(schema any, namespace string, depth int) (_ any, err error) {
	const levelsPerRecord = 3 // as in a field with a union that has an array of records
	if depth > levelsPerRecord*maxDepth {
		return nil, errDepth
	}
	switch s := schema.(type) {
	case string:
		switch s {
		case "null", "boolean", "int", "long", "float", "double", "bytes", "string":
			return s, nil
		}
		name := fullAvroName(namespace, s)
		if bare := fullAvroName("", s); w.numbers[name] == "" && w.numbers[bare] != "" { // the type has no namespace
			name = bare
		}
		return w.number(name)
	case []any: // a union
		for i := 0; i < len(s) && err == nil; i++ {
			s[i], err = w.rewrite(s[i], namespace, depth+1)
		}
		return s, err
	case jsonObject:
		kind, _ := s["type"].(string)
		slim := jsonObject{"type": kind}
		keepLogicalType(s, slim)
		switch kind {
		case "record", "error", "enum", "fixed":
			return w.define(s, slim, namespace, depth)
		case "array":
			slim["items"], err = w.rewrite(s["items"], namespace, depth+1)
		case "map":
			slim["values"], err = w.rewrite(s["values"], namespace, depth+1)
		case "int", "long", "bytes":
		default: // the object only wraps another type, as in {"type": "string"}
			return w.rewrite(s["type"], namespace, depth+1)
		}
		return slim, err
	}
	return nil, errors.New("a type is missing, or is no name, list or object")
}

// number returns the new name of a type, which may be defined later.
func (w *avroRewriter) number(fullName string) (string, error) {
	if len(fullName) > maxName {
		return "", errLongName
	}
	if w.numbers[fullName] == "" {
		w.numbers[fullName] = "T" + strconv.Itoa(len(w.numbers))
	}
	return w.numbers[fullName], nil
}

// define completes slim, the reduced form of the named type s, and returns its new name. Several schemas may define the same type.
func (w *avroRewriter) define(s, slim jsonObject, namespace string, depth int) (any, error) {
	if own, has := s["namespace"].(string); has {
		namespace = own
	}
	name, _ := s["name"].(string)
	name = fullAvroName(namespace, name)
	number, err := w.number(name)
	if err != nil {
		return nil, err
	}
	slim["name"] = number
	switch slim["type"] {
	case "enum":
		slim["symbols"] = s["symbols"]
	case "fixed":
		slim["size"] = s["size"]
	default: // a record, or an "error", which is encoded like one
		slim["type"] = "record"
		slim["fields"], err = w.rewriteFields(s["fields"], name[:strings.LastIndexByte(name, '.')], depth+1)
		if err != nil {
			return nil, err
		}
	}
	if earlier := w.defined[name]; earlier == nil {
		w.defined[name] = slim
		w.types = append(w.types, jsonObject{"name": number, "type": slim})
	} else if !reflect.DeepEqual(earlier, slim) {
		return nil, fmt.Errorf("it has two different types with the name %q", strings.TrimPrefix(name, "."))
	}
	return number, nil
}

func (w *avroRewriter) rewriteFields(list any, namespace string, depth int) ([]any, error) {
	fields, isList := list.([]any)
	if !isList {
		return nil, errors.New("a record has no list of fields")
	}
	for i := range fields {
		field, _ := fields[i].(jsonObject)
		if name, _ := field["name"].(string); len(name) > maxName {
			return nil, errLongName
		}
		rewritten, err := w.rewrite(field["type"], namespace, depth)
		if err != nil {
			return nil, err
		}
		fields[i] = jsonObject{"name": field["name"], "type": rewritten}
	}
	return fields, nil
}

// The reduced schema has one logical type of our own, and keeps the real one and its scale in two attributes. If the library saw
// them, it would refuse decimals that Java's Avro library reads, lose their scale, and refuse times outside of its range.
const (
	ownLogicalType   = "shown"
	logicalAttribute = "shownAs"
	scaleAttribute   = "shownScale"
)

// keepLogicalType copies a schema's logical type to the reduced schema, if it suits the underlying type. It also copies a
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
		to["logicalType"] = ownLogicalType
		to[logicalAttribute] = name
	}
}
