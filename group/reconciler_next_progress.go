package group

import (
	"slices"
)

// A member of a consumer group or streams group moves towards its target assignment in stages, as in KIP-848. This file decides the
// next one, and changes nothing. A member is in the state mustRevoke while it has items to give up, awaitsRelease while others still
// hold items of its target, and otherwise reconciled.

// nextProgress returns the next state of a member that has completed all earlier revocations. The
// member must first revoke the items that are not in its target. Only then does it get the target
// epoch and the target's available items.
//
// The parameter target is the member's target. For a consumer, it lacks the topics that the member no longer subscribes to.
func (s *reconcilingMembers[T, M]) nextProgress(member M, target assignmentOf[T], report *memberReport[T]) memberProgress[T] {
	m := member.common()
	if m.assigned.sameItems(target) { // as for most members of a large group
		return memberProgress[T]{epoch: s.targetEpoch, state: reconciled, assigned: m.assigned}
	}
	keep := m.assigned.filter(target.has)
	// The member must revoke its other items, unless its heartbeat (report) shows that it uses none of them.
	if revoke := m.assigned.without(keep); report.mayOwn(revoke) {
		return memberProgress[T]{epoch: m.epoch, state: mustRevoke, assigned: keep, revoking: revoke}
	}
	missing := target.without(keep)
	available := missing.filter(func(id T) bool { return s.owners.availableTo(member, id) })
	added := available.withEpoch(s.targetEpoch)
	next := memberProgress[T]{epoch: s.targetEpoch, state: reconciled, assigned: keep.with(added)}
	if len(available) < len(missing) {
		next.state = awaitsRelease
	}
	return next
}

// nothingToReconcile reports whether reconciling would leave the member as it is: it has the target epoch, has
// nothing to revoke, and no missing item of its target is available.
func (s *reconcilingMembers[T, M]) nothingToReconcile(member M) bool {
	m := member.common()
	if m.state == mustRevoke || m.epoch != s.targetEpoch {
		return false
	}
	if m.state == reconciled {
		return true
	}
	return s.mustKeepWaiting(member)
}

// mustKeepWaiting reports whether a member still lacks items of its target, and none of those is available.
func (s *reconcilingMembers[T, M]) mustKeepWaiting(member M) bool {
	m := member.common()
	lacksItems := len(m.assigned) < len(m.target)
	canGet := func(p assignedItem[T]) bool { return s.owners.availableTo(member, p.id) && !m.assigned.has(p.id) }
	return lacksItems && !slices.ContainsFunc(m.target, canGet)
}
