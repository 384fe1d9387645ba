package schemas

import (
	"fmt"
	"strings"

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

	fieldNames map[string][]string // by the name of a record
}

// decode returns a payload as JSON. If bytes are left over, it returns both the JSON and an error.
func (c *avroCodec) decode(payload []byte) ([]byte, error) {
	if c.root.Type == "bytes" { // Confluent's serializers write a payload of this type as it is, without Avro's length
		value, err := showLogical(payload, c.root)
		if err != nil {
			return nil, err
		}
		return avroJSON(value)
	}
	counter := avroCounter{named: c.named, rest: payload, left: maxValues}
	const depth = 0
	if err := counter.value(c.root, depth); err != nil {
		if counter.field != "" {
			return nil, fmt.Errorf("%w, in the field %s", err, strings.TrimSuffix(counter.field, "."))
		}
		return nil, err
	}
	var whole any
	rest, err := c.schema.Decode(append([]byte{0}, payload...), &whole, avro.AliasInput()) // the zero selects null for "types"
	if err != nil {
		return nil, err
	}
	text, err := avroJSON(whole.(avroObject).values["value"])
	if err == nil && len(rest) > 0 { // Confluent's deserializer ignores extra bytes, but they are a sign of a wrong schema
		err = fmt.Errorf("its last field ends after %d of %d bytes", len(payload)-len(rest), len(payload))
	}
	return text, err
}
