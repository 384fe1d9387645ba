package group

import (
	"github.com/gracchus-mq/gracchus/group/topology"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// This file encodes and decodes the record with a streams group's topology, in the flexible encoding of Kafka 4.3. The fields for
// regular expressions are always written empty. Each structure ends with tagged fields: endStruct writes that there are none, and
// Tags(nil) skips them. readList takes the least size of an element, to refuse a length that the rest of the value cannot hold.

func encodeTopology(t *topology.Topology) []byte {
	b := newValue(8 + 64*len(t.Subtopologies))
	b = wire.AppendInt32(b, t.Epoch)
	b = wire.AppendArrayLen(b, len(t.Subtopologies), streamsIsFlexible)
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		b = wire.AppendString(b, s.ID, streamsIsFlexible)
		b = appendNames(b, s.Sources)
		b = appendEmptyArray(b) // regular expressions
		b = appendInternalTopics(b, s.Changelogs)
		b = appendNames(b, s.RepartitionSinks)
		b = appendInternalTopics(b, s.RepartitionSources)
		b = wire.AppendArrayLen(b, len(s.CopartitionGroups), streamsIsFlexible)
		for _, group := range s.CopartitionGroups {
			b = appendIndexes(b, group.Sources)
			b = appendEmptyArray(b) // regular expressions
			b = appendIndexes(b, group.RepartitionSources)
			b = endStruct(b)
		}
		b = endStruct(b)
	}
	return endStruct(b)
}

func appendInternalTopics(b []byte, topics []topology.Topic) []byte {
	b = wire.AppendArrayLen(b, len(topics), streamsIsFlexible)
	for _, t := range topics {
		b = wire.AppendString(b, t.Name, streamsIsFlexible)
		b = wire.AppendInt32(b, t.Partitions)
		b = wire.AppendInt16(b, t.ReplicationFactor)
		b = wire.AppendArrayLen(b, len(t.Configs), streamsIsFlexible)
		for _, c := range t.Configs {
			b = appendPair(b, c.Name, c.Value)
		}
		b = endStruct(b)
	}
	return b
}

// appendIndexes writes topics of a copartition group. They are given as indexes into one of the subtopology's lists of topics.
func appendIndexes(b []byte, indexes []int16) []byte {
	b = wire.AppendArrayLen(b, len(indexes), streamsIsFlexible)
	for _, i := range indexes {
		b = wire.AppendInt16(b, i)
	}
	return b
}

func readTopology(f *wire.Reader) *topology.Topology {
	const minSubtopologyBytes = 8
	t := &topology.Topology{Epoch: f.Int32(), Subtopologies: readList(f, minSubtopologyBytes, readSubtopology)}
	f.Tags(nil)
	return t
}

func readSubtopology(f *wire.Reader) (s topology.Subtopology) {
	const minTopicBytes, minGroupBytes, minStringBytes, indexBytes = 9, 4, 1, 2
	s.ID = readString(f)
	s.Sources = readList(f, minStringBytes, readString)
	readList(f, minStringBytes, readString) // regular expressions
	s.Changelogs = readList(f, minTopicBytes, readInternalTopic)
	s.RepartitionSinks = readList(f, minStringBytes, readString)
	s.RepartitionSources = readList(f, minTopicBytes, readInternalTopic)
	s.CopartitionGroups = readList(f, minGroupBytes, func(f *wire.Reader) (group topology.CopartitionGroup) {
		group.Sources = readList(f, indexBytes, (*wire.Reader).Int16)
		readList(f, indexBytes, (*wire.Reader).Int16) // regular expressions
		group.RepartitionSources = readList(f, indexBytes, (*wire.Reader).Int16)
		f.Tags(nil)
		return group
	})
	f.Tags(nil)
	return s
}

func readInternalTopic(f *wire.Reader) topology.Topic {
	t := topology.Topic{Name: readString(f), Partitions: f.Int32(), ReplicationFactor: f.Int16()}
	for n := f.NullableArrayLen(minPairBytes); n > 0; n-- {
		name, value := readPair(f)
		t.Configs = append(t.Configs, topology.Config{Name: name, Value: value})
	}
	f.Tags(nil)
	return t
}
