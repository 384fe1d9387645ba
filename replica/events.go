package replica

import (
	"sync"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Role is a broker's role in a partition.
type Role int8

const (
	None Role = iota // not hosted here, or not any more
	Leader
	Follower
)

// Cause is the reason for a role change.
type Cause int8

const (
	LeaderAndISR    Cause = iota // a LeaderAndIsr request
	Deleted                      // a StopReplica request with deletion
	FailedDirectory              // its log directory has failed
)

// RoleEvent is a change of this broker's role in a partition.
type RoleEvent struct {
	Partition protocol.TopicPartition
	Role      Role
	Epoch     int32 // leader epoch; after a deletion or a failure the last known one
	Cause     Cause
}

// events calls the subscribers in the order of the events, without holding a partition's lock.
// The goroutine that adds an event delivers it, unless another goroutine is already delivering.
// So subscribers are never called concurrently.
type events struct {
	mu          sync.Mutex
	subscribers []func(RoleEvent)
	queue       []RoleEvent
	delivering  bool
}

// Subscribe calls f for each later role change, one at a time. f must not block for long,
// because the controller's requests wait for it.
func (r *Replicas) Subscribe(f func(RoleEvent)) {
	r.events.mu.Lock()
	defer r.events.mu.Unlock()
	r.events.subscribers = append(r.events.subscribers, f)
}

func (e *events) add(event RoleEvent) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.queue = append(e.queue, event)
}

func (e *events) deliver() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.delivering {
		return
	}
	e.delivering = true
	for len(e.queue) > 0 {
		batch, subscribers := e.queue, e.subscribers
		e.queue = nil
		e.mu.Unlock()
		for _, event := range batch {
			for _, f := range subscribers {
				f(event)
			}
		}
		e.mu.Lock()
	}
	e.delivering = false
}

// announce starts or stops fetching after a role change, and adds the event for subscribers. It
// does nothing if next is nil. The caller holds p.role.changeMu.
func (r *Replicas) announce(p *Partition, next *role) {
	r.assign(p, next)
	switch {
	case next == nil, next.leader < 0 && next.gone == nil:
		return
	case next.pendingElection != nil:
		r.elections.add(p, next)
		return
	}
	event := RoleEvent{Partition: p.tp, Role: Follower, Epoch: next.leaderEpoch}
	switch {
	case next.gone != nil:
		event.Role, event.Cause = None, FailedDirectory
	case next.leads():
		event.Role = Leader
	case next.leading: // the disk responded too late
		event.Role, event.Cause = None, FailedDirectory
	}
	r.events.add(event)
}

// assign starts or stops fetching the partition if its role has changed.
func (r *Replicas) assign(p *Partition, next *role) {
	if next != nil && r.fetchers != nil {
		r.fetchers.assign(p, next)
	}
}
