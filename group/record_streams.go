package group

import (
	"strconv"

	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// This file encodes and decodes the values of a streams group's records in __consumer_offsets, in the format of Kafka 4.3. The
// fields for static members and warm-up tasks are always written empty.
//
// The values use Kafka's flexible encoding, in which each structure ends with tagged fields. endStruct writes that there are none,
// and Tags(nil) skips them. newValue begins a value, and its argument is only an estimate of the size. To read an array, the reader
// needs the least size in bytes of an element, so that it can refuse a length that the rest of the value cannot hold.

// streamsIsFlexible makes the wire functions use the flexible encoding.
const streamsIsFlexible = true

// A group's "validated topology epoch" is the epoch of the topology that has passed the check against the cluster's topics.
// It is notValidated if the group is not ready.
const notValidated = -1

// standbysSetting is the name under which a group's record has its number of standby tasks.
const standbysSetting = "num.standby.replicas"

// The tags of the tagged fields in a streamsGroupValue.
const (
	streamsValidatedEpochTag = 0 // left out if the epoch is notValidated
	streamsSettingsTag       = 1
)

// streamsGroupValue is a group's epoch, with the topics and settings for which that epoch was begun.
type streamsGroupValue struct {
	epoch                  int32
	topicsHash             int64
	validatedTopologyEpoch int32
	standbys               int
}

func (v *streamsGroupValue) encode() []byte {
	b := wire.AppendInt32(newValue(64), v.epoch)
	b = wire.AppendInt64(b, v.topicsHash)
	if v.validatedTopologyEpoch == notValidated {
		b = append(b, 1) // the number of tagged fields
	} else {
		b = append(b, 2) // the number of tagged fields
		b = appendTagged(b, streamsValidatedEpochTag, wire.AppendInt32(nil, v.validatedTopologyEpoch))
	}
	settings := wire.AppendArrayLen(nil, 1, streamsIsFlexible) // a list with one setting
	settings = appendPair(settings, standbysSetting, strconv.Itoa(v.standbys))
	return appendTagged(b, streamsSettingsTag, settings)
}

func readStreamsGroup(f *wire.Reader) streamsGroupValue {
	v := streamsGroupValue{epoch: f.Int32(), topicsHash: f.Int64(), validatedTopologyEpoch: notValidated}
	f.Tags(func(tag int, field []byte) bool {
		r := wire.NewReader(field, streamsIsFlexible)
		switch tag {
		case streamsValidatedEpochTag:
			v.validatedTopologyEpoch = r.Int32()
		case streamsSettingsTag:
			for n := r.NullableArrayLen(minPairBytes); n > 0; n-- {
				if name, value := readPair(&r); name == standbysSetting {
					v.standbys, _ = strconv.Atoi(value) // the error is ignored, because a wrong number only causes a new assignment
				}
			}
		}
		return !r.Failed()
	})
	return v
}

// minPairBytes is the size of a structure with two empty strings.
const minPairBytes = 3

func appendPair(b []byte, key, value string) []byte {
	b = wire.AppendString(b, key, streamsIsFlexible)
	b = wire.AppendString(b, value, streamsIsFlexible)
	return endStruct(b)
}

func readPair(f *wire.Reader) (key, value string) {
	key = readString(f)
	value = readString(f)
	f.Tags(nil)
	return key, value
}

func appendEmptyArray(b []byte) []byte { return wire.AppendArrayLen(b, 0, streamsIsFlexible) }

func appendEndpoint(b []byte, e Endpoint) []byte {
	b = wire.AppendString(b, e.Host, streamsIsFlexible)
	b = wire.AppendInt16(b, int16(e.Port))
	return endStruct(b)
}

func encodeStreamsProfile(p *streamsProfile) []byte {
	b := wire.AppendNullableString(newValue(int(p.size())), nil, streamsIsFlexible) // the instance id
	b = wire.AppendNullableString(b, nilIfEmpty(p.rack), streamsIsFlexible)
	b = wire.AppendString(b, p.clientID, streamsIsFlexible)
	b = wire.AppendString(b, p.clientHost, streamsIsFlexible)
	b = wire.AppendInt32(b, p.rebalanceTimeoutMS)
	b = wire.AppendInt32(b, p.topologyEpoch)
	b = wire.AppendString(b, p.process, streamsIsFlexible)
	if p.endpoint == nil {
		b = append(b, 0xff) // the structure is null
	} else {
		b = append(b, 1) // the structure is not null
		b = appendEndpoint(b, *p.endpoint)
	}
	b = wire.AppendArrayLen(b, len(p.tags), streamsIsFlexible)
	for _, tag := range p.tags {
		b = appendPair(b, tag.Key, tag.Value)
	}
	return endStruct(b)
}

func readStreamsProfile(f *wire.Reader) (p streamsProfile) {
	f.NullableString() // the instance id
	p.rack = string(f.NullableString())
	p.clientID = readString(f)
	p.clientHost = readString(f)
	p.rebalanceTimeoutMS = f.Int32()
	p.topologyEpoch = f.Int32()
	p.process = readString(f)
	if f.Int8() > 0 { // the endpoint is not null
		p.endpoint = &Endpoint{Host: readString(f), Port: uint16(f.Int16())}
		f.Tags(nil)
	}
	p.tags = readList(f, minPairBytes, func(f *wire.Reader) (tag ClientTag) {
		tag.Key, tag.Value = readPair(f)
		return tag
	})
	f.Tags(nil)
	return p
}

// appendTasks writes three lists: the active tasks, the standby tasks, and the warm-up tasks, which
// is always empty. If withEpochs is true, it also writes the epoch of each active task.
func appendTasks(b []byte, tasks taskSet, withEpochs bool) []byte {
	for _, role := range [...]taskRole{active, standby} {
		list := inRole(tasks, role)
		b = wire.AppendArrayLen(b, list.chunkCount(), streamsIsFlexible)
		for chunk := range list.chunks() {
			b = wire.AppendString(b, chunk[0].id.subtopology, streamsIsFlexible)
			b = appendChunk(b, chunk, withEpochs && role == active)
		}
	}
	return appendEmptyArray(b)
}

// readTasks reads what appendTasks writes. epoch is used for tasks whose own epoch is not in the
// record. Warm-up tasks, which only Kafka writes, are read as standby tasks.
func readTasks(f *wire.Reader, epoch int32) taskSet {
	const minSubtopologyBytes = 3
	var list []memberTask
	for _, role := range [...]taskRole{active, standby, standby} { // the third list has the warm-up tasks
		for n := f.ArrayLen(minSubtopologyBytes); n > 0 && !f.Failed(); n-- {
			// readChunk reads the partition numbers of one subtopology, and appends a task for each.
			taskWithoutPartition := task{taskID{subtopology: readString(f)}, role}
			list = readChunk(f, list, taskWithoutPartition, epoch)
		}
	}
	return sortedAssignment(list)
}

func encodeStreamsTarget(target taskSet) []byte {
	b := newValue(8 + 12*len(target))
	const withEpochs = false
	b = appendTasks(b, target, withEpochs)
	return endStruct(b)
}

func readStreamsTarget(f *wire.Reader) taskSet {
	target := readTasks(f, noItemEpoch)
	target = target.withEpoch(noItemEpoch) // drops the epochs if the record has any
	f.Tags(nil)
	return target
}

// encodeStreamsProgress encodes a member's current assignment. The states of streams members are
// numbered from 1 in the record, whereas those of consumers are numbered from 0.
func encodeStreamsProgress(p *memberProgress[task]) []byte {
	b := newValue(24 + 20*(len(p.assigned)+len(p.revoking)))
	b = wire.AppendInt32(b, p.epoch)
	b = wire.AppendInt32(b, p.previousEpoch)
	b = append(b, byte(p.state+1))
	const withEpochs = true
	b = appendTasks(b, p.assigned, withEpochs)
	b = appendTasks(b, p.revoking, withEpochs)
	return endStruct(b)
}

func readStreamsProgress(f *wire.Reader) (p memberProgress[task]) {
	p.epoch = f.Int32()
	p.previousEpoch = f.Int32()
	p.state = reconciliation(f.Int8() - 1)
	defaultEpoch := max(p.epoch, 0) // a task without its own epoch gets the member's, but no negative one
	p.assigned = readTasks(f, defaultEpoch)
	p.revoking = readTasks(f, defaultEpoch)
	f.Tags(nil)
	p.settleState() // corrects a state that does not agree with the tasks
	return p
}
