package search

import (
	"bytes"
	"encoding/json"
	"errors"

	"github.com/gracchus-mq/gracchus/admin/schemas"
)

// filter selects messages. A part that is nil selects all.
type filter struct {
	key    []byte
	text   []byte // that the value contains
	header []byte
	// undecoded is the first error of a key or a value that did not match as bytes, and has no JSON.
	undecoded error
}

func (q *Query) filter() *filter { return &filter{key: q.Key, text: q.Text, header: q.Header} }

func (f *filter) none() bool { return f.key == nil && f.text == nil && f.header == nil }

func (f *filter) matches(r *raw) bool {
	return (f.header == nil || f.hasHeader(r)) && (f.key == nil || f.hasKey(r)) && (f.text == nil || f.hasText(r))
}

func (f *filter) hasKey(r *raw) bool {
	if r.Key != nil && bytes.Equal(r.Key, f.key) {
		return true
	}
	decoded := f.json(r.decodedKey.decode(r.decoder, r.Key))
	if decoded == nil {
		return false
	}
	var text string // a string also matches without its quotes
	return bytes.Equal(decoded, f.key) || decoded[0] == '"' && json.Unmarshal(decoded, &text) == nil && text == string(f.key)
}

func (f *filter) hasText(r *raw) bool {
	return bytes.Contains(r.Value, f.text) || bytes.Contains(f.json(r.decodedValue.decode(r.decoder, r.Value)), f.text)
}

func (f *filter) json(d *schemas.Decoded) []byte {
	if d == nil {
		return nil
	}
	if d.JSON == nil && f.undecoded == nil && !errors.Is(d.Err, schemas.ErrNoRegistry) {
		f.undecoded = d.Err
	}
	return d.JSON
}

// hasHeader also takes "name=text", and "name: text" as the list shows it.
func (f *filter) hasHeader(r *raw) bool {
	for h := range r.Headers() {
		if bytes.Contains(h.Key, f.header) || bytes.Contains(h.Value, f.header) {
			return true
		}
		if rest, named := bytes.CutPrefix(f.header, h.Key); named && len(rest) > 0 && (rest[0] == '=' || rest[0] == ':') && bytes.Contains(h.Value, bytes.TrimPrefix(rest[1:], []byte(" "))) {
			return true
		}
	}
	return false
}
