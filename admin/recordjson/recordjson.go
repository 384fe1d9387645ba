// Package recordjson writes records as the JSON objects of "gracchus consume --format json" and of the console's
// export. "gracchus produce --format json" reads them.
package recordjson

import (
	"bufio"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/schemas"
)

// Record is a record with what is known about it.
type Record struct {
	*kgo.Record
	DecodedKey, DecodedValue *schemas.Decoded // nil if there is no schema
	Transaction              string           // "aborted" or "open"; "" if the record is committed or not transactional
}

// Writer writes JSON objects without line ends. Its methods return no error, because Out remembers its first write error.
type Writer struct {
	Out *bufio.Writer
	// Printable is optional. The characters for which it returns false are escaped, in addition to those that JSON requires.
	Printable func(rune) bool
}

// Write writes a record.
func (w Writer) Write(r Record) {
	w.Out.WriteString(`{"topic":`)
	w.String([]byte(r.Topic))
	fmt.Fprintf(w.Out, `,"partition":%d,"offset":%d`, r.Partition, r.Offset)
	if t := Timestamp(r.Record); t != "" {
		w.Out.WriteString(`,"timestamp":"` + t + `"`)
	}
	if r.Transaction != "" {
		w.Out.WriteString(`,"transaction":"` + r.Transaction + `"`)
	}
	w.Content("key", r.Key)
	w.schema("key", r.DecodedKey)
	w.Content("value", r.Value)
	w.schema("value", r.DecodedValue)
	w.headers(r.Headers)
	w.Out.WriteByte('}')
}

func (w Writer) headers(headers []kgo.RecordHeader) {
	if len(headers) == 0 {
		return
	}
	w.Out.WriteString(`,"headers":[`)
	for i, h := range headers {
		if i > 0 {
			w.Out.WriteByte(',')
		}
		w.Header(h.Key, h.Value)
	}
	w.Out.WriteByte(']')
}

// Header writes the object of a header.
func (w Writer) Header(name string, value []byte) {
	w.Out.WriteString(`{"name":`)
	w.String([]byte(LossyName(name)))
	if !utf8.ValidString(name) {
		w.base64("name", []byte(name))
	}
	w.Content("value", value)
	w.Out.WriteByte('}')
}

// Error writes an object that stands for missing records.
func (w Writer) Error(message string) {
	w.Out.WriteString(`{"error":`)
	w.String([]byte(message))
	w.Out.WriteByte('}')
}

// Timestamp returns the time of a record, or "" if it has none, as in the oldest message format.
func Timestamp(r *kgo.Record) string {
	if r.Timestamp.UnixMilli() < 0 {
		return ""
	}
	return r.Timestamp.UTC().Format(TimeLayout)
}

// TimeLayout is the form of a record's time.
const TimeLayout = "2006-01-02T15:04:05.000Z"

// LossyName returns a header's name as valid UTF-8, for the field "name". If that changes the name, the field "nameBase64" has
// the original.
func LossyName(name string) string { return strings.ToValidUTF8(name, "\uFFFD") }

// Content writes a comma and the field name, with content as a string. The field is null if content is nil or is not UTF-8. In the
// latter case a second field has the bytes in base64, as in "key":null,"keyBase64":"/w==".
func (w Writer) Content(name string, content []byte) {
	w.Out.WriteString(`,"` + name + `":`)
	if content != nil && utf8.Valid(content) {
		w.String(content)
		return
	}
	w.Out.WriteString("null")
	if content != nil {
		w.base64(name, content)
	}
}

func (w Writer) base64(name string, content []byte) {
	w.Out.WriteString(`,"` + name + `Base64":"`)
	encoder := base64.NewEncoder(base64.StdEncoding, w.Out)
	encoder.Write(content)
	encoder.Close()
	w.Out.WriteByte('"')
}

// schema writes the fields about the schema of a key or value: for the name "key", these are keySchema and keyDecoded. A
// missing schema registry is not reported, because it would be the same error for every record.
func (w Writer) schema(name string, d *schemas.Decoded) {
	if d == nil {
		return
	}
	fmt.Fprintf(w.Out, `,"%sSchema":{"id":%d`, name, d.ID)
	if d.Format != "" {
		w.Content("format", []byte(d.Format))
	}
	if d.Err != nil && !errors.Is(d.Err, schemas.ErrNoRegistry) {
		w.Content("error", []byte(d.Err.Error()))
	}
	w.Out.WriteByte('}')
	if d.JSON != nil {
		w.Out.WriteString(`,"` + name + `Decoded":`)
		w.Decoded(d.JSON)
	}
}
