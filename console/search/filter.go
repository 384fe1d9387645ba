package search

import (
	"bytes"
	"encoding/json"
	"errors"

	"github.com/gracchus-mq/gracchus/admin/schemas"
)

// filter selects messages. A criterion that is nil selects all. Keys and values are first compared as bytes. If they do not match,
// they are decoded to JSON with their schema, for example from Avro, and compared again.
type filter struct {
	key    []byte // the key must equal it
	text   []byte // the value must contain it
	header []byte // see hasHeader
	// undecoded is the first error of such a decoding. The caller reports it, because the message might have matched.
	undecoded error
}

func (q *Query) filter() *filter { return &filter{key: q.Key, text: q.Text, header: q.Header} }

func (f *filter) none() bool { return f.key == nil && f.text == nil && f.header == nil }

func (f *filter) matches(r *raw) bool {
	if f.header != nil && !f.hasHeader(r) {
		return false
	}
	if f.key != nil && !f.hasKey(r) {
		return false
	}
	return f.text == nil || f.hasText(r)
}

func (f *filter) hasKey(r *raw) bool {
	if r.Key != nil && bytes.Equal(r.Key, f.key) {
		return true
	}
	decoded := f.json(r.decodedKey.decode(r.decoder, r.Key))
	if decoded == nil {
		return false
	}
	if bytes.Equal(decoded, f.key) {
		return true
	}
	// A JSON string also matches without its quotes.
	if decoded[0] != '"' {
		return false
	}
	var text string
	err := json.Unmarshal(decoded, &text)
	return err == nil && text == string(f.key)
}

func (f *filter) hasText(r *raw) bool {
	if bytes.Contains(r.Value, f.text) {
		return true
	}
	decoded := f.json(r.decodedValue.decode(r.decoder, r.Value))
	return bytes.Contains(decoded, f.text)
}

// json returns the JSON of a decoded key or value, or nil. d is nil if there was nothing to decode. If the decoding has failed,
// json records that in f.undecoded. The lack of a schema registry does not count as a failure.
func (f *filter) json(d *schemas.Decoded) []byte {
	if d == nil {
		return nil
	}
	failed := d.JSON == nil && !errors.Is(d.Err, schemas.ErrNoRegistry)
	if failed && f.undecoded == nil {
		f.undecoded = d.Err
	}
	return d.JSON
}

// hasHeader reports whether the name or the value of a header contains f.header. The filter may also have the form "name=text",
// or "name: text" as the console shows a header. Then the value of the header with that name must contain the text.
func (f *filter) hasHeader(r *raw) bool {
	for h := range r.Headers() {
		if bytes.Contains(h.Key, f.header) || bytes.Contains(h.Value, f.header) {
			return true
		}
		rest, hasName := bytes.CutPrefix(f.header, h.Key)
		hasSeparator := bytes.HasPrefix(rest, []byte("=")) || bytes.HasPrefix(rest, []byte(":"))
		if !hasName || !hasSeparator {
			continue
		}
		text := bytes.TrimPrefix(rest[1:], []byte(" "))
		if bytes.Contains(h.Value, text) {
			return true
		}
	}
	return false
}
