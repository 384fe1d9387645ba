package group

import (
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// This file reads and writes the subscriptions and assignments that classic consumers embed in JoinGroup and SyncGroup. The
// coordinator needs them for the classic members of a consumer group.

// embeddedIsFlexible tells the wire functions that these formats never use the flexible encoding.
const embeddedIsFlexible = false

// newestEmbedded is the newest known version of embedded subscriptions and assignments. Later
// versions only add fields.
const newestEmbedded = 3

// classicSubscription is the metadata of a classic consumer.
type classicSubscription struct {
	topicNames []string   // the subscribed topics, sorted
	owned      assignment // the partitions that the consumer still has
	rack       string
}

// parseClassicSubscription reads a member's metadata. It returns false if they are malformed.
func parseClassicSubscription(metadata []byte, s *cluster.Snapshot) (sub classicSubscription, ok bool) {
	f := wire.NewReader(metadata, embeddedIsFlexible)
	version := f.Int16()
	sub.topicNames = readNames(&f)
	f.NullableBytes() // user data
	if version >= 1 {
		sub.owned = readNamedPartitions(&f, s)
	}
	if version >= 2 {
		f.Int32() // generation
	}
	if version >= 3 {
		sub.rack = string(f.NullableString())
	}
	return sub, version >= 0 && !f.Failed()
}

// parseClassicAssignment reads a member's assignment. userData reports whether the assignor has
// added data of its own. ok is false if the assignment is malformed.
func parseClassicAssignment(b []byte, s *cluster.Snapshot) (a assignment, userData, ok bool) {
	if len(b) == 0 { // an empty assignment is valid
		return nil, false, true
	}
	f := wire.NewReader(b, embeddedIsFlexible)
	version := f.Int16()
	a = readNamedPartitions(&f, s)
	userData = len(f.NullableBytes()) > 0
	return a, userData, version >= 0 && !f.Failed()
}

// readNamedPartitions reads partitions by the names of their topics. It leaves out those that do not exist.
func readNamedPartitions(f *wire.Reader, s *cluster.Snapshot) assignment {
	var list []memberPartition
	seen := map[partitionID]bool{} // repeated partitions must not take memory
	// ArrayLen takes the smallest size of an element, to refuse a count that cannot fit into the remaining bytes.
	const minTopicBytes = 6 // the length of the name and the number of partitions
	const partitionBytes = 4
	for topics := f.ArrayLen(minTopicBytes); topics > 0 && !f.Failed(); topics-- {
		topic, partitions, _ := assignableTopic(s, string(f.String())) // an unknown topic has 0 partitions
		for n := f.ArrayLen(partitionBytes); n > 0; n-- {
			id := partitionID{topic, f.Int32()}
			if id.index >= 0 && id.index < partitions && !seen[id] {
				seen[id] = true
				list = append(list, memberPartition{id: id})
			}
		}
	}
	return sortedAssignment(list)
}

// classicAssignment encodes the member's assigned partitions for SyncGroup. It uses the version of the member's subscription,
// which is the first field of its metadata.
func (m *consumerMember) classicAssignment(s *cluster.Snapshot) []byte {
	f := wire.NewReader(m.classic.protocols[0].Metadata, embeddedIsFlexible)
	b := wire.AppendInt16(nil, min(f.Int16(), newestEmbedded))
	topics := byTopicName(m.assigned, s)
	b = wire.AppendArrayLen(b, len(topics), embeddedIsFlexible)
	for _, t := range topics {
		b = wire.AppendString(b, t.Name, embeddedIsFlexible)
		b = wire.AppendInt32s(b, t.Partitions, embeddedIsFlexible)
	}
	return wire.AppendInt32(b, -1) // no user data
}
