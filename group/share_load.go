package group

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// This file rebuilds a share group from its records in __consumer_offsets. The group has three records of its own, and three for each
// member: its subscription (keyShareMember), its target assignment (keyShareTarget), and its current one (keyShareCurrent).

// storedShare is a share group as it is in the log. Compaction may leave the records in any order,
// so each record must be valid by itself.
type storedShare struct {
	shareEpochs
	members       map[string]*shareMember
	listedTopics  sharePartitions
	missingTopics []string
	keys          map[storedShareKey]struct{} // the records that exist
}

type storedShareKey struct {
	recordType int16 // the version of the key, such as keyShareMember
	member     string
}

// replayShare applies one record to a group that is being loaded from the log. before is the group so far, or nil. A nil value
// is a tombstone. The result is nil if no record of the group is left.
func replayShare(before storedMembership, key recordKey, value []byte) (storedMembership, error) {
	s, _ := before.(*storedShare)
	if s == nil {
		s = &storedShare{shareEpochs: firstShareEpochs, members: map[string]*shareMember{}, keys: map[storedShareKey]struct{}{}}
	}
	storedKey := storedShareKey{key.version, string(key.member)}
	if value != nil {
		err := s.add(storedKey, value)
		return s, err
	}
	s.remove(storedKey)
	if len(s.keys) == 0 {
		return nil, nil
	}
	return s, nil
}

// add applies a value. It changes nothing if the value is malformed.
func (s *storedShare) add(k storedShareKey, value []byte) error {
	// Decode into copies, and store them only at the end.
	epochs := s.shareEpochs
	listedTopics := s.listedTopics
	missingTopics := s.missingTopics
	m := shareMember{id: k.member}
	if known := s.members[k.member]; known != nil {
		m = *known
	}
	valueVersion, r := openValue(value)
	switch k.recordType {
	case keyShareMember:
		m.rack = nullableString(r.NullableString())
		m.clientID = string(r.String())
		m.clientHost = string(r.String())
		m.topics = make([]string, r.ArrayLen(1))
		for i := range m.topics {
			m.topics[i] = string(r.String())
		}
		slices.Sort(m.topics)
		m.topics = slices.Compact(m.topics)
	case keyShareGroup:
		epochs.epoch = r.Int32()
		epochs.hash = r.Int64()
	case keyShareTargetEpoch:
		// The time in the tagged field is not read. It serves to keep a minimum interval between two assignments, and the first
		// assignment after a load is allowed at once.
		epochs.targetEpoch = r.Int32()
	case keyShareTarget:
		m.target = readShareTopics(&r)
	case keyShareCurrent:
		m.epoch = r.Int32()
		m.previousEpoch = r.Int32()
		r.Int8() // the member's state
		m.assigned = readShareTopics(&r)
	case keySharePartitions:
		listedTopics = readSharePartitions(&r)
		missingTopics = nil
	}
	r.Tags(func(tag int, field []byte) bool {
		if k.recordType == keySharePartitions && tag == missingTopicsTag {
			missingTopics = strings.Split(string(field), ",")
		}
		return true
	})
	if r.Failed() || valueVersion != 0 {
		return fmt.Errorf("value %x of a key of version %d: %w", value[:min(len(value), 64)], k.recordType, errRecord)
	}
	s.shareEpochs = epochs
	s.listedTopics = listedTopics
	s.missingTopics = missingTopics
	s.keys[k] = struct{}{}
	if keyHasMember(k.recordType) {
		s.members[m.id] = &m
	}
	return nil
}

// remove applies a tombstone. The group's two epochs keep their values, even if their records are deleted.
func (s *storedShare) remove(k storedShareKey) {
	delete(s.keys, k)
	if k.recordType == keySharePartitions {
		s.listedTopics = nil
		s.missingTopics = nil
	}
	if m := s.members[k.member]; keyHasMember(k.recordType) && m != nil {
		s.removeMemberRecord(m, k.recordType)
	}
}

// removeMemberRecord applies the tombstone of one of a member's records. The member itself, with its subscription, stays until
// its last record is gone.
func (s *storedShare) removeMemberRecord(m *shareMember, recordType int16) {
	hasRecords := s.has(keyShareMember, m.id) || s.has(keyShareTarget, m.id) || s.has(keyShareCurrent, m.id)
	if !hasRecords {
		delete(s.members, m.id)
		return
	}
	switch recordType {
	case keyShareTarget:
		m.target = nil
	case keyShareCurrent:
		m.epoch = 0
		m.previousEpoch = 0
		m.assigned = nil
	}
}

func (s *storedShare) has(recordType int16, member string) bool {
	_, has := s.keys[storedShareKey{recordType, member}]
	return has
}

// restore returns the live group, after all records are replayed. If one of a member's records is missing, its fields have
// zero values. Such a member sends its subscription when it joins again, or is removed when its
// session ends.
func (s *storedShare) restore(groupID string, limits *Limits, _ time.Time) membership {
	m := newShareMembership(groupID, limits.Env)
	m.shareEpochs = s.shareEpochs
	m.members = maps.Clone(s.members)
	m.epoch = max(m.epoch, m.targetEpoch) // the two come from separate records, and the group's epoch must not be the lower one
	maps.Copy(m.states.listedTopics, s.listedTopics)
	m.states.missingTopics = s.missingTopics
	m.states.recount()
	for _, member := range m.members {
		m.memory += member.size()
	}
	return m
}
