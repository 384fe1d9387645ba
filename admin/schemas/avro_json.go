package schemas

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/avro"
)

// The library prints only Avro's own JSON, in which a time is a number, and a decimal is a string of raw bytes. So it calls
// showRecord and showLogical while it decodes, and avroJSON prints the result.

// avroObject is a record or a map, with the order of its names.
type avroObject struct {
	names  []string
	values map[string]any
}

func (c *avroCodec) showRecord(value any, node *avro.SchemaNode) (any, error) {
	return avroObject{names: c.fieldNames[node.Name], values: value.(map[string]any)}, nil
}

// showLogical returns a value as text if keepLogicalType has given it a logical type.
func showLogical(value any, node *avro.SchemaNode) (any, error) {
	logicalType, _ := node.Props[logicalAttribute].(string)
	switch v := value.(type) {
	case int32:
		return avroTime(int64(v), logicalType), nil
	case int64:
		return avroTime(v, logicalType), nil
	case []byte:
		if logicalType == "decimal" {
			scale, err := strconv.Atoi(node.Props[scaleAttribute].(string))
			return decimal(v, scale), err
		}
		if logicalType == "uuid" && len(v) == 16 {
			return fmt.Sprintf("%x-%x-%x-%x-%x", v[:4], v[4:6], v[6:8], v[8:10], v[10:]), nil
		}
	}
	return value, nil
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

// avroJSON prints a shown value. It stops at maxJSONBytes, because the JSON repeats a name of the schema for each value.
func avroJSON(value any) ([]byte, error) {
	var p avroPrinter
	p.leaves = json.NewEncoder(&p.out)
	p.leaves.SetEscapeHTML(false)
	p.print(value)
	if p.out.Len() > maxJSONBytes {
		return nil, errJSONTooLarge
	}
	return p.out.Bytes(), nil
}

type avroPrinter struct {
	out    bytes.Buffer
	leaves *json.Encoder // writes to out
}

func (p *avroPrinter) print(value any) {
	if p.out.Len() > maxJSONBytes {
		return
	}
	switch v := value.(type) {
	case avroObject:
		p.out.WriteByte('{')
		for i, name := range v.names {
			if i > 0 {
				p.out.WriteByte(',')
			}
			p.print(name)
			p.out.WriteByte(':')
			p.print(v.values[name])
		}
		p.out.WriteByte('}')
	case map[string]any:
		p.print(avroObject{names: slices.Sorted(maps.Keys(v)), values: v})
	case []any:
		p.out.WriteByte('[')
		for i, item := range v {
			if i > 0 {
				p.out.WriteByte(',')
			}
			p.print(item)
		}
		p.out.WriteByte(']')
	case []byte: // encoding/json would print nil as null
		p.print(base64.StdEncoding.EncodeToString(v))
	default:
		if err := p.leaves.Encode(v); err != nil { // JSON lacks only these numbers, and Protobuf's JSON has strings for them
			p.print(map[string]string{"NaN": "NaN", "+Inf": "Infinity", "-Inf": "-Infinity"}[fmt.Sprint(v)])
			return
		}
		p.out.Truncate(p.out.Len() - 1) // remove the newline that Encode adds
	}
}
