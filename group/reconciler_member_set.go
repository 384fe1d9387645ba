package group

import (
	"maps"
	"slices"
	"strings"
)

// This file keeps the members of a consumer group or streams group, and knows which of them holds each item.

// owners tracks which members hold each item. A member holds an item that
// it is assigned or has yet to revoke.
type owners[T, M any] interface {
	// availableTo reports whether the other members allow m to get an item that it is not assigned.
	availableTo(m M, id T) bool
	hold(m M, id T)
	release(m M, id T)
	// reset frees the memory when nothing is held.
	reset()
}

// reconcilingMembers holds the members of a reconciler, and tracks the items that they hold.
type reconcilingMembers[T assignable[T], M reconcilingMember[T]] struct {
	byID        map[string]M
	owners      owners[T, M]
	heldCount   int        // the number of items that members are assigned or have yet to revoke
	settled     int        // the number of members that have all of their newest target assignment
	targetEpoch int32      // the epoch of the newest targets
	memory      memorySize // the memory of the members, without their items
}

// sorted returns the members by id.
func (s *reconcilingMembers[T, M]) sorted() []M {
	return slices.SortedFunc(maps.Values(s.byID), s.compare)
}

func (*reconcilingMembers[T, M]) compare(a, b M) int {
	return strings.Compare(a.common().id, b.common().id)
}

// copyMembers returns copies of the members, which can be read without the group's lock.
func copyMembers[M any](byID map[string]*M) []M {
	list := make([]M, 0, len(byID))
	for _, m := range byID {
		list = append(list, *m)
	}
	return list
}

// contains reports whether member is still a member.
func (s *reconcilingMembers[T, M]) contains(member M) bool {
	return s.byID[member.common().id] == member
}

// uncountedProgress returns a progress that adds nothing to heldCount or to settled. It has no items, and its state is an arbitrary
// one other than reconciled.
func (*reconcilingMembers[T, M]) uncountedProgress() memberProgress[T] {
	return memberProgress[T]{state: awaitsRelease}
}

// insert adds a member with its current assignment. The items must be available.
func (s *reconcilingMembers[T, M]) insert(member M) {
	s.index(member)
	// setProgress counts the difference between two progresses. To have all of this one counted, start from nothing.
	actual := member.common().memberProgress
	member.common().memberProgress = s.uncountedProgress()
	s.setProgress(member, actual)
}

// remove removes a member and frees its items.
func (s *reconcilingMembers[T, M]) remove(member M) {
	s.setProgress(member, s.uncountedProgress())
	s.unindex(member)
	if len(s.byID) == 0 {
		s.byID = map[string]M{} // maps do not shrink
		s.owners.reset()
	}
}

// index adds a member to byID and counts its memory. Call unindex before each change of a member's
// id or of other fields that take memory, and index after it.
func (s *reconcilingMembers[T, M]) index(member M) {
	s.byID[member.common().id] = member
	s.memory += member.memory()
}

func (s *reconcilingMembers[T, M]) unindex(member M) {
	delete(s.byID, member.common().id)
	s.memory -= member.memory()
}

func (s *reconcilingMembers[T, M]) isSettled(m *assignee[T]) bool {
	return m.state == reconciled && m.epoch == s.targetEpoch
}

// setProgress changes a member's current assignment and epoch. New items must be available.
func (s *reconcilingMembers[T, M]) setProgress(member M, next memberProgress[T]) {
	m := member.common()
	if s.isSettled(m) {
		s.settled--
	}
	if !slices.Equal(m.assigned, next.assigned) || !slices.Equal(m.revoking, next.revoking) {
		// Release the items that only the old progress has, and hold those that only the new one has.
		m.eachNotIn(&next, func(id T) { s.owners.release(member, id) })
		next.eachNotIn(&m.memberProgress, func(id T) { s.owners.hold(member, id) })
		s.heldCount += len(next.assigned) + len(next.revoking) - len(m.assigned) - len(m.revoking)
	}
	// The previous coordinator may have given the member a newer epoch without storing it. After the group is
	// loaded from the log, the member may therefore send any epoch up to loadedTargetEpoch. That ends here,
	// because this coordinator now sets the member's epoch.
	m.loadedTargetEpoch = 0
	m.memberProgress = next
	if s.isSettled(m) {
		s.settled++
	}
}

// setTargetEpoch sets the epoch of new targets.
func (s *reconcilingMembers[T, M]) setTargetEpoch(epoch int32) {
	s.targetEpoch = epoch
	s.settled = 0
	for _, member := range s.byID {
		if s.isSettled(member.common()) {
			s.settled++
		}
	}
}
