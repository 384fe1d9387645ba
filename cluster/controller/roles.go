package controller

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// If a second role or stop for a replica arrives before the broker has received the first, the two are merged.

// sharedRole is the part of a role that is equal for all replicas of a partition. It is immutable, and their roles share it.
type sharedRole struct {
	topic               *topic
	partition           int32
	leader, leaderEpoch int32
	recovering          bool
	encoded             []byte // the partition's entry in wire format, up to but without the field IsNew
	tags                []byte // the entry's tagged fields in wire format, or nil if it has none
}

func newSharedRole(p *partition) *sharedRole {
	const (
		fixedBytes = 5*4 + 4 // five int32 fields, and usually one byte for the length of each of the four lists
		idBytes    = 4       // a broker id in a list
		compact    = true    // the lists are compact arrays
	)
	a := p.assignment
	b := make([]byte, 0, fixedBytes+idBytes*(len(p.state.ISR)+len(a.Replicas)+len(a.Adding)+len(a.Removing)))
	b = wire.AppendInt32(b, p.Partition)
	b = wire.AppendInt32(b, p.state.ControllerEpoch)
	b = wire.AppendInt32(b, p.state.Leader)
	b = wire.AppendInt32(b, p.state.LeaderEpoch)
	b = wire.AppendInt32s(b, p.state.ISR, compact)
	b = wire.AppendInt32(b, p.zkVersion)
	b = wire.AppendInt32s(b, a.Replicas, compact)
	b = wire.AppendInt32s(b, a.Adding, compact)
	b = wire.AppendInt32s(b, a.Removing, compact)
	return &sharedRole{
		topic:       p.topic,
		partition:   p.Partition,
		leader:      p.state.Leader,
		leaderEpoch: p.state.LeaderEpoch,
		recovering:  p.state.Recovering,
		encoded:     b,
		tags:        encodeTags(logend.RoleTags(p.state)),
	}
}

func encodeTags(tags kmsg.Tags) []byte {
	if tags.Len() == 0 {
		return nil
	}
	return tags.AppendEach(wire.AppendUvarint(nil, tags.Len()))
}

func (u *sharedRole) key() protocol.TopicPartition {
	return protocol.TopicPartition{Topic: u.topic.name, Partition: u.partition}
}

type role struct {
	*sharedRole
	// A broker must learn that it leads before it tells clients so. The changes that are queued for UpdateMetadata have sequence
	// numbers. From the number firstBlockedChange on, the changes of this partition are held back until the role is sent.
	firstBlockedChange int64
	mayCreateLog       bool // the field IsNew: the broker may create the replica, in any log directory
}

// roleBytes is the size of a role without sharedRole.encoded and tags: one byte for each of the three fields that append adds.
const roleBytes = 3

func (r role) append(b []byte) []byte {
	b = append(b, r.encoded...)
	b = wire.AppendBool(b, r.mayCreateLog)
	b = wire.AppendBool(b, r.recovering) // the leader recovery state is 0 or 1
	if r.tags != nil {
		return append(b, r.tags...)
	}
	const flexible = true
	return wire.AppendNoTags(b, flexible)
}

// newerRole merges two roles of one partition. mayCreateLog stays set until the broker has received it, unless the topic was deleted
// and created again in between. The changes that waited for the older role now wait for the merged one.
func newerRole(older, newer role) role {
	if older.mayCreateLog && older.topic.id == newer.topic.id {
		newer.mayCreateLog = true
	}
	newer.firstBlockedChange = older.firstBlockedChange
	return newer
}

// deletionEpoch is the leader epoch in a StopReplica request that deletes a replica together with its topic.
// Brokers accept it in any leader epoch, as with Kafka's EpochDuringDelete.
const deletionEpoch = -2

type stop struct {
	leaderEpoch int32
	remove      bool // also delete the replica's log
	// roleMayCreateLog is set if this stop has replaced an unsent role that had mayCreateLog. The broker has then not created the
	// log yet. If a new role replaces the stop in turn, that role needs the permission too, and takes it from here.
	roleMayCreateLog bool
}

// deletesTopic reports whether the stop is part of a topic's deletion. A reassignment deletes replicas too, but with the real epoch.
func (s stop) deletesTopic() bool { return s.remove && s.leaderEpoch == deletionEpoch }

// newerStop merges two StopReplica updates of one partition. A deletion stays a deletion
// until the broker has confirmed it.
func newerStop(older, newer stop) stop {
	newer.roleMayCreateLog = newer.roleMayCreateLog || older.roleMayCreateLog
	if older.remove && !newer.remove {
		newer.remove = true
		newer.leaderEpoch = older.leaderEpoch
	}
	return newer
}
