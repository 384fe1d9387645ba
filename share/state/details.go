package state

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// In Gracchus a batch can have one "detail" that Kafka's format lacks:
//
//   - An Available batch can have a due time, before which it is not delivered again.
//   - An Archiving batch, which waits for its dead letter, can have the cause why it was given up.

// detailsTag is the tagged field with the details of a list of batches. It is beside that list in records, requests and responses.
//
// Each batch with a detail adds two varints. The first says how many batches without a detail come directly before it.
// The second is the cause, or the difference between the due time and the previous due time. The batch's state tells which.
// For example, the due times [none, none, 1000, 1005] are stored as 2, 1000, 0, 5.
const detailsTag = 10_001

// maxDetailBytes is the most that a batch adds to the field.
const maxDetailBytes = 13

// details builds the field. data stays nil if no batch has a due time or a cause.
type details struct {
	data    []byte
	skipped uint64 // the number of batches without a detail since the last one with a detail
	dueMS   int64  // the previous due time
}

func (d *details) add(b Batch) {
	var value int64
	switch {
	case b.State == Available && b.DueMS != 0:
		value = b.DueMS - d.dueMS
		d.dueMS = b.DueMS
	case b.State == Archiving && b.Cause != UnknownCause:
		value = int64(b.Cause)
	default:
		d.skipped++
		return
	}
	d.data = binary.AppendUvarint(d.data, d.skipped)
	d.data = binary.AppendVarint(d.data, value)
	d.skipped = 0
}

// parseDetails sets the due times and causes of batches from the field. It reports whether the field is well-formed.
func parseDetails(field []byte, batches []Batch) bool {
	var dueMS int64
	for len(field) > 0 {
		skipped, n := binary.Uvarint(field)
		if n <= 0 || skipped >= uint64(len(batches)) {
			return false
		}
		value, m := binary.Varint(field[n:])
		if m <= 0 {
			return false
		}
		switch b := &batches[skipped]; {
		case b.State == Available:
			dueMS += value
			b.DueMS = dueMS
		case b.State == Archiving:
			b.Cause = Cause(value)
		}
		field = field[n+m:]
		batches = batches[skipped+1:]
	}
	return true
}

// setDetails adds the field to a partition of a request or a response.
func setDetails(tags *kmsg.Tags, batches []Batch) {
	var d details
	for _, b := range batches {
		d.add(b)
	}
	if d.data != nil {
		tags.Set(detailsTag, d.data)
	}
}

// readDetails is parseDetails for the tagged fields of a request or a response. A missing field means that there are no details.
func readDetails(tags *kmsg.Tags, batches []Batch) bool {
	field, _ := taggedField(tags, detailsTag)
	return parseDetails(field, batches)
}

// taggedField returns the value of the field with the tag wanted.
func taggedField(tags *kmsg.Tags, wanted uint32) (field []byte, found bool) {
	tags.Each(func(tag uint32, value []byte) {
		if tag == wanted {
			field = value
			found = true
		}
	})
	return field, found
}
