package schemas

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/avro"
)

// avroCodec decodes the payloads of one Avro schema to JSON. A payload is the encoded key or value of a Kafka record.
type avroCodec struct {
	// schema wraps the registry's schema and its references in one Avro record, because the library would resolve the references too
	// slowly. The field "types" exists only to define the named types, and its value is always null:
	//
	//	record Whole { union { null, ALL_NAMED_TYPES } types; TYPE_OF_THE_PAYLOAD value; }
	schema *avro.Schema
	root   *avro.SchemaNode            // the type of a payload
	named  map[string]*avro.SchemaNode // the definitions of the named types
}

// decode returns a payload as JSON. If bytes are left over, it returns both the JSON and an error.
func (c *avroCodec) decode(payload []byte) ([]byte, error) {
	if c.root.Type == "bytes" { // Confluent's serializers write a payload of this type as it is, without Avro's length
		return marshal(c.toOutput(payload, c.root))
	}
	// Count the values first, because the library reserves memory for as many items as an array claims, so a small payload could take
	// any amount of memory. The counter also finds the field in which a payload is malformed, and leaves the unread bytes in counter.rest.
	counter := avroCounter{named: c.named, rest: payload, left: maxValues}
	const depth = 0
	if err := counter.value(c.root, depth); err != nil {
		if counter.field != "" {
			return nil, fmt.Errorf("%w, in the field %s", err, strings.TrimSuffix(counter.field, "."))
		}
		return nil, err
	}
	// Turn the payload into a Whole: the leading zero selects null for the field "types".
	var whole map[string]any
	if _, err := c.schema.Decode(append([]byte{0}, payload...), &whole, avro.AliasInput(), avro.TaggedUnions()); err != nil {
		return nil, err
	}
	text, err := marshal(c.toOutput(whole["value"], c.root))
	if err == nil && len(counter.rest) > 0 { // Confluent's deserializer ignores extra bytes, but they are a sign of a wrong schema
		err = fmt.Errorf("its last field ends after %d of %d bytes", len(payload)-len(counter.rest), len(payload))
	}
	return text, err
}

// toOutput converts a value that the library has decoded into its form for the output. node is the value's type. toOutput puts
// fields in the order of the schema, drops the tags of unions, and shows logical types, such as dates, as text.
func (c *avroCodec) toOutput(value any, node *avro.SchemaNode) any {
	node = cmp.Or(c.named[node.Type], node) // replaces a reference to a named type by its definition
	// newAvro hides a logical type and a decimal's scale from the library. It stores both as strings in attributes of our own.
	logicalType, _ := node.Props[logicalAttribute].(string)
	switch v := value.(type) {
	case map[string]any:
		return c.membersToOutput(v, node)
	case []any:
		for i := range v {
			v[i] = c.toOutput(v[i], node.Items)
		}
	case int32:
		return avroTime(int64(v), logicalType)
	case int64:
		return avroTime(v, logicalType)
	case []byte:
		switch {
		case logicalType == "decimal":
			scale, _ := strconv.Atoi(node.Props[scaleAttribute].(string))
			return decimal(v, scale)
		case logicalType == "uuid" && len(v) == 16:
			return fmt.Sprintf("%x-%x-%x-%x-%x", v[:4], v[4:6], v[6:8], v[8:10], v[10:])
		case v == nil: // empty bytes must not become JSON's null
			return ""
		}
	}
	return value
}

// membersToOutput is toOutput for the three Avro types that the library decodes to a Go map: union, map and record.
func (c *avroCodec) membersToOutput(members map[string]any, node *avro.SchemaNode) any {
	if node.Type == "union" {
		for tag, inner := range members { // a union has one member, whose key (the tag) names the branch
			return c.toOutput(inner, c.branch(node, tag))
		}
	}
	o := make(orderedObject, 0, len(members))
	if node.Type == "map" {
		for _, key := range slices.Sorted(maps.Keys(members)) {
			o = append(o, member{key, c.toOutput(members[key], node.Values)})
		}
		return o
	}
	// The type is a record.
	for i := range node.Fields {
		f := &node.Fields[i]
		o = append(o, member{f.Name, c.toOutput(members[f.Name], &f.Type)})
	}
	return o
}

// branch returns the branch of a union that a tag selects. For a named type the library's tag is its name, and otherwise a kind
// such as "string".
func (c *avroCodec) branch(union *avro.SchemaNode, tag string) *avro.SchemaNode {
	if named := c.named[tag]; named != nil {
		return named
	}
	for i := range union.Branches {
		if union.Branches[i].Type == tag {
			return &union.Branches[i]
		}
	}
	return nil
}

// avroTime returns n as text if its logical type is a date or a time. It returns n unchanged for other types, or if n is out of range.
func avroTime(n int64, logicalType string) any {
	const secondsPerDay = 24 * 60 * 60
	var t time.Time
	layout := time.RFC3339Nano
	name, local := strings.CutPrefix(logicalType, "local-")
	switch name {
	case "date":
		t = time.Unix(int64(int32(n))*secondsPerDay, 0)
		layout = time.DateOnly
	case "timestamp-millis", "time-millis":
		t = time.UnixMilli(n)
	case "timestamp-micros", "time-micros":
		t = time.UnixMicro(n)
	case "timestamp-nanos":
		t = time.Unix(0, n)
	default:
		return n
	}
	t = t.UTC()
	ofDay := strings.HasPrefix(name, "time-")
	outsideDay := n < 0 || t.Unix() >= secondsPerDay
	switch {
	case t.Year() < 1, t.Year() > 9999, ofDay && outsideDay:
		return n
	case ofDay:
		layout = "15:04:05.999999"
	case local:
		layout = "2006-01-02T15:04:05.999999999"
	}
	return t.Format(layout)
}
