package schemas

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/avro"
)

// avroCodec has a schema and its references as one record: first a null that defines the referred types, then the
// value. The library's own way for references takes quadratic time and memory.
type avroCodec struct {
	schema *avro.Schema
	root   *avro.SchemaNode // of the value
	names  avroNames
}

func newAvro(sources []source) (codec, error) {
	type m = map[string]any
	var fields []any
	var own any
	seen := map[string]bool{}
	for _, s := range sources {
		if depth, _ := measureJSON([]byte(s.text)); depth > 3*maxDepth { // a record takes three levels
			return nil, errDepth
		}
		var schema any
		if err := json.Unmarshal([]byte(s.text), &schema); err != nil {
			return nil, fmt.Errorf("it is no JSON: %w", err)
		}
		if err := slimAvro(schema); err != nil {
			return nil, err
		}
		if own = schema; s.name != "" && !seen[s.text] {
			fields = append(fields, m{"name": fmt.Sprint("r", len(fields)), "type": schema})
		}
		seen[s.text] = true
	}
	text, err := json.Marshal(m{"type": "record", "name": "_Record", "fields": []m{
		{"name": "references", "type": []any{"null", m{"type": "record", "name": "_References", "fields": append([]any{}, fields...)}}},
		{"name": "value", "type": own},
	}})
	if err != nil {
		return nil, err
	}
	// The library leaves these types as numbers and bytes. Its own conversions lose the scale of decimals, and refuse
	// values outside of their range.
	options := []avro.SchemaOpt{avro.WithLaxNames(nil)}
	for _, name := range strings.Fields(`decimal big-decimal uuid duration date time-millis time-micros timestamp-millis timestamp-micros timestamp-nanos
		local-timestamp-millis local-timestamp-micros local-timestamp-nanos`) {
		options = append(options, avro.CustomType{LogicalType: name})
	}
	c := &avroCodec{names: avroNames{defined: map[string]*avro.SchemaNode{}, meant: map[*avro.SchemaNode]*avro.SchemaNode{}}}
	if c.schema, err = avro.Parse(string(text), options...); err != nil {
		return nil, err
	}
	whole := c.schema.Root()
	c.names.add(whole, "")
	c.root = &whole.Fields[1].Type
	return c, nil
}

// slimAvro removes all that is not needed to read a record. The library would encode the defaults, which can double
// with each level, and would refuse wrong ones, which registries accept.
func slimAvro(schema any) error {
	switch s := schema.(type) {
	case string:
		if len(s) > maxName {
			return errLongName
		}
	case []any:
		for _, one := range s {
			if err := slimAvro(one); err != nil {
				return err
			}
		}
	case map[string]any:
		for key, value := range s {
			switch key {
			case "type", "name", "namespace", "fields", "items", "values", "logicalType":
				if err := slimAvro(value); err != nil {
					return err
				}
			case "symbols", "size", "precision", "scale":
			default:
				delete(s, key)
			}
		}
	}
	return nil
}

func (c *avroCodec) decode(payload []byte) ([]byte, error) {
	if c.root.Type == "bytes" && c.root.LogicalType == "" { // Confluent's serializers write them without a length
		return marshal(payload)
	}
	counter := avroCounter{names: &c.names, rest: payload, left: maxValues}
	switch err := counter.value(c.root, 0); {
	case err != nil && counter.field != "":
		return nil, fmt.Errorf("%w, in the field %s", err, strings.TrimSuffix(counter.field, "."))
	case err != nil:
		return nil, err
	case len(counter.rest) > 0:
		return nil, fmt.Errorf("its last field ends after %d of %d bytes", len(payload)-len(counter.rest), len(payload))
	}
	var whole map[string]any
	if _, err := c.schema.Decode(append([]byte{0}, payload...), &whole, avro.AliasInput(), avro.TaggedUnions()); err != nil {
		return nil, err
	}
	return marshal(c.readable(whole["value"], c.root))
}

// readable returns a value with its fields in the order of the schema, without the tags of unions, and with
// logical types as text.
func (c *avroCodec) readable(value any, node *avro.SchemaNode) any {
	node = cmp.Or(c.names.meant[node], node)
	switch v := value.(type) {
	case map[string]any:
		if node.Type == "union" {
			for tag, inner := range v { // there is one
				return c.readable(inner, c.branch(node, tag))
			}
		}
		o := make(object, 0, len(v))
		for i := range node.Fields {
			f := &node.Fields[i]
			o = append(o, member{f.Name, c.readable(v[f.Name], &f.Type)})
		}
		if node.Type == "map" {
			for _, key := range slices.Sorted(maps.Keys(v)) {
				o = append(o, member{key, c.readable(v[key], node.Values)})
			}
		}
		return o
	case []any:
		for i := range v {
			v[i] = c.readable(v[i], node.Items)
		}
	case int32:
		return avroTime(int64(v), node.LogicalType)
	case int64:
		return avroTime(v, node.LogicalType)
	case []byte:
		switch {
		case node.LogicalType == "decimal":
			return decimal(v, node.Scale)
		case node.LogicalType == "uuid" && len(v) == 16:
			return fmt.Sprintf("%x-%x-%x-%x-%x", v[:4], v[4:6], v[6:8], v[8:10], v[10:])
		case v == nil:
			return ""
		}
	}
	return value
}

// branch returns the type of a union that has a tag: its full name, or else its kind.
func (c *avroCodec) branch(union *avro.SchemaNode, tag string) *avro.SchemaNode {
	named := cmp.Or(c.names.defined[tag], c.names.defined["."+tag])
	for i := 0; named == nil && i < len(union.Branches); i++ {
		if union.Branches[i].Type == tag {
			return &union.Branches[i]
		}
	}
	return named
}

// avroTime returns a date or a time as text. Other numbers, and those outside of the calendar, stay numbers.
func avroTime(n int64, logicalType string) any {
	const secondsPerDay = 24 * 60 * 60
	var t time.Time
	layout := time.RFC3339Nano
	name, local := strings.CutPrefix(logicalType, "local-")
	switch name {
	case "date":
		t, layout = time.Unix(int64(int32(n))*secondsPerDay, 0), time.DateOnly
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
	switch ofDay := strings.HasPrefix(name, "time-"); {
	case t.Year() < 1 || t.Year() > 9999 || ofDay && (n < 0 || t.Unix() >= secondsPerDay):
		return n
	case ofDay:
		layout = "15:04:05.999999"
	case local:
		layout = "2006-01-02T15:04:05.999999999"
	}
	return t.Format(layout)
}
