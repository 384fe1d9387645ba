package group

import (
	"bytes"

	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// This file encodes and decodes the values of a consumer group's records, in the format of Kafka 4. Each member has three
// records: its profile, its target assignment, and its progress towards that target.
//
// The values use the flexible encoding (KIP-482). The last argument of the wire functions, true, selects it. In this encoding,
// each structure ends with tagged fields: endStruct writes none, appendTag writes one with tag 0, and Tags(nil) skips them.
//
// newValue begins a value. Its argument is only an estimate of the size.

// encodeConsumerProfile encodes a profile. A member that uses the classic protocol has further fields, which go into tag 0.
func encodeConsumerProfile(p *memberProfile) []byte {
	b := wire.AppendNullableString(newValue(int(p.size())), nilIfEmpty(p.instanceID), true)
	b = wire.AppendNullableString(b, nilIfEmpty(p.rack), true)
	b = wire.AppendString(b, p.clientID, true)
	b = wire.AppendString(b, p.clientHost, true)
	b = appendNames(b, p.topicNames)
	b = wire.AppendString(b, p.pattern, true)
	b = wire.AppendInt32(b, p.rebalanceTimeoutMS)
	b = wire.AppendNullableString(b, nilIfEmpty(p.assignor), true)
	if p.classic == nil {
		return endStruct(b)
	}
	field := wire.AppendInt32([]byte{1}, p.classic.sessionTimeoutMS) // 1: the structure is not null
	field = wire.AppendArrayLen(field, len(p.classic.protocols), true)
	for _, protocol := range p.classic.protocols {
		field = wire.AppendString(field, protocol.Name, true)
		field = wire.AppendBytes(field, protocol.Metadata, true)
		field = endStruct(field)
	}
	return appendTag(b, endStruct(field))
}

func readConsumerProfile(f *wire.Reader) (p memberProfile) {
	p.instanceID = string(f.NullableString())
	p.rack = string(f.NullableString())
	p.clientID = string(f.String())
	p.clientHost = string(f.String())
	p.topicNames = readNames(f)
	p.pattern = string(f.NullableString()) // this broker writes "" for no pattern, but null is read as "" too
	p.rebalanceTimeoutMS = f.Int32()
	p.assignor = string(f.NullableString())
	readTag(f, func(r *wire.Reader) {
		if r.Int8() <= 0 { // the structure is null
			return
		}
		p.classic = &classicProfile{sessionTimeoutMS: r.Int32()}
		const minProtocolBytes = 3 // the smallest element; ArrayLen refuses more elements than the remaining bytes can hold
		for n := r.ArrayLen(minProtocolBytes); n > 0 && !r.Failed(); n-- {
			p.classic.protocols = append(p.classic.protocols, Protocol{string(r.String()), bytes.Clone(r.Bytes())})
			r.Tags(nil)
		}
		r.Tags(nil)
		if len(p.classic.protocols) == 0 { // a classic member always has a protocol, so the record is damaged
			r.Fail()
		}
	})
	return p
}

// appendAssignment writes partitions by topic, and with their epochs if withEpochs is true.
func appendAssignment(b []byte, a assignment, withEpochs bool) []byte {
	b = wire.AppendArrayLen(b, a.chunkCount(), true)
	for chunk := range a.chunks() {
		topicID := chunk[0].id.topic
		b = append(b, topicID[:]...)
		b = appendChunk(b, chunk, withEpochs)
	}
	return b
}

// readAssignment reads partitions by topic. A partition without an epoch in the record gets the given epoch.
func readAssignment(f *wire.Reader, epoch int32) assignment {
	var list []memberPartition
	const minTopicBytes = 16 + 1 + 1 // the id, an empty list of partitions, and no tags
	for topics := f.ArrayLen(minTopicBytes); topics > 0 && !f.Failed(); topics-- {
		list = readChunk(f, list, partitionID{topic: f.UUID()}, epoch)
	}
	return sortedAssignment(list)
}

func encodeConsumerTarget(target assignment) []byte {
	b := newValue(8 + 20*target.chunkCount() + 4*len(target))
	const withEpochs = false
	b = appendAssignment(b, target, withEpochs)
	return endStruct(b)
}

func readConsumerTarget(f *wire.Reader) assignment {
	target := readAssignment(f, noItemEpoch)
	target = target.withEpoch(noItemEpoch) // drops the epochs if the record has any
	f.Tags(nil)
	return target
}

// encodeConsumerProgress encodes a member's current assignment.
func encodeConsumerProgress(p *memberProgress[partitionID]) []byte {
	topics := p.assigned.chunkCount() + p.revoking.chunkCount()
	partitions := len(p.assigned) + len(p.revoking)
	b := newValue(16 + 24*topics + 8*partitions)
	b = wire.AppendInt32(b, p.epoch)
	b = wire.AppendInt32(b, p.previousEpoch)
	b = append(b, byte(p.state))
	const withEpochs = true
	b = appendAssignment(b, p.assigned, withEpochs)
	b = appendAssignment(b, p.revoking, withEpochs)
	return endStruct(b)
}

func readConsumerProgress(f *wire.Reader) (p memberProgress[partitionID]) {
	p.epoch = f.Int32()
	p.previousEpoch = f.Int32()
	p.state = reconciliation(f.Int8())
	defaultEpoch := max(p.epoch, 0) // a static member that has left for a while has a negative epoch
	p.assigned = readAssignment(f, defaultEpoch)
	p.revoking = readAssignment(f, defaultEpoch)
	f.Tags(nil)
	p.settleState() // corrects a state that does not agree with the partitions
	return p
}

// encodePattern encodes the topics that a regular expression matches, and when they were matched.
func encodePattern(topics []string, timeMS int64) []byte {
	b := appendNames(newValue(64), topics)
	b = wire.AppendInt64(b, 0) // the version of the cluster's metadata, which only KRaft has
	b = wire.AppendInt64(b, timeMS)
	return endStruct(b)
}

func readPattern(f *wire.Reader) (topics []string, timeMS int64) {
	topics = readNames(f)
	f.Int64() // the version of the cluster's metadata
	timeMS = f.Int64()
	f.Tags(nil)
	return topics, timeMS
}
