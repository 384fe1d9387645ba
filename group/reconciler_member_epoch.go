package group

import (
	"iter"
)

// This file compares what a client reports, its member epoch and its items, with the coordinator's own state of the member (an
// assignee).

// memberReport is what a request says about a member's progress.
type memberReport[T assignable[T]] struct {
	epoch      int32         // the member epoch that the client knows
	owned      ownedItems[T] // nil if the client does not say
	connection uint64        // the connection of the request
}

// ownedItems are the items that a client says it has, as its request lists them.
type ownedItems[T any] interface{ all() iter.Seq[T] }

// acceptsEpoch reports whether the epoch in a heartbeat is valid for the member. These epochs are valid:
//
//   - that of a join, and the member's current one;
//   - a later one that may have been lost when the group moved to this coordinator;
//   - the previous one, if the response with the current one seems to have been lost.
func (m *assignee[T]) acceptsEpoch(r *memberReport[T]) bool {
	switch {
	case r.epoch == joinEpoch, r.epoch == m.epoch, m.mayHaveEpoch(r.epoch):
		return true
	case r.epoch != m.previousEpoch: // an unknown epoch
		return false
	case m.epoch <= joinEpoch: // the member has not joined, or has left
		return false
	case r.owned != nil: // as in Kafka, assume a lost response if the client owns only items that are still assigned to it
		return m.assigned.containsAll(r.owned.all())
	}
	// The client does not list its items. Assume a lost response if it has reconnected since its assignment was sent.
	return r.connection != m.confirmedConnection
}

// mayHaveEpoch matters after a fail-over of the coordinator. It reports whether the previous coordinator could have given the member
// this epoch without storing it.
//
// A coordinator may send a member a new epoch before it stores the epoch, if the member's items stay the same. But it always stores
// the target assignment of that epoch first. So the epoch is at most loadedTargetEpoch: that of the target assignment which this
// coordinator found in the log.
func (m *assignee[T]) mayHaveEpoch(epoch int32) bool {
	return m.isReconciled() && m.epoch < epoch && epoch <= m.loadedTargetEpoch
}

// stillRevoking reports whether the client is possibly still using an item that it was told to give up.
func (m *assignee[T]) stillRevoking(r *memberReport[T]) bool {
	return m.state == mustRevoke && r.mayOwn(m.revoking)
}

// mayOwn reports whether the client is possibly still using one of the items: it lists one, or it sends no list.
func (r *memberReport[T]) mayOwn(items assignmentOf[T]) bool {
	return len(items) > 0 && (r.owned == nil || items.containsAny(r.owned.all()))
}

// hasHadSince reports whether the member has had an item without a break since an epoch. If so, it is allowed to commit
// offsets for the item with that older epoch.
func (m *assignee[T]) hasHadSince(id T, epoch int32) bool {
	list := m.assigned
	if !list.has(id) {
		list = m.revoking
	}
	at, found := list.find(id)
	return found && list[at].epoch <= epoch // an item's epoch is the one in which the member got it
}
