package zkmeta

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/gracchus-mq/gracchus/internal/text"
)

// errNoData is returned for a znode that must contain a JSON object and has missing or
// empty data.
var errNoData = errors.New("no data")

// object is a JSON object with its values still encoded.
//
// It replaces decoding into structs, because encoding/json ignores the case of keys: "ISR"
// would overwrite "isr". All other readers of these nodes match keys exactly.
type object map[string]json.RawMessage

// decodeObject reads the JSON object at the start of data. It ignores what follows, as
// Kafka's JSON library, Jackson, does.
func decodeObject(data []byte) (object, error) {
	if len(data) == 0 {
		return nil, errNoData
	}
	var o object
	// Some editors write a byte order mark at the start. Jackson skips it, too.
	data = bytes.TrimPrefix(data, []byte("\ufeff"))
	if err := json.NewDecoder(bytes.NewReader(data)).Decode(&o); err != nil {
		return nil, err
	}
	if o == nil {
		return nil, errors.New("null instead of an object")
	}
	return o, nil
}

// has reports whether key is present and not null.
func (o object) has(key string) bool {
	raw, ok := o[key]
	return ok && !bytes.Equal(raw, []byte("null"))
}

// reader reads the members of an object. It keeps the first error, and its results are meaningless from then on. A decoder
// therefore checks for errors only once, at its end.
type reader struct {
	object
	err *error // shared with the readers of nested objects
}

// decode calls read with the JSON object in the data of a node. The error is a *MalformedError.
func decode[T any](path string, data []byte, read func(reader) T) (T, error) {
	v, err := readObject(data, read)
	if err != nil {
		return v, malformed(path, data, err)
	}
	return v, nil
}

// readObject is like decode, but does not wrap the error in a MalformedError.
func readObject[T any](data []byte, read func(reader) T) (zero T, err error) {
	o, err := decodeObject(data)
	if err != nil {
		return zero, err
	}
	v := read(reader{object: o, err: &err})
	if err != nil {
		return zero, err
	}
	return v, nil
}

func (r reader) nested(o object) reader { return reader{o, r.err} }

// fail keeps err if it is the first error. err may be nil.
func (r reader) fail(err error) {
	if *r.err == nil {
		*r.err = err
	}
}

func (r reader) failf(format string, args ...any) { r.fail(fmt.Errorf(format, args...)) }

func field[T any](r reader, key string) (v T) {
	if *r.err != nil {
		return v
	}
	if !r.has(key) {
		r.failf("%q is missing", key)
	} else if err := json.Unmarshal(r.object[key], &v); err != nil {
		r.failf("%q: %w", key, err)
	}
	return v
}

// fieldOr decodes key into T, or returns fallback if the key is missing or null.
func fieldOr[T any](r reader, key string, fallback T) T {
	if !r.has(key) {
		return fallback
	}
	return field[T](r, key)
}

func (r reader) version(lowest, highest int32) int32 {
	version := field[int32](r, "version")
	if version < lowest || version > highest {
		r.failf("unsupported version %d", version)
	}
	return version
}

// timestamp decodes the key "timestamp", a number in a string. It ignores errors, because nothing
// depends on the value.
func (r reader) timestamp() int64 {
	lenient := reader{object: r.object, err: new(error)} // its errors are dropped
	ms, _ := strconv.ParseInt(fieldOr(lenient, "timestamp", ""), 10, 64)
	return ms
}

// scalar returns the required key as text. Its value is a string, a number or a boolean.
func (r reader) scalar(key string) string {
	raw := r.object[key]
	if !r.has(key) {
		return field[string](r, key)
	}
	if raw[0] == '"' {
		return field[string](r, key)
	}
	if raw[0] == '{' || raw[0] == '[' {
		r.failf("%q is not a single value", key)
	}
	return string(raw)
}

// onlyKeys returns an error if there is a key that is not in allowed. Kafka decodes some
// nodes that strictly.
func (o object) onlyKeys(allowed ...string) error {
	for key := range o {
		if !slices.Contains(allowed, key) {
			return fmt.Errorf("unknown key %q", key)
		}
	}
	return nil
}

// encodeJSON writes v on one line and without HTML escapes. Kafka writes "<default>"
// without escapes, too.
func encodeJSON(v any) ([]byte, error) {
	var buf bytes.Buffer
	enc := json.NewEncoder(&buf)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		return nil, err
	}
	return bytes.TrimSuffix(buf.Bytes(), []byte("\n")), nil
}

// orEmpty turns a nil list into an empty one, which is encoded as [] and not as null.
func orEmpty[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

func malformed(path string, data []byte, err error) error {
	const shown = 256
	return &MalformedError{Path: path, Data: text.Truncate(string(data), shown), Err: err}
}

// MalformedError is returned by every decoder for a node whose content cannot be read.
// Other software may have written the node, so callers log the error and skip the node.
// They stop the broker only if it cannot work without that node.
type MalformedError struct {
	Path string
	Data string // the beginning of the data, for the log
	Err  error
}

func (e *MalformedError) Error() string {
	return fmt.Sprintf("znode %s cannot be read: %v (data %q)", e.Path, e.Err, e.Data)
}

func (e *MalformedError) Unwrap() error { return e.Err }
