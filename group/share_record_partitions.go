package group

import (
	"strings"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// The record keySharePartitions lists the partitions for which the share coordinator may hold a state of a share group. A partition
// is initializing until that state has been created, and initialized afterwards. The format is that of Kafka 4.3. The argument true
// in the calls of package wire selects the flexible encoding.

// Gracchus adds two tagged fields to the value of keySharePartitions. They are in different structures, so their tags can be equal.
const (
	// firstAddedTag is in the structure of each topic. Its field has firstAdded: the first partition that was added
	// to the topic after the group began to use it. The group reads such partitions from offset 0. The field is
	// omitted if no listed partition was added: firstAdded is then the last listed partition plus one. For example,
	// with partitions 0 to 3 listed, a firstAdded of 4 is omitted, and 2 is written.
	firstAddedTag = 10000
	// missingTopicsTag is at the top level. Its field has the names of the topics that the group wants, but that did not exist.
	missingTopicsTag = 10000
)

// encodeSharePartitions returns the value of keySharePartitions: the initializing partitions, the initialized
// ones, and the topics that are being deleted.
func encodeSharePartitions(s sharePartitions, missingTopics ...string) []byte {
	var initializing, initialized, deleting encodedArray
	for _, id := range s.ids() {
		t := s[id]
		if len(t.initializing) > 0 {
			initializing.elements = appendTopicWithPartitions(initializing.elements, id, t, t.initializing)
			initializing.count++
		}
		if len(t.initialized) > 0 {
			initialized.elements = appendTopicWithPartitions(initialized.elements, id, t, t.initialized)
			initialized.count++
		}
		if t.deleting {
			deleting.elements = appendDeletingTopic(deleting.elements, id, t.name)
			deleting.count++
		}
	}
	b := initializing.appendTo(newValue(32))
	b = initialized.appendTo(b)
	b = deleting.appendTo(b)
	if len(missingTopics) > 0 {
		return endWithTag(b, missingTopicsTag, []byte(strings.Join(missingTopics, ",")))
	}
	return endStruct(b)
}

// encodedArray collects the elements of an array, whose count must be written before them.
type encodedArray struct {
	count    int
	elements []byte
}

func (a *encodedArray) appendTo(b []byte) []byte {
	b = wire.AppendArrayLen(b, a.count, true)
	return append(b, a.elements...)
}

func appendTopicWithPartitions(b []byte, id protocol.TopicID, t *shareTopicState, partitions []int32) []byte {
	b = append(b, id[:]...)
	b = wire.AppendString(b, t.name, true)
	b = wire.AppendInt32s(b, partitions, true)
	if t.firstAdded == t.listedEnd() { // the default; see firstAddedTag
		return endStruct(b)
	}
	return endWithTag(b, firstAddedTag, wire.AppendInt32(nil, t.firstAdded))
}

func appendDeletingTopic(b []byte, id protocol.TopicID, name string) []byte {
	b = append(b, id[:]...)
	b = wire.AppendString(b, name, true)
	return endStruct(b)
}

// endWithTag ends a structure with one tagged field.
func endWithTag(b []byte, tag int, field []byte) []byte {
	b = append(b, 1) // the number of tagged fields
	b = wire.AppendUvarint(b, tag)
	b = wire.AppendUvarint(b, len(field))
	return append(b, field...)
}

// readSharePartitions reads the three arrays that encodeSharePartitions writes.
func readSharePartitions(r *wire.Reader) sharePartitions {
	s := sharePartitions{}
	firstAdded := map[protocol.TopicID]int32{}
	readTags := func(id protocol.TopicID) {
		r.Tags(func(tag int, field []byte) bool {
			if tag == firstAddedTag && len(field) == 4 {
				firstAdded[id] = wire.Int32(field)
			}
			return true
		})
	}
	for range r.ArrayLen(minShareTopicBytes) {
		name, t := readTopicWithPartitions(r)
		s.markInitializing(name, t)
		readTags(t.ID)
	}
	for range r.ArrayLen(minShareTopicBytes) {
		name, t := readTopicWithPartitions(r)
		s.markInitializing(name, t) // only to add the topic, which markInitialized requires
		s.markInitialized(t)
		readTags(t.ID)
	}
	for range r.ArrayLen(minShareTopicBytes) {
		id := r.UUID()
		s[id] = &shareTopicState{name: string(r.String()), deleting: true}
		readTags(id)
	}
	for id, t := range s {
		if n, given := firstAdded[id]; given {
			t.firstAdded = n
		} else {
			t.firstAdded = t.listedEnd()
		}
	}
	return s
}

func readTopicWithPartitions(r *wire.Reader) (name string, t ShareTopic) {
	t.ID = r.UUID()
	name = string(r.String())
	t.Partitions = readSharePartitionNumbers(r)
	return name, t
}
