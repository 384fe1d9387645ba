package state

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// This file encodes and parses the records of __share_group_state, in Kafka's format.
//
// Gracchus adds two tagged fields:
//
//   - The "details" are the fields of batches that Kafka's format lacks: DueMS and Cause (details.go).
//   - The "part" marks the records of a snapshot that is too large for one record: first, middle or last (parts.go).
//     All other records have noPart.

// errRecord says that a record of __share_group_state cannot be read.
var errRecord = errors.New("record of __share_group_state is malformed")

// The types of records. A key begins with its type.
const (
	snapshotRecord int16 = 0 // Kafka's ShareSnapshot; without a value it deletes the state
	updateRecord   int16 = 1 // Kafka's ShareUpdate
)

// The encodings for package wire. Values use Kafka's flexible encoding (KIP-482), and keys do not.
const (
	flexibleKeys   = false
	flexibleValues = true
)

// batchRecordBytes is the size of a batch in a value.
const batchRecordBytes = 20

// noCompleteCount is the default of DeliveryCompleteCount. It means that the count is unknown.
const noCompleteCount = -1

// valid reports whether a batch is a range of offsets.
func (b Batch) valid() bool { return 0 <= b.First && b.First <= b.Last && b.Last < math.MaxInt64 }

func appendKey(dst []byte, recordType int16, k Key) []byte {
	dst = wire.AppendInt16(dst, recordType)
	dst = wire.AppendString(dst, k.Group, flexibleKeys)
	dst = append(dst, k.TopicID[:]...)
	return wire.AppendInt32(dst, k.Partition)
}

// parseKey reads a key. The error wraps errRecord.
func parseKey(b []byte) (recordType int16, k Key, err error) {
	r := wire.NewReader(b, flexibleKeys)
	recordType = r.Int16()
	k = Key{Group: string(r.String()), TopicID: r.UUID(), Partition: r.Int32()}
	isKnownType := recordType == snapshotRecord || recordType == updateRecord
	if r.Failed() || !isKnownType {
		return 0, Key{}, fmt.Errorf("key %x: %w", b[:min(len(b), 64)], errRecord)
	}
	return recordType, k, nil
}

func appendSnapshot(dst []byte, h header, batches *batchList, complete int32) []byte {
	const roomForHeader = 64
	dst = slices.Grow(dst, roomForHeader+batches.count*batchRecordBytes)
	dst = wire.AppendInt16(dst, 0) // the version
	dst = wire.AppendInt32(dst, h.snapshotEpoch)
	dst = wire.AppendInt32(dst, h.stateEpoch)
	dst = wire.AppendInt32(dst, h.leaderEpoch)
	dst = wire.AppendInt64(dst, h.startOffset)
	dst = wire.AppendInt64(dst, h.createdMS)
	dst = wire.AppendInt64(dst, h.writtenMS)
	dst = wire.AppendArrayLen(dst, batches.count, flexibleValues)
	var d details
	for b := range batches.all() {
		dst = appendBatch(dst, b)
		d.add(b)
	}
	return appendTags(dst, complete, d.data, h.part)
}

// appendUpdate appends the value of an update record. It leaves out DeliveryCompleteCount, because that follows from
// the batches.
func appendUpdate(dst []byte, snapshotEpoch int32, u Update, p part) []byte {
	dst = wire.AppendInt16(dst, 0) // the version
	dst = wire.AppendInt32(dst, snapshotEpoch)
	dst = wire.AppendInt32(dst, u.LeaderEpoch)
	dst = wire.AppendInt64(dst, u.StartOffset)
	dst = wire.AppendArrayLen(dst, len(u.Batches), flexibleValues)
	var d details
	for _, b := range u.Batches {
		dst = appendBatch(dst, b)
		d.add(b)
	}
	return appendTags(dst, noCompleteCount, d.data, p)
}

func appendBatch(dst []byte, b Batch) []byte {
	dst = wire.AppendInt64(dst, b.First)
	dst = wire.AppendInt64(dst, b.Last)
	dst = append(dst, byte(b.State))
	dst = wire.AppendInt16(dst, b.Count) // the delivery count
	return wire.AppendNoTags(dst, flexibleValues)
}

// appendTags appends the tagged fields of a value. It leaves out the fields that have their default values.
func appendTags(dst []byte, complete int32, details []byte, p part) []byte {
	countAt := len(dst) // the number of fields is one byte here; each field below increments it
	dst = append(dst, 0)
	if complete != noCompleteCount {
		dst[countAt]++
		dst = append(dst, 0, 4) // tag 0, with 4 bytes
		dst = wire.AppendInt32(dst, complete)
	}
	if details != nil {
		dst[countAt]++
		dst = wire.AppendUvarint(dst, detailsTag)
		dst = wire.AppendUvarint(dst, len(details))
		dst = append(dst, details...)
	}
	if p != noPart {
		dst[countAt]++
		dst = wire.AppendUvarint(dst, partTag)
		dst = append(dst, 1, byte(p)) // the size, and the value
	}
	return dst
}

// parseValue reads a snapshot or an update. The error wraps errRecord.
func parseValue(recordType int16, value []byte) (h header, batches []Batch, err error) {
	const firstFlexibleVersion = 0
	version, r := coordinator.ReadValue(value, firstFlexibleVersion)
	if version != 0 {
		return header{}, nil, fmt.Errorf("value of version %d: %w", version, errRecord)
	}
	h.snapshotEpoch = r.Int32()
	if recordType == snapshotRecord {
		h.stateEpoch = r.Int32()
	}
	h.leaderEpoch = r.Int32()
	h.startOffset = r.Int64()
	if recordType == snapshotRecord {
		h.createdMS = r.Int64()
		h.writtenMS = r.Int64()
	}
	batches = make([]Batch, r.ArrayLen(batchRecordBytes))
	for i := range batches {
		batches[i] = Batch{First: r.Int64(), Last: r.Int64(), State: DeliveryState(r.Int8()), Count: r.Int16()}
		r.Tags(nil) // skips the batch's tagged fields
		if !batches[i].valid() {
			r.Fail()
		}
	}
	// The callback returns false for a malformed field. DeliveryCompleteCount is not read, because it follows from the batches.
	r.Tags(func(tag int, field []byte) bool {
		switch tag {
		case detailsTag:
			return parseDetails(field, batches)
		case partTag:
			if len(field) != 1 {
				return false
			}
			h.part = part(field[0])
		}
		return true
	})
	if r.Failed() {
		return header{}, nil, fmt.Errorf("value %x: %w", value[:min(len(value), 64)], errRecord)
	}
	return h, batches, nil
}
