package controller

import (
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// partitionUpdate is the state of one partition as brokers receive it. It is immutable and
// shared by all outboxes.
type partitionUpdate struct {
	protocol.TopicPartition
	topicID    protocol.TopicID
	state      zkmeta.PartitionState
	zkVersion  int32
	assignment zkmeta.ReplicaAssignment
	offline    []int32 // replicas that are offline
	deleting   bool    // the topic is being deleted
}

// deletionEpoch is the leader epoch in a StopReplica request that deletes a replica.
// Brokers accept it in any leader epoch, as with Kafka's EpochDuringDelete.
const deletionEpoch = -2

// role is one partition in a LeaderAndIsr request.
type role struct {
	*partitionUpdate
	isNew bool // the broker may create the replica, in any log directory
}

// stop is one partition in a StopReplica request.
type stop struct {
	leaderEpoch int32
	remove      bool // also delete the replica's log
	wasNew      bool // this update replaced a role with isNew that the broker has not received
}

// isFinal reports whether the topic is being deleted.
func (s stop) isFinal() bool { return s.remove && s.leaderEpoch == deletionEpoch }

// pendingUpdates holds the updates that one broker has not received yet: the newest state
// of each partition. If a broker does not respond, its memory use is bounded by the number
// of partitions, including those deleted in the meantime.
//
// pendingUpdates is not safe for concurrent use; the outbox locks it.
type pendingUpdates struct {
	brokers       bool // the set of live brokers has changed
	roles         orderedMap[protocol.TopicPartition, role]
	created       orderedMap[protocol.TopicPartition, struct{}] // the keys in roles whose partitions are new
	deletedStates topicStates                                   // UpdateMetadata for deleted partitions
	newTopics     topicStates                                   // UpdateMetadata for new topics, which clients wait for
	states        topicStates                                   // UpdateMetadata for all other partitions
	stops         orderedMap[protocol.TopicPartition, stop]
	lastKind      requestKind // kind of the last batch
	logs          pace        // of LeaderAndIsr and StopReplica

	// incomplete is set until the controller has added all initial updates. Until then the
	// broker receives only the live brokers.
	incomplete bool
	// justRegistered is set if the broker has just registered and knows no topic. Its first
	// request is then an UpdateMetadata with all partitions, as with Kafka's controller.
	// With only some of the topics, its clients would believe that the others do not exist,
	// and consumers would stop reading them.
	justRegistered bool
	// fullLeaderAndISR is set if the next LeaderAndIsr request must name every partition
	// that the broker hosts. Kafka's brokers treat the first such request as the complete
	// list: they checkpoint the high watermarks of these partitions and drop all others.
	fullLeaderAndISR bool
	// fullStates holds the states that match that request. They are sent right after it, so clients learn
	// the new leaders at once. Otherwise newer states would replace them, and would wait for their roles.
	fullStates []*partitionUpdate
}

// addRole adds a LeaderAndIsr update. It replaces a pending StopReplica update, unless the topic
// is being deleted: this is final. A replica that a reassignment has removed may be added again.
func (p *pendingUpdates) addRole(u *partitionUpdate, isNew bool) {
	if s, waiting := p.stops.get(u.TopicPartition); waiting {
		if s.isFinal() {
			return
		}
		isNew = isNew || s.wasNew
		p.stops.remove(u.TopicPartition)
	}
	r := role{u, isNew}
	if older, waiting := p.roles.get(u.TopicPartition); waiting {
		r = newerRole(older, r)
	}
	p.roles.put(u.TopicPartition, r)
	if u.state.LeaderEpoch == 0 {
		p.created.put(u.TopicPartition, struct{}{})
	}
}

// addState adds an UpdateMetadata update. The broker need not host the partition.
func (p *pendingUpdates) addState(u *partitionUpdate) {
	if u.deleting {
		p.statesWith(u).remove(u)
		p.deletedStates.put(u)
	} else if !p.deletedStates.has(u) {
		p.statesWith(u).put(u)
	}
}

// statesWith returns where the state of a partition waits: with the others of its topic.
func (p *pendingUpdates) statesWith(u *partitionUpdate) *topicStates {
	if p.newTopics.hasTopic(u) || u.state.LeaderEpoch == 0 && !p.states.hasTopic(u) {
		return &p.newTopics
	}
	return &p.states
}

// addStop adds a StopReplica update. It replaces a pending LeaderAndIsr update.
func (p *pendingUpdates) addStop(tp protocol.TopicPartition, s stop) {
	if r, waiting := p.roles.get(tp); waiting {
		s.wasNew = r.isNew
		p.roles.remove(tp)
		p.created.remove(tp)
	}
	if older, waiting := p.stops.get(tp); waiting {
		s = newerStop(older, s)
	}
	p.stops.put(tp, s)
}

// newerRole merges two roles of one partition. isNew stays set until the broker has
// received it.
func newerRole(older, newer role) role {
	newer.isNew = newer.isNew || older.isNew && older.topicID == newer.topicID
	return newer
}

// newerStop merges two StopReplica updates of one partition. A deletion stays a deletion
// until the broker has confirmed it.
func newerStop(older, newer stop) stop {
	newer.wasNew = newer.wasNew || older.wasNew
	if older.remove && !newer.remove {
		newer.remove, newer.leaderEpoch = true, older.leaderEpoch
	}
	return newer
}
