package group

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/group/topology"
)

// This file loads a streams group from __consumer_offsets. replayStreams collects the group's records in a storedStreams, and
// restore then builds the running group from it.
//
// The group has one record each for its epoch, for the epoch of its target assignment, and for its topology. Each member has
// three: its profile, its target and its progress. The version of a record's key says which of these six it is.

// recordKeys returns the keys of all records of the group, in the order in which they are deleted.
func (s *streamsMembership) recordKeys() [][]byte {
	topologyKey := groupKey(keyStreamsTopology, s.groupID)
	return s.recordKeysWith(topologyKey)
}

// storedStreams is a streams group as it is in the log.
type storedStreams struct {
	storedReconciler[task, streamsProfile]
	group    streamsGroupValue
	topology *topology.Topology
}

// replayStreams applies one record to the group as it was stored before, which may be nil. value is nil for a tombstone.
// The result is nil if the group has no record left.
func replayStreams(before storedMembership, key recordKey, value []byte) (storedMembership, error) {
	stored, _ := before.(*storedStreams)
	if stored == nil {
		stored = &storedStreams{}
	}
	var err error
	if key.hasMember() {
		err = stored.replayMember(key, value)
	} else {
		err = stored.replayGroup(key, value)
	}
	if err != nil {
		return nil, err
	}
	hasGroupRecords := stored.records != 0 // records is a bit set of the key versions that exist
	if !hasGroupRecords && len(stored.members) == 0 {
		return nil, nil
	}
	return stored, nil
}

// The next two methods each apply one record. They change nothing if its value is malformed. Reading the nil value of a
// tombstone is safe, and gives zero values.

func (stored *storedStreams) replayMember(key recordKey, value []byte) error {
	exists := value != nil
	valueVersion, f := openValue(value)
	m := stored.members[string(key.member)] // a copy
	switch key.version {
	case keyStreamsProfile:
		m.profile = readStreamsProfile(&f)
	case keyStreamsTarget:
		m.target = readStreamsTarget(&f)
	case keyStreamsProgress:
		m.progress = readStreamsProgress(&f)
		m.hasProgress = exists
	}
	if err := checkValue(key.version, value, valueVersion, &f); err != nil {
		return err
	}
	stored.storeMember(key, m, exists)
	return nil
}

func (stored *storedStreams) replayGroup(key recordKey, value []byte) error {
	exists := value != nil
	valueVersion, f := openValue(value)
	next := *stored
	switch key.version {
	case keyStreamsGroup:
		next.group = readStreamsGroup(&f)
	case keyStreamsTargetEpoch:
		next.targetEpoch, next.assignedMS = readEpoch(&f)
	case keyStreamsTopology:
		next.topology = readTopology(&f)
	}
	if err := checkValue(key.version, value, valueVersion, &f); err != nil {
		return err
	}
	*stored = next
	stored.records.set(key.version, exists)
	return nil
}

// restore returns the membership that was stored. All sessions and timeouts begin anew.
func (stored *storedStreams) restore(groupID string, limits *Limits, now time.Time) membership {
	// An epoch whose record is missing is 0, and becomes the epoch of a new group.
	s := newStreamsMembership(groupID, limits, max(stored.targetEpoch, firstGroupEpoch))
	s.epoch = max(stored.group.epoch, firstGroupEpoch)
	s.topicsHash = stored.group.topicsHash
	s.standbys = stored.group.standbys
	s.assignedMS = stored.assignedMS
	if stored.records.has(keyStreamsTopology) {
		const noSizeLimit = math.MaxInt
		var noneCheckedBefore *checkedTopology
		s.topology, _ = checkTopology(stored.topology, noneCheckedBefore, noSizeLimit) // the result is nil if the log is damaged
	}
	if s.topology == nil {
		// Drop the members, and mark their records for deletion. They get an error and join again, which brings the topology back.
		for id := range stored.members {
			s.obsolete = append(s.obsolete, s.journal.memberKeys(id)...)
		}
		return s
	}
	// The tasks can run if the coordinator has validated the cluster's topics against the present epoch of the topology.
	s.tasksCanRun = stored.records.has(keyStreamsGroup) && stored.group.validatedTopologyEpoch == s.topology.Epoch
	for _, id := range slices.Sorted(maps.Keys(stored.members)) {
		m := stored.members[id]
		s.add(now, &streamsMember{assignee: m.targetAndProgress(id), streamsProfile: m.profile})
		s.reservedItems += len(m.target) // each assigned task counts towards the coordinator's memory limit
	}
	if len(stored.members) > 0 {
		s.endpoints = nil // the table of the members' endpoints is not stored; nil makes currentEndpoints build it
	}
	return s
}
