package group

import (
	"slices"
	"time"
)

// This file moves a member of a consumer group or streams group towards its target assignment. A memberReport is what a heartbeat says:
// the epoch that the client knows, and the items that it owns.
//
// The response to a member's heartbeat normally waits until that member's records are durable.

// staysUnchanged reports whether reconciling would leave the member as it is. Either it has not finished a
// revocation, or it has nothing to revoke and nothing to receive.
func (r *reconciler[T, M]) staysUnchanged(member M, report *memberReport[T]) bool {
	return member.common().stillRevoking(report) || r.members.nothingToReconcile(member)
}

// moveTo replaces a member's present progress by next, and writes it to the journal. It reports whether the
// assigned items have changed.
func (r *reconciler[T, M]) moveTo(now time.Time, member M, next memberProgress[T], report *memberReport[T]) bool {
	m := member.common()
	isAssignmentChanged := !slices.Equal(next.assigned, m.assigned)
	if !isAssignmentChanged && next.epoch == m.epoch && next.state == m.state && slices.Equal(next.revoking, m.revoking) {
		return false
	}
	// The response with the new epoch may get lost, so a heartbeat with previousEpoch is still accepted.
	if report.epoch > 0 {
		next.previousEpoch = report.epoch // the epoch that the client knows, which is below m.epoch if a response was lost before
	} else {
		next.previousEpoch = m.epoch // the client is joining, and knows no epoch
	}
	switch {
	case next.state != mustRevoke: // nothing is left to revoke
		m.revokeDeadline = time.Time{}
	case m.stillRevoking(report): // an earlier revocation is unfinished, and keeps its deadline
	default: // a new revocation begins
		m.revokeDeadline = now.Add(member.revocationTimeout())
	}
	// If only the epoch changes, the response need not wait for the record. Should the record be lost, the next coordinator takes
	// the epoch from the member's heartbeat (adoptEpoch). A consumer group can also have members with the classic protocol. Their
	// epochs are not adopted, so their responses always wait.
	isOnlyEpochChanged := !isAssignmentChanged && m.isReconciled() && next.state == reconciled
	mayWriteLater := isOnlyEpochChanged && !member.isClassic()
	r.members.setProgress(member, next)
	if mayWriteLater {
		r.journal.writeProgressLater(now, member)
	} else {
		r.journal.writeProgress(member)
	}
	return isAssignmentChanged
}

// adoptEpoch stores the epoch from a member's heartbeat, if the previous coordinator gave the
// member that epoch but did not store it.
func (r *reconciler[T, M]) adoptEpoch(member M, epoch int32) {
	m := member.common()
	if !m.mayHaveEpoch(epoch) {
		return
	}
	next := m.memberProgress
	next.previousEpoch = m.epoch
	next.epoch = epoch
	r.members.setProgress(member, next)
	r.journal.writeProgress(member)
}
