package group

import (
	"slices"

	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// This file encodes the records of share groups, in the format of Kafka 4.3. All values
// have version 0 and use the flexible encoding, which the argument true selects in the calls of package wire. newValue begins a
// value in a buffer of the given capacity, and endStruct ends a structure without tagged fields.
//
// As in Kafka, the "version" of a record's key is its type. A group has these records:
//
//   - keyShareGroup and keyShareTargetEpoch: the group's epoch, and the epoch for which the target assignments were computed.
//   - keyShareMember, keyShareTarget and keyShareCurrent, for each member: its subscription, the assignment that it should
//     have, and the one that it has.
//   - keySharePartitions: see share_record_partitions.go.

func encodeShareMember(m *shareMember) []byte {
	b := wire.AppendNullableString(newValue(32), m.rack, true)
	b = wire.AppendString(b, m.clientID, true)
	b = wire.AppendString(b, m.clientHost, true)
	b = appendNames(b, m.topics)
	return endStruct(b)
}

// encodeShareGroup returns the value of keyShareGroup: the group's epoch, and a hash of the partitions that can be assigned in it.
func encodeShareGroup(epoch int32, hash int64) []byte {
	b := wire.AppendInt32(newValue(32), epoch)
	b = wire.AppendInt64(b, hash)
	return endStruct(b)
}

func encodeShareTargetEpoch(epoch int32, timeMS int64) []byte {
	b := wire.AppendInt32(newValue(32), epoch)
	b = append(b, 1, 0, 8) // one tagged field: tag 0, with 8 bytes
	return wire.AppendInt64(b, timeMS)
}

func encodeShareTarget(target []ShareTopic) []byte {
	return endStruct(appendShareTopics(newValue(32), target))
}

func encodeShareCurrent(m *shareMember) []byte {
	b := wire.AppendInt32(newValue(32), m.epoch)
	b = wire.AppendInt32(b, m.previousEpoch)
	b = append(b, 0) // the member's state, which is always stable
	return endStruct(appendShareTopics(b, m.assigned))
}

func appendShareTopics(b []byte, topics []ShareTopic) []byte {
	b = wire.AppendArrayLen(b, len(topics), true)
	for _, t := range topics {
		b = append(b, t.ID[:]...)
		b = wire.AppendInt32s(b, t.Partitions, true)
		b = endStruct(b)
	}
	return b
}

// readSharePartitionNumbers reads partition numbers, and returns them sorted and without duplicates.
func readSharePartitionNumbers(r *wire.Reader) []int32 {
	const bytesPerNumber = 4
	numbers := make([]int32, r.ArrayLen(bytesPerNumber))
	for i := range numbers {
		numbers[i] = r.Int32()
	}
	return sortedUnion(numbers, nil) // the union with nothing only sorts and removes duplicates
}

// minShareTopicBytes is the smallest size of a topic in a record: its id, one length, and the
// number of tagged fields.
const minShareTopicBytes = 18

func readShareTopics(r *wire.Reader) []ShareTopic {
	topics := make([]ShareTopic, r.ArrayLen(minShareTopicBytes))
	for i := range topics {
		topics[i] = ShareTopic{ID: r.UUID(), Partitions: readSharePartitionNumbers(r)}
		r.Tags(nil)
	}
	slices.SortFunc(topics, compareShareTopics)
	return topics
}
