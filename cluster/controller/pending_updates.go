package controller

import (
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
)

// pendingUpdates holds the roles, stops and changes that one broker has not received from the controller yet. For each replica, only
// the newest role or stop is kept. The changes are numbered in their order.
//
// Whenever a broker has too many pending changes, a whole state replaces them. The memory is therefore bounded by the number of
// partitions, including those deleted in the meantime.
//
// The roles are sent before a whole state, which must not direct clients to a leader that does not know its role yet. Only a broker
// that has just registered gets the whole state first, as it would from Kafka's controller. If it knew only its own topics, its clients
// would believe that the other topics do not exist, and consumers would stop reading them.
//
// update_batch.go takes the updates out as requests. pendingUpdates is not safe for concurrent use; the broker's outbox locks it.
type pendingUpdates struct {
	broker          int32
	inParts         bool // the broker accepts a whole state that is divided into several requests
	batchPartitions int  // limits the number of partitions in a request with states

	brokersChanged     bool // the list of live brokers must be sent
	roles              orderedMap[protocol.TopicPartition, role]
	newPartitions      orderedMap[protocol.TopicPartition, struct{}] // the keys in roles whose partitions are new; they are sent first
	stops              orderedMap[protocol.TopicPartition, stop]
	states             pendingStates
	nextKind           requestKind // the kind of request whose turn is next; see takeNextKind
	rolesAndStopsSizer batchSizer  // limits the size of LeaderAndIsr and StopReplica requests, which create or delete logs

	// initialStateQueued is set when the method begin has added the first whole state and the initial roles, which cover everything
	// that happened before. Until then the broker receives only the list of live brokers.
	initialStateQueued bool
	// initialRoles are kept apart from p.roles, because a list needs less memory, and a new controller holds them for all brokers at once.
	initialRoles []role
	// wholeTransfer is the pending whole state with the progress of sending it, or nil. It is sent before all later changes.
	wholeTransfer *transfer
	// justRegistered is set from the broker's registration until it has received a whole state.
	justRegistered bool
	// allRolesDue is set whenever a whole state is queued. The next LeaderAndIsr request then has all pending roles, without a size
	// limit. A Kafka broker also depends on that: it treats its first LeaderAndIsr request as the complete list of its partitions.
	// It checkpoints their high watermarks, and drops all others.
	allRolesDue bool
}

func (p *pendingUpdates) begin(w *wholeState, roles []role) {
	p.initialStateQueued = true
	p.initialRoles = roles
	p.replaceStates(w)
}

func (p *pendingUpdates) replaceStates(w *wholeState) {
	p.wholeTransfer = newTransfer(w, p.inParts, p.batchPartitions)
	p.states.dropUpTo(w.number)
	p.allRolesDue = true
}

// waitsForRole reports whether a change must wait, because the broker has not yet received the role for one of the change's
// partitions. Otherwise clients could be directed to a leader that does not know that it leads.
//
// A role that was added together with change 7 blocks the changes from 7 on. It does not block change 6, which could otherwise
// wait for ever while its partitions keep getting new roles.
func (p *pendingUpdates) waitsForRole(c *stateChange) bool {
	if p.roles.len() == 0 {
		return false
	}
	// Roles are sent in order, so the search begins with the last partition, whose role is the most likely to be pending.
	for _, replica := range slices.Backward(c.replicas) {
		if replica.broker != p.broker {
			continue
		}
		r, waiting := p.roles.get(protocol.TopicPartition{Topic: c.topic.name, Partition: replica.partition})
		if waiting && c.number >= r.firstBlockedChange {
			return true
		}
	}
	return false
}
