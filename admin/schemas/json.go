package schemas

import (
	"bytes"
	"encoding/json"
	"errors"
	"math"
	"math/big"
	"strconv"
	"strings"
)

// This file has helpers to read and write JSON. Schemas are parsed into the type jsonObject. A record that was decoded with its
// schema is a tree of the type orderedObject, which the function marshal writes as JSON.

type jsonObject = map[string]any

// parseJSON keeps the numbers as text, so that none is rounded or too large.
func parseJSON(text string) (value any, err error) {
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	err = d.Decode(&value)
	if err == nil && strings.TrimSpace(text[d.InputOffset():]) != "" {
		err = errors.New("text follows the value")
	}
	return value, err
}

// orderedObject is a JSON object of a decoded record. Unlike a map, it keeps the fields in the order of the schema.
type orderedObject []member

type member struct {
	name  string
	value any
}

// get returns nil if there is no such member.
func (o orderedObject) get(name string) any {
	for _, m := range o {
		if m.name == name {
			return m.value
		}
	}
	return nil
}

// marshal writes an orderedObject, a []any, or any value that package json can write. It fails beyond maxDepth levels or
// maxJSONBytes. A small record can become very large, because the JSON repeats the name of a field for each of its values.
func marshal(value any) ([]byte, error) {
	var w jsonWriter
	w.leaves = json.NewEncoder(&w.out)
	w.leaves.SetEscapeHTML(false)
	if err := w.write(value, 0); err != nil {
		return nil, err
	}
	return w.out.Bytes(), nil
}

type jsonWriter struct {
	out    bytes.Buffer
	leaves *json.Encoder // writes to out the values that are neither an orderedObject nor a []any
}

func (w *jsonWriter) write(value any, depth int) error {
	if depth > maxDepth {
		return errDepth
	}
	switch v := value.(type) {
	case orderedObject:
		w.out.WriteByte('{')
		for i, m := range v {
			if i > 0 {
				w.out.WriteByte(',')
			}
			if err := w.write(m.name, depth); err != nil {
				return err
			}
			w.out.WriteByte(':')
			if err := w.write(m.value, depth+1); err != nil {
				return err
			}
		}
		w.out.WriteByte('}')
	case []any:
		w.out.WriteByte('[')
		for i, item := range v {
			if i > 0 {
				w.out.WriteByte(',')
			}
			if err := w.write(item, depth+1); err != nil {
				return err
			}
		}
		w.out.WriteByte(']')
	default:
		if err := w.leaves.Encode(finite(v)); err != nil {
			return err
		}
		w.out.Truncate(w.out.Len() - 1) // remove the newline that Encode adds
	}
	if w.out.Len() > maxJSONBytes {
		return errJSONTooLarge
	}
	return nil
}

// finite replaces NaN and the infinities, which JSON cannot express, by the strings that Protobuf's JSON uses for them.
// It returns any other value unchanged.
func finite(value any) any {
	f, _ := value.(float64)
	if short, ok := value.(float32); ok {
		f = float64(short)
	}
	switch {
	case math.IsNaN(f):
		return "NaN"
	case math.IsInf(f, 1):
		return "Infinity"
	case math.IsInf(f, -1):
		return "-Infinity"
	}
	return value
}

// decimal formats the number unscaled × 10^−scale as text, so that readers of JSON do not round it. unscaled is a big-endian
// integer in two's complement. For example, 1234 with scale 2 gives "12.34".
func decimal(unscaled []byte, scale int) any {
	const (
		maxBytes = 256 // a longer number is returned as bytes, because converting it to digits would be slow
		maxScale = 100 // a larger scale is written as an exponent, and not with that many zeros
	)
	if len(unscaled) > maxBytes {
		return unscaled
	}
	n := new(big.Int).SetBytes(unscaled)
	sign := ""
	if len(unscaled) > 0 && unscaled[0] >= 0x80 {
		// The top bit is set, so the number is negative. Its magnitude is 2^bits − n: for the byte 0xff, 256 − 255 = 1.
		sign = "-"
		n.Sub(new(big.Int).Lsh(big.NewInt(1), uint(8*len(unscaled))), n)
	}
	digits := n.String()
	switch {
	case scale == 0:
		return sign + digits
	case scale < 0 || scale > maxScale:
		return sign + digits + "e" + strconv.Itoa(-scale)
	}
	// Pad with zeros until one digit is before the point: 5 with scale 2 becomes 005, and then 0.05.
	digits = strings.Repeat("0", max(scale+1-len(digits), 0)) + digits
	return sign + digits[:len(digits)-scale] + "." + digits[len(digits)-scale:]
}

// measureJSON returns how deep valid JSON is nested, and about how many values it has. It does not parse the text, so
// callers can refuse JSON that would be too costly to parse.
func measureJSON(text []byte) (depth, values int) {
	level, quoted := 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted: // brackets and commas in a string do not count
		case c == '{' || c == '[':
			level++
			values++
			depth = max(depth, level)
		case c == '}' || c == ']':
			level--
		case c == ',':
			values++
		}
	}
	return depth, values
}
