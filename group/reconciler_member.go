package group

import (
	"time"
)

// This file has the state of a member that consumer groups and streams groups share. The member moves towards its target with its
// heartbeats: it first revokes what is not in the target, and then gets the target's epoch.

// The epochs with which a member joins and leaves.
const (
	joinEpoch        int32 = 0
	leaveEpoch       int32 = -1
	staticLeaveEpoch int32 = -2 // a static member leaves, and keeps its partitions for its return
)

// reconciliation says how far a member is on the way to its target. The numbers are stored in a consumer group's records.
type reconciliation int8

const (
	reconciled    reconciliation = iota // the member has all of its target at its epoch
	mustRevoke                          // the member must revoke items before it gets the next epoch
	awaitsRelease                       // the member waits until other members release items of its target
)

// reconcilingMember is a member of a consumer group or of a streams group.
type reconcilingMember[T assignable[T]] interface {
	comparable
	common() *assignee[T] // the fields that both kinds of members have
	memberRules
}

// memberRules has the methods that differ between consumers and streams members.
type memberRules interface {
	// isClassic reports whether the member uses the classic protocol.
	isClassic() bool
	// revocationTimeout is how long the member is allowed to take to give up items.
	revocationTimeout() time.Duration
	// nextTimeout returns the member's earliest deadline, and why it is removed then.
	nextTimeout() (at time.Time, reason string)
	// cause describes for the log why the member has caused a rebalance or was removed.
	cause(reason, clientReason string) cause
	// memory estimates the member's memory, without its items.
	memory() memorySize

	// These encode the member's three records in __consumer_offsets: its profile, its target, and its progress.
	encodeProfile() []byte
	encodeTarget() []byte
	encodeProgress() []byte
}

// assignee is the state that consumers and streams members have in common.
type assignee[T assignable[T]] struct {
	id     string
	target assignmentOf[T]
	memberProgress[T]

	// awaitedPosition is a position in the journal, the queue of records that the group writes to the log. The member's responses
	// wait until the records up to there are durable.
	awaitedPosition journalPosition
	// confirmedConnection is the number of the connection on which this coordinator has sent the member its assignment, or seen
	// that the member has it. Otherwise it is noConnection.
	confirmedConnection uint64

	// loadedTargetEpoch is the epoch that the target assignment had when this coordinator loaded the group; see mayHaveEpoch. It
	// is 0 once the member's progress has changed.
	loadedTargetEpoch int32

	sessionDeadline time.Time
	revokeDeadline  time.Time // zero unless the state is mustRevoke
}

const noConnection = 0 // connections are numbered from 1

// memberProgress is a member's current assignment, with its epoch.
type memberProgress[T assignable[T]] struct {
	epoch, previousEpoch int32
	state                reconciliation
	assigned, revoking   assignmentOf[T]
}

// eachNotIn calls f for each item that p holds and other does not hold. An item is held if it is
// assigned or being revoked.
func (p *memberProgress[T]) eachNotIn(other *memberProgress[T], f func(T)) {
	for _, list := range [...]assignmentOf[T]{p.assigned, p.revoking} {
		for _, item := range list {
			if !other.assigned.has(item.id) && !other.revoking.has(item.id) {
				f(item.id)
			}
		}
	}
}

func newAssignee[T assignable[T]](id string) assignee[T] {
	return assignee[T]{id: id, memberProgress: memberProgress[T]{previousEpoch: -1}}
}

//lint:ignore U1000 the reconciler calls it through reconcilingMember
func (m *assignee[T]) common() *assignee[T] { return m }

func (m *assignee[T]) nextTimeout() (at time.Time, reason string) {
	if isSetAndNotAfter(m.revokeDeadline, m.sessionDeadline) {
		return m.revokeDeadline, reasonNotRevoked
	}
	return m.sessionDeadline, reasonSessionTimeout
}

// isReconciled reports whether the member has joined and is fully reconciled at its own epoch.
func (m *assignee[T]) isReconciled() bool { return m.epoch > joinEpoch && m.state == reconciled }
