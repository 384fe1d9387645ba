package group

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/coordinator"
)

// consumerJournal is the journal of a consumer group, with the records that it takes.
type consumerJournal struct {
	journal
	groupID string
}

func (j *consumerJournal) writeGroup(epoch int32, topicsHash int64) {
	j.add(groupKey(keyConsumerGroup, j.groupID), epochValue(epoch, topicsHash))
}

func (j *consumerJournal) writeTargetEpoch(epoch int32, timeMS int64) {
	j.add(groupKey(keyConsumerTargetEpoch, j.groupID), epochValue(epoch, timeMS))
}

func (j *consumerJournal) writeProfile(m *consumerMember) {
	j.add(memberKey(keyConsumerMember, j.groupID, m.id), profileValue(&m.memberProfile))
	m.position = j.end()
}

// writeTarget leaves the member's position alone, because no response tells a target.
func (j *consumerJournal) writeTarget(m *consumerMember) {
	j.add(memberKey(keyConsumerTarget, j.groupID, m.id), targetValue(m.target))
}

func (j *consumerJournal) writeProgress(m *consumerMember) {
	j.add(memberKey(keyConsumerCurrent, j.groupID, m.id), progressValue(&m.memberProgress))
	m.position = j.end()
}

// writeEpoch is writeProgress for a member of which only the epoch has changed. Its response need not wait,
// see consumerMember.mayHave. So a rebalance costs no write for each member that keeps its partitions.
func (j *consumerJournal) writeEpoch(now time.Time, m *consumerMember) {
	if !j.mayDelay() { // the epoch of the targets may not be durable
		j.writeProgress(m)
		return
	}
	j.addLater(now, memberKey(keyConsumerCurrent, j.groupID, m.id), progressValue(&m.memberProgress))
}

// writePattern stores the topics of a pattern, unless they take more than limit bytes. Without the record,
// the next coordinator resolves the pattern again before it changes any target.
func (j *consumerJournal) writePattern(now time.Time, p *subscribedPattern, limit int) {
	value := patternValue(p.topics, now.UnixMilli())
	if len(value)+len(p.text) > limit {
		value = nil
	}
	j.add(memberKey(keyConsumerRegex, j.groupID, p.text), value)
}

func (j *consumerJournal) deletePattern(text string) {
	j.add(memberKey(keyConsumerRegex, j.groupID, text), nil)
}

func (j *consumerJournal) deleteMember(id string) {
	for _, version := range [...]int16{keyConsumerCurrent, keyConsumerTarget, keyConsumerMember} {
		j.add(memberKey(version, j.groupID, id), nil)
	}
}

// writeAll writes a group that was a classic one.
func (c *consumerMembership) writeAll() {
	members := c.members.sorted()
	for _, m := range members {
		c.journal.writeProfile(m)
	}
	c.journal.writeGroup(c.epoch, c.topicsHash)
	for _, m := range members {
		c.journal.writeTarget(m)
	}
	c.journal.writeTargetEpoch(c.members.targetEpoch, c.assignedMS)
	for _, m := range members {
		c.journal.writeProgress(m)
	}
}

func (c *consumerMembership) recordKeys() [][]byte {
	keys := append(slices.Clone(c.obsolete), groupKey(keyConsumerTargetEpoch, c.groupID), groupKey(keyConsumerGroup, c.groupID))
	for id := range c.members.byID {
		for _, version := range [...]int16{keyConsumerCurrent, keyConsumerTarget, keyConsumerMember} {
			keys = append(keys, memberKey(version, c.groupID, id))
		}
	}
	for text := range c.subscriptions.patterns {
		keys = append(keys, memberKey(keyConsumerRegex, c.groupID, text))
	}
	slices.SortFunc(keys, func(a, b []byte) int { return compareForDeletion(string(a), string(b)) })
	return keys
}

// storedConsumers is a consumer group as it is in the log. Compaction may leave its records in any order.
type storedConsumers struct {
	records                recordSet
	epoch, targetEpoch     int32
	topicsHash, assignedMS int64
	members                map[string]*storedConsumer
	patterns               map[string]storedPattern
}

