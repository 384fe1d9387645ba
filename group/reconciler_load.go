package group

// This file holds the records of a consumer group or streams group while they are loaded from __consumer_offsets.

// storedReconciler is what both kinds of group have in the log. Compaction may leave its records in any order. The profiles of the
// members have the type P.
type storedReconciler[T assignable[T], P any] struct {
	records     recordSet
	targetEpoch int32
	assignedMS  int64 // when the targets were computed
	members     map[string]storedAssignee[T, P]
}

// storedAssignee is a member as it is in the log.
type storedAssignee[T assignable[T], P any] struct {
	records     recordSet
	profile     P
	target      assignmentOf[T]
	progress    memberProgress[T]
	hasProgress bool // the log has the record of the progress
}

// recordSet says which kinds of record exist. It has one bit for each key version.
type recordSet uint32

func (s *recordSet) set(version int16, exists bool) {
	*s &^= 1 << version
	if exists {
		*s |= 1 << version
	}
}

func (s recordSet) has(version int16) bool { return s&(1<<version) != 0 }

// storeMember stores m, to which the caller has just applied the record with this key. hasValue is false if that record
// is a tombstone. A member that has no records left is deleted.
func (s *storedReconciler[T, P]) storeMember(key recordKey, m storedAssignee[T, P], hasValue bool) {
	m.records.set(key.version, hasValue)
	if m.records == 0 {
		delete(s.members, string(key.member))
		return
	}
	if s.members == nil {
		s.members = map[string]storedAssignee[T, P]{}
	}
	s.members[string(key.member)] = m
}

// targetAndProgress builds a member's assignee, the part that the reconciler uses, from its records.
func (m *storedAssignee[T, P]) targetAndProgress(id string) assignee[T] {
	a := newAssignee[T](id)
	a.target = m.target
	if m.hasProgress {
		a.memberProgress = m.progress
	}
	return a
}
