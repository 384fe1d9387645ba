package logdump

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/protocol/wire"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// indexCheck checks the entries of an index in order, and compares them with their segment.
type indexCheck struct {
	cursor cursor // finds the batch of each entry in the segment; without a readable segment, it finds none
	base   int64  // the segment's base offset; the offsets in .index and .timeindex are relative to it
	// These describe the entry that was checked last, and are −1 before the first. The value is the field that must increase from
	// entry to entry: the position in an .index, the timestamp in a .timeindex, and the marker's offset in a .txnindex.
	latestOffset, latestValue int64
}

// entryFormat describes the entries of one kind of index.
type entryFormat struct {
	kind      string // the type of the items that show them
	entrySize int64
	check     func(entry []byte) (fields []Field, complaint string) // returns what to show, and what is wrong or ""
}

// formatOf returns the format of the index with this suffix.
func (x *indexCheck) formatOf(suffix string) entryFormat {
	switch suffix {
	case ".index":
		return entryFormat{kind: "offset-entry", entrySize: 8, check: x.checkOffsetEntry}
	case ".timeindex":
		return entryFormat{kind: "time-entry", entrySize: 12, check: x.checkTimeEntry}
	case ".txnindex":
		return entryFormat{kind: "aborted", entrySize: abortedEntrySize, check: x.checkAbortedEntry}
	}
	return entryFormat{}
}

// advance reports whether an entry is in order after the previous one. It stores the entry for the next comparison.
func (x *indexCheck) advance(offset, value int64) (ordered bool) {
	ordered = offset >= max(x.latestOffset, x.base) && value > x.latestValue
	x.latestOffset = offset
	x.latestValue = value
	return ordered
}

const outOfOrder = "the entries of the index are out of order"

// checkOffsetEntry checks an entry of an .index. The offset may belong to a later batch than the one at the position, because
// Kafka's followers write one entry for several batches.
func (x *indexCheck) checkOffsetEntry(e []byte) (fields []Field, complaint string) {
	offset := x.base + int64(wire.Int32(e))
	position := int64(wire.Int32(e[4:]))
	fields = []Field{{"offset", offset}, {"position", position}}
	if !x.advance(offset, position) {
		return fields, outOfOrder
	}
	found := x.cursor.seekOffsetFrom(position, offset)
	if !found && x.cursor.hasSegment() {
		complaint = fmt.Sprintf("the index leads to position %d for offset %d, and the segment has no such batch there", position, offset)
	}
	return fields, complaint
}

// checkTimeEntry checks an entry of a .timeindex. Its timestamp must be the maximum timestamp of the batch at its offset.
func (x *indexCheck) checkTimeEntry(e []byte) (fields []Field, complaint string) {
	timestamp := wire.Int64(e)
	offset := x.base + int64(wire.Int32(e[8:]))
	fields = []Field{{"offset", offset}, {"timestamp", timeText(timestamp)}}
	if !x.advance(offset, timestamp) {
		return fields, outOfOrder
	}
	found := x.cursor.seek(func(h header) bool { return h.last >= offset })
	// Messages of format 0 store no timestamp, so there is nothing to compare. They can have entries nevertheless, because Kafka
	// indexed the timestamps that the producers sent.
	found = found && (x.cursor.batch.maxTimestamp == timestamp || x.cursor.batch.magic == 0)
	if !found && x.cursor.hasSegment() {
		complaint = fmt.Sprintf("the index has the timestamp %d for offset %d, and the segment has no such batch", timestamp, offset)
	}
	return fields, complaint
}

// checkAbortedEntry checks an entry of a .txnindex, which describes an aborted transaction. Its last offset is that of the marker.
func (x *indexCheck) checkAbortedEntry(e []byte) (fields []Field, complaint string) {
	entry := commitlog.ParseAbortedTxn(e)
	first := entry.FirstOffset
	last := entry.LastOffset
	fields = []Field{
		{"producerId", entry.ProducerID},
		{"firstOffset", first},
		{"lastOffset", last},
		{"lastStableOffset", entry.LastStableOffset},
	}
	ordered := x.advance(last, last) // these entries are ordered only by their last offsets
	switch {
	case wire.Int16(e) != 0:
		complaint = fmt.Sprintf("an entry has the unknown version %d", wire.Int16(e))
	case !ordered || first > last:
		complaint = outOfOrder
	default:
		found := x.cursor.seek(func(h header) bool { return h.last >= last })
		if !found && x.cursor.hasSegment() {
			complaint = fmt.Sprintf("the index has a marker at offset %d, after the end of the segment", last)
		}
	}
	return fields, complaint
}