type storedConsumer struct {
	records  recordSet
	profile  memberProfile
	target   assignment
	progress memberProgress
}

type storedPattern struct {
	topics []string
	timeMS int64
}

// recordSet has a bit for each version of a key that has a value.
type recordSet uint32

func (s *recordSet) set(version int16, exists bool) {
	if *s &^= 1 << version; exists {
		*s |= 1 << version
	}
}

func (s recordSet) has(version int16) bool { return s&(1<<version) != 0 }

// replayConsumer is the replayFunc of a consumer group.
func replayConsumer(before storedMembership, key recordKey, value []byte) (storedMembership, error) {
	s, _ := before.(*storedConsumers)
	if s == nil {
		s = &storedConsumers{members: map[string]*storedConsumer{}, patterns: map[string]storedPattern{}}
	}
	store, ok := s.parse(key, value)
	if !ok {
		return nil, fmt.Errorf("value of key version %d, %d bytes: %w", key.version, len(value), errRecord)
	}
	store()
	if s.records == 0 && len(s.members)+len(s.patterns) == 0 {
		return nil, nil
	}
	return s, nil
}

// parse reads a record, and returns the function that stores it. It returns false if the value is
// malformed. A tombstone reads as zero values.
func (s *storedConsumers) parse(key recordKey, value []byte) (store func(), ok bool) {
	version, f := coordinator.ReadValue(value, 0)
	exists, name := value != nil, string(key.member)
	next, m := *s, storedConsumer{}
	if known := s.members[name]; known != nil {
		m = *known
	}
	store = func() {
		if m.records.set(key.version, exists); m.records == 0 {
			delete(s.members, name)
		} else {
			s.members[name] = &m
		}
	}
	switch key.version {
	case keyConsumerMember:
		m.profile = readProfile(&f)
	case keyConsumerTarget:
		m.target = readTarget(&f)
	case keyConsumerCurrent:
		m.progress = readProgress(&f)
	case keyConsumerRegex:
		topics, timeMS := readPattern(&f)
		store = func() {
			if s.patterns[name] = (storedPattern{topics, timeMS}); !exists {
				delete(s.patterns, name)
			}
		}
	default:
		switch key.version {
		case keyConsumerGroup:
			next.epoch, next.topicsHash = readEpochValue(&f)
		case keyConsumerTargetEpoch:
			next.targetEpoch, next.assignedMS = readEpochValue(&f)
		}
		next.records.set(key.version, exists)
		store = func() { *s = next }
	}
	return store, !exists || version == 0 && !f.Failed()
}

// restore returns the membership that was stored. All sessions and timeouts begin anew.
func (s *storedConsumers) restore(groupID string, limits *Limits, now time.Time) membership {
	c := newConsumerMembership(groupID, limits, max(s.targetEpoch, firstGroupEpoch))
	c.epoch, c.topicsHash, c.assignedMS = max(s.epoch, firstGroupEpoch), s.topicsHash, s.assignedMS
	for _, id := range slices.Sorted(maps.Keys(s.members)) {
		stored := s.members[id]
		m := &consumerMember{id: id, memberProfile: stored.profile, target: stored.target, memberProgress: stored.progress}
		if !stored.records.has(keyConsumerCurrent) {
			m.previousEpoch = -1 // as that of a new member
		}
		c.add(now, m)
		c.reserved += len(stored.target)
	}
	for _, text := range slices.Sorted(maps.Keys(s.patterns)) {
		if p := c.subscriptions.patterns[text]; p != nil {
			c.subscriptions.resolve(p, s.patterns[text].topics)
			c.resolution.lastMS = max(c.resolution.lastMS, s.patterns[text].timeMS)
		} else {
			c.obsolete = append(c.obsolete, memberKey(keyConsumerRegex, groupID, text))
		}
	}
	if s.records.has(keyConsumerTopics) {
		c.obsolete = append(c.obsolete, groupKey(keyConsumerTopics, groupID))
	}
	c.resolution.outdated, c.resolution.awaited = true, c.subscriptions.unresolved > 0
	return c
}
