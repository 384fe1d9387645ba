package schemas

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

// wellKnown returns a message in its special form, or nil if it has none. A schema may define these types itself, so
// their fields can have any type.
func (r *protoRecord) wellKnown(m protoMessage, depth int) (any, error) {
	if m.of.name == "confluent.type.Decimal" {
		unscaled, isBytes := m.get(1).([]byte)
		if scale, isNumber := m.get(3).(int32); isBytes && isNumber {
			return decimal(unscaled, int(scale)), nil
		}
	}
	name, isGoogles := strings.CutPrefix(m.of.name, "google.protobuf.")
	if !isGoogles {
		return nil, nil
	}
	switch name {
	case "Any":
		return r.unpack(m, depth)
	case "Timestamp", "Duration":
		seconds, isLong := m.get(1).(long)
		nanos, isNumber := m.get(2).(int32)
		switch {
		case !isLong || !isNumber || nanos <= -1e9 || nanos >= 1e9:
		case name == "Timestamp":
			return protoTimestamp(int64(seconds), nanos), nil
		default:
			return protoDuration(int64(seconds), nanos), nil
		}
	case "FieldMask":
		return fieldMask(m.get(1)), nil
	case "Value":
		for i, value := range m.values {
			if value != nil && m.of.fields[i].name == "null_value" {
				return json.RawMessage("null"), nil
			} else if value != nil {
				return value, nil
			}
		}
	case "Empty":
		return object{}, nil
	case "Struct", "ListValue", "DoubleValue", "FloatValue", "Int64Value", "UInt64Value", "Int32Value", "UInt32Value", "BoolValue", "StringValue", "BytesValue":
		return m.get(1), nil
	}
	return nil, nil
}

// unpack returns the message in an Any, or nil if the schema lacks its type.
func (r *protoRecord) unpack(m protoMessage, depth int) (any, error) {
	address, _ := m.get(1).(string)
	content, isBytes := m.get(2).([]byte)
	inner := r.types[address[strings.LastIndexByte(address, '/')+1:]]
	if inner == nil || inner.isEnum || !isBytes {
		return nil, nil
	}
	value, special, err := r.message(inner, [][]byte{content}, depth+1)
	fields, _ := value.(object)
	if special {
		fields = object{{"value", value}}
	}
	return append(object{{"@type", address}}, fields...), err
}

// protoTimestamp returns nil outside of the years 1 to 9999.
func protoTimestamp(seconds int64, nanos int32) any {
	if seconds < -62135596800 || seconds > 253402300799 || nanos < 0 {
		return nil
	}
	return time.Unix(seconds, 0).UTC().Format("2006-01-02T15:04:05") + fraction(nanos) + "Z"
}

// protoDuration returns nil for more than 10,000 years, and for different signs.
func protoDuration(seconds int64, nanos int32) any {
	const most = 315576000000
	switch {
	case seconds < -most || seconds > most:
	case seconds >= 0 && nanos >= 0:
		return fmt.Sprintf("%d%ss", seconds, fraction(nanos))
	case seconds <= 0 && nanos <= 0:
		return fmt.Sprintf("-%d%ss", -seconds, fraction(-nanos))
	}
	return nil
}

// fraction has 0, 3, 6 or 9 digits.
func fraction(nanos int32) string {
	digits := fmt.Sprintf(".%09d", nanos)
	for range 3 {
		digits = strings.TrimSuffix(digits, "000")
	}
	return strings.TrimSuffix(digits, ".")
}

// fieldMask joins the paths in camel case. It returns nil if that would lose something of a path.
func fieldMask(paths any) any {
	list, isList := paths.([]any)
	if !isList {
		return nil
	}
	var joined []byte
	for n, one := range list {
		path, _ := one.(string)
		if path == "" {
			return nil
		}
		if n > 0 {
			joined = append(joined, ',')
		}
		for i := 0; i < len(path); i++ {
			switch c := path[i]; {
			case c == '_' && i+1 < len(path) && 'a' <= path[i+1] && path[i+1] <= 'z':
				i++
				joined = append(joined, path[i]-'a'+'A')
			case c == '_' || 'A' <= c && c <= 'Z' || !inProtoWord(c):
				return nil
			default:
				joined = append(joined, c)
			}
		}
	}
	return string(joined)
}
