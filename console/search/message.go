package search

import (
	"bytes"

	"github.com/gracchus-mq/gracchus/admin/records"
	"github.com/gracchus-mq/gracchus/admin/schemas"
)

// Message is the part of a record that the web console shows. Records can be large, so a message has only the bytes and the
// headers that a [Selection] selects.
type Message struct {
	records.Info
	Key     Content
	Value   Content
	Headers []Header
	// MoreHeaders is the number of headers that are not in Headers.
	MoreHeaders int
}

// Header is a header of a record.
type Header struct {
	Name  Content
	Value Content
}

// Content is a key or a value, or a part of it.
type Content struct {
	Bytes []byte
	Size  int // the size of the whole; negative if it is null
	// Decoded has the key or value as JSON, if it begins with a schema id in the format of Confluent's schema registry. Otherwise it
	// is nil. The end of the JSON may be cut off; DecodedSize is its full size.
	Decoded     *schemas.Decoded
	DecodedSize int
}

// Null reports whether there is no content, not even an empty one.
func (c Content) Null() bool { return c.Size < 0 }

// IsPartial reports whether Bytes has only a part of the key or value.
func (c Content) IsPartial() bool { return c.Size > len(c.Bytes) }

// Selection says which parts of a record a Message gets.
type Selection struct {
	Key, Value  Range
	FirstHeader int // number of headers to skip
	Headers     int // the most headers to copy
	HeaderBytes int // the most bytes of each header's name, and of its value
}

// Range selects the bytes to copy from a key or a value.
type Range struct {
	From, Length    int
	MaxDecodedBytes int // the most bytes of JSON for a content with a schema; with 0, the content is not decoded
}

// previewSelection is enough for a row in a list.
var previewSelection = Selection{
	Key:         Range{Length: 256, MaxDecodedBytes: 256},
	Value:       Range{Length: 1024, MaxDecodedBytes: 1024},
	Headers:     10,
	HeaderBytes: 200,
}

func (r Range) content(b []byte) Content {
	if b == nil {
		return Content{Size: -1}
	}
	from := min(max(r.From, 0), len(b))
	length := min(r.Length, len(b)-from)
	return Content{Bytes: bytes.Clone(b[from : from+length]), Size: len(b)}
}

// raw is a record before it is copied. It is valid only during the callback that has received the record.
type raw struct {
	*records.Record
	decoder                  Decoder // may be nil
	decodedKey, decodedValue part    // caches, because both the search's filter and the message may need the JSON
}

func newRaw(r *records.Record, decoder Decoder) *raw {
	return &raw{Record: r, decoder: decoder, decodedKey: part{isKey: true}}
}

// message copies the parts of the record that c selects.
func (r *raw) message(c *Selection) Message {
	m := Message{Info: r.Info}
	m.Key = c.Key.decodedContent(r.Key, &r.decodedKey, r.decoder)
	m.Value = c.Value.decodedContent(r.Value, &r.decodedValue, r.decoder)
	skip := c.FirstHeader
	for h := range r.Headers() {
		if skip > 0 {
			skip--
			continue
		}
		if len(m.Headers) == c.Headers {
			break
		}
		each := Range{Length: c.HeaderBytes}
		m.Headers = append(m.Headers, Header{each.content(h.Key), each.content(h.Value)})
	}
	m.MoreHeaders = int(r.HeaderCount) - len(m.Headers)
	return m
}

// Decoder returns a key or a value as JSON, or nil if it names no schema.
type Decoder func(content []byte, isKey bool) *schemas.Decoded

// part caches the decoded form of a key or a value.
type part struct {
	decoded *schemas.Decoded
	isKey   bool
	tried   bool // the decoder has run; decoded is still nil if there is no schema
}

func (p *part) decode(decoder Decoder, content []byte) *schemas.Decoded {
	if !p.tried && decoder != nil {
		p.decoded = decoder(content, p.isKey)
		p.tried = true
	}
	return p.decoded
}

// decodedContent copies a range of bytes, and the beginning of their JSON.
func (r Range) decodedContent(b []byte, p *part, decoder Decoder) Content {
	c := r.content(b)
	if r.MaxDecodedBytes == 0 {
		return c
	}
	decoded := p.decode(decoder, b)
	if decoded == nil {
		return c
	}
	d := *decoded // a copy, so that the cache keeps the whole JSON
	c.DecodedSize = len(d.JSON)
	if len(d.JSON) > r.MaxDecodedBytes {
		d.JSON = bytes.Clone(d.JSON[:r.MaxDecodedBytes])
	}
	c.Decoded = &d
	return c
}
