package group

import (
	"cmp"
	"context"
	"time"
)

// This file runs the assignor of a consumer group or streams group. One run is a job.
//
// A small job runs within the step of a heartbeat. A large one runs in the background, and the heartbeat waits (awaitJob).
// setTarget and completeTargets store the result, and endJob continues the heartbeat.

// maxInlineAssignment is the largest sum of members, topics and items for which the assignor
// runs within a step. A larger group would hold its lock too long, and that would delay other groups too: the goroutine that
// acknowledges a batch of records needs the locks of all groups in that batch.
const maxInlineAssignment = 2000

// runningJob is a run of the assignor in the background.
type runningJob[M any] struct {
	work    backgroundWork
	waiting *waitingHeartbeat[M] // the heartbeat that has started it, or nil
}

// waitingHeartbeat is a heartbeat that waits for the assignor.
type waitingHeartbeat[M any] struct {
	member   M
	id       string          // the member's id when the heartbeat began to wait
	position journalPosition // the member's journal position when the heartbeat began to wait
	response durableResponse
	// advance continues the heartbeat and fills in the response. It returns the position that the response waits for.
	advance func(now time.Time) journalPosition
}

// assignmentDue reports whether the targets are out of date, and the assignor may run.
func (r *reconciler[T, M]) assignmentDue(now time.Time) bool {
	if r.epoch == r.members.targetEpoch || r.job != nil { // the targets are those of the group epoch, or a job is running
		return false
	}
	since := now.UnixMilli() - r.assignedMS
	clockWentBack := since < 0
	return clockWentBack || since >= r.membershipConfig().AssignmentInterval.Milliseconds()
}

// reserve makes the group's size count the memory for an assignment of this many items, before the assignor computes it. The
// reservation lasts until the next call, or until the group is empty. reserve returns false if it would exceed the free memory.
func (r *reconciler[T, M]) reserve(items int, itemSize memorySize, free freeMemory, fx *effects) bool {
	if !free.admitGrowth(memorySize(items-r.reservedItems)*itemSize, fx) {
		return false
	}
	r.reservedItems = items
	return true
}

// runAssignor computes a small job at once. It starts a large job in the background, and then
// returns true. size is the sum of members, topics and items.
func (r *reconciler[T, M]) runAssignor(work backgroundWork, size int, fx *effects) (started bool) {
	if size <= cmp.Or(r.limits.Env.inlineAssignment, maxInlineAssignment) {
		var noCoordinator *Coordinator // other kinds of background work need it, but an assignor does not
		work.compute(context.Background(), noCoordinator)
		return false
	}
	r.job = &runningJob[M]{work: work}
	fx.Do(backgroundAction{work})
	return true
}

// isRunning reports whether this work is the group's current run of the assignor in the background.
func (r *reconciler[T, M]) isRunning(work backgroundWork) bool {
	return r.job != nil && r.job.work == work
}

// awaitJob makes a heartbeat wait for the job that it has started.
func (r *reconciler[T, M]) awaitJob(m M, response durableResponse, advance func(time.Time) journalPosition) {
	r.job.waiting = &waitingHeartbeat[M]{
		member:   m,
		id:       m.common().id,
		position: m.common().awaitedPosition,
		response: response,
		advance:  advance,
	}
}

// setTarget stores a new target, unless its member has gone since the assignor began.
func (r *reconciler[T, M]) setTarget(m M, target assignmentOf[T]) {
	if r.members.contains(m) {
		m.common().target = target
		r.journal.writeTarget(m)
	}
}

// completeTargets stores the epoch of the new targets. Call it after setTarget has stored all of
// them. If members have joined or left since the assignor began, the group epoch is already higher,
// and the assignor runs again.
func (r *reconciler[T, M]) completeTargets(now time.Time, epoch int32) {
	r.members.setTargetEpoch(epoch)
	r.assignedMS = now.UnixMilli()
	r.journal.writeTargetEpoch(epoch, r.assignedMS)
}

// endJob continues the heartbeat that has waited for the assignor. Call it after the targets have been stored.
func (r *reconciler[T, M]) endJob(now time.Time, fx *effects) {
	w := r.job.waiting
	r.job = nil
	if w == nil {
		return
	}
	switch m := w.member.common(); {
	case !r.members.contains(w.member) || m.id != w.id: // the member has left, or has got another id
		respondWithError(w.response, errUnknownMember, fx)
	case m.awaitedPosition != w.position:
		// The member has a newer record, so its client has sent another request meanwhile. The waiting heartbeat is out of date.
		// Clients retry after errLoading.
		respondWithError(w.response, errLoading, fx)
	default:
		position := w.advance(now)
		r.journal.runWhenDurable(position, w.response, fx)
	}
}
