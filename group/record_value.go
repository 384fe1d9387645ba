package group

import (
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// This file has the encoders and decoders that the records of consumer groups, share groups and
// streams groups have in common. Their values have version 0 and use the flexible encoding
// (KIP-482). The argument true in the calls of package wire selects that encoding. A malformed value makes the wire.Reader fail.

// newValue returns a buffer with the given capacity that begins with the version, 0.
func newValue(size int) []byte { return wire.AppendInt16(make([]byte, 0, size), 0) }

// endStruct ends a structure without tags.
func endStruct(b []byte) []byte { return wire.AppendNoTags(b, true) }

// appendTag ends a structure with one tagged field, which has tag 0. If field is nil, it ends the
// structure without tags.
func appendTag(b, field []byte) []byte {
	if field == nil {
		return endStruct(b)
	}
	b = append(b, 1) // the number of tagged fields
	return appendTagged(b, 0, field)
}

// appendTagged writes one tagged field. The caller must write the number of tagged fields first.
func appendTagged(b []byte, tag byte, field []byte) []byte {
	b = append(b, tag)
	b = wire.AppendUvarint(b, len(field))
	return append(b, field...)
}

// readTag reads the tagged fields of a structure. If tag 0 is among them, it calls read with a
// reader of that field.
func readTag(f *wire.Reader, read func(*wire.Reader)) {
	f.Tags(func(tag int, field []byte) bool {
		if tag != 0 {
			return true // skip the field; false would mean that it is malformed
		}
		r := wire.NewReader(field, true)
		read(&r)
		return !r.Failed()
	})
}

// encodeEpoch encodes an epoch, and a number in a tagged field. In the record of the group epoch, that number is the hash
// of the topics. In the record of the target assignment's epoch, it is the time of the assignment.
func encodeEpoch(epoch int32, tagged int64) []byte {
	var field []byte
	if tagged != 0 {
		field = wire.AppendInt64(nil, tagged)
	}
	const size = 17 // the version, the epoch, three bytes that introduce the tagged field, and the number
	b := wire.AppendInt32(newValue(size), epoch)
	return appendTag(b, field)
}

func readEpoch(f *wire.Reader) (epoch int32, tagged int64) {
	epoch = f.Int32()
	readTag(f, func(r *wire.Reader) { tagged = r.Int64() })
	return epoch, tagged
}

func appendNames(b []byte, names []string) []byte {
	b = wire.AppendArrayLen(b, len(names), true)
	for _, name := range names {
		b = wire.AppendString(b, name, true)
	}
	return b
}

// readList reads an array. minBytes is the smallest possible size of an element.
func readList[T any](f *wire.Reader, minBytes int, read func(*wire.Reader) T) (list []T) {
	for n := f.ArrayLen(minBytes); n > 0 && !f.Failed(); n-- {
		list = append(list, read(f))
	}
	return list
}

func readString(f *wire.Reader) string { return string(f.String()) }

// readNames returns the names sorted and without duplicates.
func readNames(f *wire.Reader) []string {
	names := readList(f, 1, readString)
	slices.Sort(names)
	return slices.Clone(slices.Compact(names)) // the clone drops the unused capacity
}

// appendChunk writes the numbers of the items that an assignment has in one topic or subtopology, and ends the structure. If
// withEpochs is true, a tagged field has a second array: for each item, the member epoch in which it was assigned.
func appendChunk[T assignable[T]](b []byte, chunk assignmentOf[T], withEpochs bool) []byte {
	b = wire.AppendArrayLen(b, len(chunk), true)
	for _, p := range chunk {
		b = wire.AppendInt32(b, p.id.number())
	}
	if !withEpochs {
		return endStruct(b)
	}
	var buf [64]byte
	epochs := wire.AppendArrayLen(buf[:0], len(chunk), true)
	for _, p := range chunk {
		epochs = wire.AppendInt32(epochs, p.epoch)
	}
	return appendTag(b, epochs)
}

// readChunk reads what appendChunk writes, and appends the items to list. The parameter model supplies their topic or subtopology.
// If the record has no epochs, all items get the given epoch.
func readChunk[T assignable[T]](f *wire.Reader, list []assignedItem[T], model T, epoch int32) []assignedItem[T] {
	const int32Bytes = 4
	first := len(list)
	for n := f.ArrayLen(int32Bytes); n > 0; n-- {
		list = append(list, assignedItem[T]{model.withNumber(f.Int32()), epoch})
	}
	readTag(f, func(r *wire.Reader) {
		chunk := list[first:]
		if r.NullableArrayLen(int32Bytes) == len(chunk) { // ignore the epochs unless there is one for each item
			for i := range chunk {
				chunk[i].epoch = r.Int32()
			}
		}
	})
	return list
}

// settleState corrects the state that was read from a record, so that it agrees with the member's
// items. The state is mustRevoke if the member still has to give up items, awaitsRelease if it waits for items of
// other members, and reconciled if it has all of its target.
func (p *memberProgress[T]) settleState() {
	switch {
	case len(p.revoking) > 0:
		p.state = mustRevoke
	case p.state != reconciled:
		// The member is not reconciled, but has nothing to revoke. This also covers an unknown state that a newer broker wrote.
		// The next heartbeat recomputes the state.
		p.state = awaitsRelease
	}
}

// openValue returns the version of a record's value, and a reader of its fields. Call checkValue after reading them.
func openValue(value []byte) (valueVersion int16, f wire.Reader) {
	const firstFlexibleVersion = 0
	return coordinator.ReadValue(value, firstFlexibleVersion)
}

// checkValue returns an error if f has failed to read the value, or if the value's version is not 0, the only known one.
// A tombstone (nil) is always valid; all fields that f has read from it are zero. keyVersion is only for the error's text.
func checkValue(keyVersion int16, value []byte, valueVersion int16, f *wire.Reader) error {
	if value == nil || (valueVersion == 0 && !f.Failed()) {
		return nil
	}
	return fmt.Errorf("value of key version %d, %d bytes: %w", keyVersion, len(value), errRecord)
}
