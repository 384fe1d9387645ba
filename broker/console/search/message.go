package search

import (
	"bytes"

	"github.com/gracchus-mq/gracchus/admin/schemas"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// Message is a record of a partition.
type Message struct {
	Partition int32
	Offset    int64
	Time      int64 // ms since 1970, negative if unknown
	TimeType  record.TimestampType
	Key       Content
	Value     Content
	Headers   []Header
	// MoreHeaders is the number of headers that are not in Headers.
	MoreHeaders int

	Codec       record.Codec // of the batch
	Transaction Transaction
	ProducerID  int64 // negative if there is none
	// Removed is the number of offsets before this one that compaction has removed.
	Removed int64
	// Unreadable says why a batch cannot be read. Then Offset is that of the batch, and most other
	// fields are not set.
	Unreadable error
}

// Header is a header of a record.
type Header struct {
	Name  Content
	Value Content
}

// Content is a key or a value, or a part of it.
type Content struct {
	Bytes []byte
	Size  int // of the whole; negative if it is null
	// Decoded is nil unless the whole is in Confluent's framing. Its JSON may be cut: DecodedSize is that of all of it.
	Decoded     *schemas.Decoded
	DecodedSize int
}

// Null reports whether there is no content, not even an empty one.
func (c Content) Null() bool { return c.Size < 0 }

// Cut reports whether a part is missing in Bytes.
func (c Content) Cut() bool { return c.Size > len(c.Bytes) }

// Transaction is the state of the transaction to which a record belongs.
type Transaction string

// The states of transactions.
const (
	NoTransaction Transaction = ""
	Committed     Transaction = "committed"
	Aborted       Transaction = "aborted"
	// Undecided means that consumers with isolation.level=read_committed do not get the record yet,
	// because its transaction, or an earlier one, is open.
	Undecided Transaction = "open"
)

// Cut says how much of long contents a Message gets.
type Cut struct {
	Key, Value  Range
	FirstHeader int // number of headers to skip
	Headers     int // number of headers
	HeaderBytes int // of the name and the value of each header
}

// Range is a range of bytes.
type Range struct {
	From, Length int
	Decoded      int // how much of its JSON a content with a schema gets; 0: it is not decoded
}

// preview is enough for a row in a list.
var preview = Cut{Key: Range{Length: 256, Decoded: 256}, Value: Range{Length: 1024, Decoded: 1024}, Headers: 10, HeaderBytes: 200}

// content copies a range of bytes.
func (r Range) content(b []byte) Content {
	if b == nil {
		return Content{Size: -1}
	}
	from := min(max(r.From, 0), len(b))
	return Content{Bytes: bytes.Clone(b[from : from+min(r.Length, len(b)-from)]), Size: len(b)}
}

// Decoder returns a key or a value as JSON, or nil if it names no schema.
type Decoder func(content []byte, isKey bool) *schemas.Decoded

// part is a key or a value that is decoded at most once.
type part struct {
	decoded      *schemas.Decoded
	isKey, tried bool
}

func (p *part) decode(decoder Decoder, content []byte) *schemas.Decoded {
	if !p.tried && decoder != nil {
		p.decoded, p.tried = decoder(content, p.isKey), true
	}
	return p.decoded
}

// decodedContent copies a range of bytes, and the beginning of their JSON.
func (r Range) decodedContent(b []byte, p *part, decoder Decoder) Content {
	c := r.content(b)
	if r.Decoded == 0 || p.decode(decoder, b) == nil {
		return c
	}
	d := *p.decoded
	if c.DecodedSize = len(d.JSON); len(d.JSON) > r.Decoded {
		d.JSON = bytes.Clone(d.JSON[:r.Decoded])
	}
	c.Decoded = &d
	return c
}
