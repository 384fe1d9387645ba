package group

import (
	"slices"
	"time"
)

// This file writes the records that consumer groups and streams groups have in common.
//
// The group has two records: one with its epoch, and one with the epoch for which the target assignments were computed. Each member
// has three: its profile, its target and its progress.

// keyVersions has the key version of each kind of record. In __consumer_offsets, the version of a key identifies the kind.
type keyVersions struct{ group, targetEpoch, profile, target, progress int16 }

var reconcilerKeys = map[Type]keyVersions{
	Consumer: {
		group:       keyConsumerGroup,
		targetEpoch: keyConsumerTargetEpoch,
		profile:     keyConsumerProfile,
		target:      keyConsumerTarget,
		progress:    keyConsumerProgress,
	},
	Streams: {
		group:       keyStreamsGroup,
		targetEpoch: keyStreamsTargetEpoch,
		profile:     keyStreamsProfile,
		target:      keyStreamsTarget,
		progress:    keyStreamsProgress,
	},
}

// memberJournal has a method to write each kind of record. The embedded journal queues the records, and writes them in order.
// Each member remembers a position in that queue. Its next response waits until the records up to there are durable.
type memberJournal[T assignable[T], M reconcilingMember[T]] struct {
	journal
	groupID string
	keys    keyVersions
}

func (j *memberJournal[T, M]) writeGroup(value []byte) {
	j.add(groupKey(j.keys.group, j.groupID), value)
}

func (j *memberJournal[T, M]) writeTargetEpoch(epoch int32, timeMS int64) {
	j.add(groupKey(j.keys.targetEpoch, j.groupID), encodeEpoch(epoch, timeMS))
}

func (j *memberJournal[T, M]) writeProfile(m M) {
	j.add(memberKey(j.keys.profile, j.groupID, m.common().id), m.encodeProfile())
	m.common().awaitedPosition = j.end()
}

// writeTarget writes a member's target. It does not advance the member's position in the journal,
// because no response contains the target, so none must wait for this record.
func (j *memberJournal[T, M]) writeTarget(m M) {
	j.add(memberKey(j.keys.target, j.groupID, m.common().id), m.encodeTarget())
}

func (j *memberJournal[T, M]) writeProgress(m M) {
	j.add(memberKey(j.keys.progress, j.groupID, m.common().id), m.encodeProgress())
	m.common().awaitedPosition = j.end()
}

// writeProgressLater is like writeProgress, for a member that keeps its items and only gets a new epoch, the target epoch. If
// possible, the record is written later, and the member's response does not wait for it. A rebalance then does not cost a separate
// write for each such member.
//
// A delayed record can be lost. That is harmless if the group's record with the target epoch is durable: the next coordinator loads
// that epoch, and accepts it from the member (see assignee.mayHaveEpoch). While the journal still has urgent records in its queue,
// the group's record may be among them, so the member's record is not delayed.
func (j *memberJournal[T, M]) writeProgressLater(now time.Time, m M) {
	if !j.mayDelay() {
		j.writeProgress(m)
		return
	}
	j.addLater(now, memberKey(j.keys.progress, j.groupID, m.common().id), m.encodeProgress())
}

func (j *memberJournal[T, M]) deleteMember(id string) {
	for _, key := range j.memberKeys(id) {
		j.add(key, nil)
	}
}

// memberKeys returns the keys of a member's records, in the order in which they are deleted.
func (j *memberJournal[T, M]) memberKeys(id string) [][]byte {
	return [][]byte{
		memberKey(j.keys.progress, j.groupID, id),
		memberKey(j.keys.target, j.groupID, id),
		memberKey(j.keys.profile, j.groupID, id),
	}
}

// recordKeysWith returns the keys of all records of the reconciler, in the order in which Kafka expects their
// tombstones. The result includes kindSpecificKeys, the keys that only a consumer group or only a streams group has.
func (r *reconciler[T, M]) recordKeysWith(kindSpecificKeys ...[]byte) [][]byte {
	keys := slices.Concat(r.obsolete, kindSpecificKeys) // obsolete: loaded records that are no longer needed, but not deleted yet
	keys = append(keys, groupKey(r.journal.keys.targetEpoch, r.groupID), groupKey(r.journal.keys.group, r.groupID))
	for id := range r.members.byID {
		keys = append(keys, r.journal.memberKeys(id)...)
	}
	slices.SortFunc(keys, func(a, b []byte) int { return compareForDeletion(string(a), string(b)) })
	return keys
}
