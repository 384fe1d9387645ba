package simulator

import (
	"maps"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
)

// roles knows which replicas the brokers take for leaders. It checks that a partition never has two leaders in one epoch.
// Any goroutine may use it.
type roles struct {
	journal *journal

	mu       sync.Mutex
	leaders  map[leadership]int32
	current  map[replicaID]role
	topicIDs map[protocol.TopicPartition]protocol.TopicID
}

// leadership is a leader epoch of a partition.
type leadership struct {
	partition protocol.TopicPartition
	epoch     int32
}

type replicaID struct {
	broker    int32
	partition protocol.TopicPartition
}

// role is the role of a replica, according to its own broker.
type role struct {
	leads   bool
	epoch   int32
	since   time.Time
	changes int // counts the changes of the role, and the restarts of the broker
}

func newRoles(j *journal) *roles {
	return &roles{
		journal:  j,
		leaders:  map[leadership]int32{},
		current:  map[replicaID]role{},
		topicIDs: map[protocol.TopicPartition]protocol.TopicID{},
	}
}

// changed records that a broker has taken a role.
func (r *roles) changed(broker int32, e replica.RoleEvent) {
	leads := e.Role == replica.Leader
	if leads {
		r.sawLeader(broker, leadership{e.Partition, e.Epoch})
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	id := replicaID{broker, e.Partition}
	r.current[id] = role{leads: leads, epoch: e.Epoch, since: time.Now(), changes: r.current[id].changes + 1}
}

// sawTopicID forgets the leaders of a partition if its topic was deleted and created again. The new topic begins with epoch 0.
func (r *roles) sawTopicID(partition protocol.TopicPartition, id protocol.TopicID) {
	if id == (protocol.TopicID{}) { // the broker does not know the id
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if before, known := r.topicIDs[partition]; known && before != id {
		maps.DeleteFunc(r.leaders, func(l leadership, _ int32) bool { return l.partition == partition })
	}
	r.topicIDs[partition] = id
}

// restarted records the start of a broker, which has no roles yet.
func (r *roles) restarted(broker int32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, old := range r.current {
		if id.broker == broker {
			r.current[id] = role{since: time.Now(), changes: old.changes + 1}
		}
	}
}

// sawLeader records that a broker leads in an epoch, by its own word or by a response.
func (r *roles) sawLeader(broker int32, l leadership) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if before, known := r.leaders[l]; known && before != broker {
		r.journal.Violation("partition %v has two leaders in epoch %d, brokers %d and %d", l.partition, l.epoch, before, broker)
	}
	r.leaders[l] = broker
}

// of returns the role of a replica.
func (r *roles) of(broker int32, partition protocol.TopicPartition) role {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.current[replicaID{broker, partition}]
}

// leaderships returns the number of leader epochs that had a leader, in all partitions.
func (r *roles) leaderships() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.leaders)
}
