package remote

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// This file encodes and decodes the records of __remote_log_metadata, in Kafka's format.

// The format is a flexible one (KIP-482), so each structure ends with tagged fields. This file writes none, and
// skips those that it reads (in.Tags).
const flexible = true

// A value begins with three varints: the version of this header, the record's type, and the type's version.
const (
	headerVersion = 1
	typeVersion   = 0

	typeSegment           = 0
	typeUpdate            = 1
	typePartitionDeletion = 2
	typeSnapshot          = 3
)

// ErrUnusedType is the error for the types of records that Kafka 3.9 defines, but does not write.
var ErrUnusedType = errors.New("the record's type is not in use")

// Record is the value of a record in __remote_log_metadata. If its State is CopyStarted, it adds a segment. Otherwise it
// updates a segment, and only the fields Partition, ID, Broker, EventTimestamp, Custom and State are set.
//
// Kafka stops reading the topic at a record that it cannot parse, so nothing may be added to the format.
type Record struct{ Segment }

// Added returns the record that adds a segment. The segment must have at least one leader epoch.
func Added(s *Segment) Record {
	r := Record{*s}
	r.State = CopyStarted
	return r
}

// Updated returns the record that moves a segment to a later state.
func Updated(s *Segment, state State, broker int32, nowMS int64) Record {
	return Record{Segment{
		Partition:      s.Partition,
		ID:             s.ID,
		Broker:         broker,
		EventTimestamp: nowMS,
		Custom:         s.Custom,
		State:          state,
	}}
}

// Encode returns the record's bytes.
func (r Record) Encode() []byte {
	kind := byte(typeUpdate)
	if r.State == CopyStarted {
		kind = typeSegment
	}
	b := append(make([]byte, 0, 128), headerVersion, kind, typeVersion)
	b = wire.AppendString(b, r.Partition.Topic, flexible)
	b = append(b, r.Partition.TopicID[:]...)
	b = wire.AppendInt32(b, r.Partition.Partition)
	b = wire.AppendNoTags(b, flexible)
	b = append(b, r.ID[:]...)
	b = wire.AppendNoTags(b, flexible)
	if kind == typeSegment {
		b = r.appendSegment(b)
	} else {
		b = wire.AppendInt32(b, r.Broker)
		b = wire.AppendInt64(b, r.EventTimestamp)
	}
	if r.Custom == nil {
		b = wire.AppendUvarint(b, 0) // null
	} else {
		b = wire.AppendBytes(b, r.Custom, flexible)
	}
	b = append(b, byte(r.State))
	return wire.AppendNoTags(b, flexible)
}

func (r *Record) appendSegment(b []byte) []byte {
	b = wire.AppendInt64(b, r.Start)
	b = wire.AppendInt64(b, r.End)
	b = wire.AppendInt32(b, r.Broker)
	b = wire.AppendInt64(b, r.MaxTimestamp)
	b = wire.AppendInt64(b, r.EventTimestamp)
	b = wire.AppendArrayLen(b, len(r.Epochs), flexible)
	for _, e := range r.Epochs {
		b = wire.AppendInt32(b, e.Epoch)
		b = wire.AppendInt64(b, e.Start)
		b = wire.AppendNoTags(b, flexible)
	}
	return wire.AppendInt32(b, r.Size)
}

// Decode parses and checks a record's bytes. The result does not refer to them.
func Decode(value []byte) (Record, error) {
	in := wire.NewReader(value, flexible)
	header := in.Uvarint()
	kind := in.Uvarint()
	version := in.Uvarint()
	switch {
	case in.Failed():
		return Record{}, in.Err()
	case header != headerVersion || kind > typeSnapshot || version != typeVersion:
		return Record{}, fmt.Errorf("%w: header %d, type %d and version %d are unknown", wire.ErrMalformed, header, kind, version)
	case kind == typePartitionDeletion || kind == typeSnapshot:
		return Record{}, ErrUnusedType
	}
	r := Record{Segment{Partition: &Partition{}}}
	r.Partition.Topic = string(in.String())
	r.Partition.TopicID = in.UUID()
	r.Partition.Partition = in.Int32()
	in.Tags(nil)
	r.ID = in.UUID()
	in.Tags(nil)
	if kind == typeSegment {
		r.readSegment(&in)
	} else {
		r.Broker = in.Int32()
		r.EventTimestamp = in.Int64()
	}
	r.Custom = slices.Clone(in.NullableBytes())
	r.State = State(in.Int8())
	in.Tags(nil)
	knownState := CopyStarted <= r.State && r.State <= DeleteFinished
	stateFitsType := (r.State == CopyStarted) == (kind == typeSegment)
	switch {
	case in.Failed():
		return Record{}, in.Err()
	case !knownState || !stateFitsType:
		return Record{}, fmt.Errorf("%w: a record of type %d has state %d", wire.ErrMalformed, kind, r.State)
	case kind == typeSegment:
		return r, r.Check()
	}
	return r, nil
}

func (r *Record) readSegment(in *wire.Reader) {
	const epochBytes = 13 // the least size of an entry: the epoch, the offset, and one byte for no tags
	r.Start = in.Int64()
	r.End = in.Int64()
	r.Broker = in.Int32()
	r.MaxTimestamp = in.Int64()
	r.EventTimestamp = in.Int64()
	r.Epochs = make([]Epoch, max(in.ArrayLen(epochBytes), 0))
	for i := range r.Epochs {
		r.Epochs[i].Epoch = in.Int32()
		r.Epochs[i].Start = in.Int64()
		in.Tags(nil)
	}
	slices.SortStableFunc(r.Epochs, func(a, b Epoch) int { return cmp.Compare(a.Epoch, b.Epoch) })
	r.Size = in.Int32()
}

// Check returns an error if a segment's offsets, epochs or size are impossible.
func (s *Segment) Check() error {
	validOffsets := 0 <= s.Start && s.Start <= s.End && s.End < math.MaxInt64
	valid := validOffsets && s.Size >= 0 && len(s.Epochs) > 0
	previous := Epoch{Epoch: -1}
	for _, e := range s.Epochs {
		valid = valid && e.Epoch > previous.Epoch && e.Start >= previous.Start
		previous = e
	}
	if !valid {
		return fmt.Errorf("%w: the offsets, leader epochs or size of segment %v are impossible", wire.ErrMalformed, s.ID)
	}
	return nil
}

// MetadataPartition returns the partition of __remote_log_metadata that has the records of p. count is the number of its
// partitions.
//
// The result must be the same as Kafka's. Kafka applies Java's Objects.hash to three numbers: the low half of the topic id, the
// high half, and the partition. It then chooses the partition as a producer would for a key with the bytes of that hash.
func MetadataPartition(p Partition, count int32) int32 {
	fold := func(half []byte) int32 { return wire.Int32(half) ^ wire.Int32(half[4:]) } // Java's Long.hashCode
	hash := int32(1)
	for _, v := range []int32{fold(p.TopicID[8:]), fold(p.TopicID[:8]), p.Partition} {
		hash = 31*hash + v
	}
	return protocol.PartitionForKey(wire.AppendInt32(nil, hash), count)
}
