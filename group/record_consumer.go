package group

import (
	"bytes"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// This file has the values of a consumer group's records, as Kafka 4 writes them. All have version 0 and
// are flexible. A reader fails if a value is malformed.

// newValue begins a value of a consumer group or a share group.
func newValue(size int) []byte { return wire.AppendInt16(make([]byte, 0, size), 0) }

// endStruct ends a structure without tags.
func endStruct(b []byte) []byte { return wire.AppendNoTags(b, true) }

// appendTag ends a structure with tag 0, or without tags if field is nil.
func appendTag(b, field []byte) []byte {
	if field == nil {
		return endStruct(b)
	}
	return append(wire.AppendUvarint(append(b, 1, 0), len(field)), field...)
}

// readTag reads the tags of a structure, and calls read with a reader of tag 0.
func readTag(f *wire.Reader, read func(*wire.Reader)) {
	f.Tags(func(tag int, field []byte) bool {
		if tag != 0 {
			return true
		}
		r := wire.NewReader(field, true)
		read(&r)
		return !r.Failed()
	})
}

// epochValue is the value of a group's epoch with the hash of its topics, or of the target epoch with its time.
func epochValue(epoch int32, tagged int64) []byte {
	var field []byte
	if tagged != 0 {
		field = wire.AppendInt64(nil, tagged)
	}
	return appendTag(wire.AppendInt32(newValue(17), epoch), field)
}

func readEpochValue(f *wire.Reader) (epoch int32, tagged int64) {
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

// readNames returns the names sorted and without duplicates.
func readNames(f *wire.Reader) (names []string) {
	for n := f.ArrayLen(1); n > 0 && !f.Failed(); n-- {
		names = append(names, string(f.String()))
	}
	slices.Sort(names)
	return slices.Clone(slices.Compact(names))
}

func profileValue(p *memberProfile) []byte {
	b := wire.AppendNullableString(newValue(int(p.size())), nilIfEmpty(p.instanceID), true)
	b = wire.AppendNullableString(b, nilIfEmpty(p.rack), true)
	b = wire.AppendString(b, p.clientID, true)
	b = wire.AppendString(b, p.clientHost, true)
	b = wire.AppendString(appendNames(b, p.names), p.pattern, true)
	b = wire.AppendInt32(b, p.rebalanceTimeoutMS)
	b = wire.AppendNullableString(b, nilIfEmpty(p.assignor), true)
	if p.classic == nil {
		return appendTag(b, nil)
	}
	field := wire.AppendInt32([]byte{1}, p.classic.sessionTimeoutMS) // 1: the structure is not null
	field = wire.AppendArrayLen(field, len(p.classic.protocols), true)
	for _, protocol := range p.classic.protocols {
		field = appendTag(wire.AppendBytes(wire.AppendString(field, protocol.Name, true), protocol.Metadata, true), nil)
	}
	return appendTag(b, appendTag(field, nil))
}

func readProfile(f *wire.Reader) (p memberProfile) {
	p.instanceID, p.rack = string(f.NullableString()), string(f.NullableString())
	p.clientID, p.clientHost = string(f.String()), string(f.String())
	p.names, p.pattern = readNames(f), string(f.NullableString())
	p.rebalanceTimeoutMS, p.assignor = f.Int32(), string(f.NullableString())
	readTag(f, func(r *wire.Reader) {
		if r.Int8() <= 0 {
			return
		}
		p.classic = &classicProfile{sessionTimeoutMS: r.Int32()}
		for n := r.ArrayLen(3); n > 0 && !r.Failed(); n-- {
			p.classic.protocols = append(p.classic.protocols, Protocol{string(r.String()), bytes.Clone(r.Bytes())})
			r.Tags(nil)
		}
		if r.Tags(nil); len(p.classic.protocols) == 0 {
			r.Fail()
		}
	})
	return p
}

// appendAssignment writes partitions by topic, and with their epochs if withEpochs is true.
func appendAssignment(b []byte, a assignment, withEpochs bool) []byte {
	b = wire.AppendArrayLen(b, a.topicCount(), true)
	var epochs []byte
	for part := range a.topics() {
		b = wire.AppendArrayLen(append(b, part[0].topic[:]...), len(part), true)
		for _, p := range part {
			b = wire.AppendInt32(b, p.index)
		}
		if withEpochs {
			epochs = wire.AppendArrayLen(epochs[:0], len(part), true)
			for _, p := range part {
				epochs = wire.AppendInt32(epochs, p.epoch)
			}
		}
		b = appendTag(b, epochs)
	}
	return b
}

// readAssignment reads partitions by topic. They get the epoch unless the record has theirs.
func readAssignment(f *wire.Reader, epoch int32) assignment {
	var list []memberPartition
	const leastTopic = 18
	for topics := f.ArrayLen(leastTopic); topics > 0 && !f.Failed(); topics-- {
		topic, first := f.UUID(), len(list)
		for n := f.ArrayLen(4); n > 0; n-- {
			list = append(list, memberPartition{partitionID{topic, f.Int32()}, epoch})
		}
		readTag(f, func(r *wire.Reader) {
			if part := list[first:]; r.NullableArrayLen(4) == len(part) {
				for i := range part {
					part[i].epoch = r.Int32()
				}
			}
		})
	}
	return sortedAssignment(list)
}

func targetValue(target assignment) []byte {
	return appendTag(appendAssignment(newValue(8+20*target.topicCount()+4*len(target)), target, false), nil)
}

func readTarget(f *wire.Reader) assignment {
	target := readAssignment(f, 0).since(0)
	f.Tags(nil)
	return target
}

func progressValue(p *memberProgress) []byte {
	topics, partitions := p.assigned.topicCount()+p.revoking.topicCount(), len(p.assigned)+len(p.revoking)
	b := wire.AppendInt32(newValue(16+24*topics+8*partitions), p.epoch)
	b = append(wire.AppendInt32(b, p.previousEpoch), byte(p.state))
	return appendTag(appendAssignment(appendAssignment(b, p.assigned, true), p.revoking, true), nil)
}

func readProgress(f *wire.Reader) (p memberProgress) {
	p.epoch, p.previousEpoch, p.state = f.Int32(), f.Int32(), reconciliation(f.Int8())
	p.assigned, p.revoking = readAssignment(f, max(p.epoch, 0)), readAssignment(f, max(p.epoch, 0))
	f.Tags(nil)
	switch {
	case len(p.revoking) > 0:
		p.state = unrevoked
	case p.state != reconciled:
		p.state = unreleased // also a state of a later release: the next heartbeat computes it again
	}
	return p
}

// patternValue has 0 for the version of the metadata, which only KRaft has.
func patternValue(topics []string, timeMS int64) []byte {
	return appendTag(wire.AppendInt64(wire.AppendInt64(appendNames(newValue(64), topics), 0), timeMS), nil)
}

func readPattern(f *wire.Reader) (topics []string, timeMS int64) {
	topics = readNames(f)
	f.Int64()
	timeMS = f.Int64()
	f.Tags(nil)
	return topics, timeMS
}
