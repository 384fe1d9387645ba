package relayconfig

import (
	"bytes"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// maxValueBytes is the size of the longest routing key or header value that patterns look into. A
// longer one matches only "#".
const maxValueBytes = 255

// Subject is the record that conditions are being tested on. It splits the routing key and the headers into words only once for
// all conditions. It keeps its buffers from record to record, and is not safe for concurrent use.
type Subject struct {
	names  map[string]*value // the headers that conditions name
	record record.Record
	// number counts the records. Each value in names stores the number of the record that it came from. If that is an earlier record,
	// the current record lacks the header. Thus the map need not be cleared for each record.
	number uint64
	read   bool // names has the headers of the current record
	key    value
}

// value is a routing key or the value of a header, split into words at its dots.
type value struct {
	words   [][]byte
	tooLong bool
	record  uint64 // the Subject.number of the record that the words are from
}

// NewSubject returns a Subject for the conditions of these routes.
func NewSubject(routes []Route) *Subject {
	s := &Subject{names: map[string]*value{}}
	for _, r := range routes {
		for _, terms := range r.Condition.alternatives {
			for _, t := range terms {
				if t.header != "" {
					s.names[t.header] = new(value)
				}
			}
		}
	}
	return s
}

// Set makes the subject stand for a record. It keeps references to the record's bytes.
func (s *Subject) Set(routingKey []byte, r record.Record) {
	s.record = r
	s.read = false
	s.number++
	s.key.set(routingKey)
}

// Clear drops all references to the bytes of records, so that they can be freed. Words of earlier records may lie beyond the
// length of a slice, so it clears each slice up to its capacity.
func (s *Subject) Clear() {
	s.record = record.Record{}
	clear(s.key.words[:cap(s.key.words)])
	for _, v := range s.names {
		clear(v.words[:cap(v.words)])
	}
}

// value returns the routing key for the name "", else a header. It returns nil for a missing header.
func (s *Subject) value(header string) *value {
	if header == "" {
		return &s.key
	}
	if !s.read { // at the first call for a record, read all the headers that conditions name
		s.read = true
		for h := range s.record.Headers() {
			if v := s.names[string(h.Key)]; v != nil {
				v.set(h.Value)
				v.record = s.number
			}
		}
	}
	if v := s.names[header]; v.record == s.number {
		return v
	}
	return nil
}

func (v *value) set(text []byte) {
	v.words = v.words[:0]
	v.tooLong = len(text) > maxValueBytes
	if len(text) == 0 || v.tooLong {
		return
	}
	for w := range bytes.SplitSeq(text, []byte{'.'}) {
		v.words = append(v.words, w)
	}
}
