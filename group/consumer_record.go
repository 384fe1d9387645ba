package group

import (
	"maps"
	"slices"
	"time"
)

// This file writes and loads the records of a consumer group in __consumer_offsets.
//
// The group has one record for its epoch, and one for the epoch of its target assignment. Each member has three: its profile,
// its target and its progress. The version of a record's key says which kind of record it is.
//
// Each pattern has a record with its topics, whose key has the pattern's text in place of a member id.

// writePattern stores the topics of a pattern. If they are too many for a record, it writes a tombstone. Without the record,
// the next coordinator resolves the pattern again before it changes any target.
func (c *consumerMembership) writePattern(now time.Time, p *subscribedPattern) {
	value := encodePattern(p.topics, now.UnixMilli())
	if len(value)+len(p.text) > c.limits.Env.recordLimit(c.groupID) {
		value = nil
	}
	c.journal.add(memberKey(keyConsumerRegex, c.groupID, p.text), value)
}

func (c *consumerMembership) deletePattern(text string) {
	c.journal.add(memberKey(keyConsumerRegex, c.groupID, text), nil)
}

// writeAll writes all records of the group. It is used after the conversion of a classic group.
func (c *consumerMembership) writeAll() {
	members := c.members.sorted()
	for _, m := range members {
		c.journal.writeProfile(m)
	}
	c.journal.writeGroup(encodeEpoch(c.epoch, c.topicsHash))
	for _, m := range members {
		c.journal.writeTarget(m)
	}
	c.journal.writeTargetEpoch(c.members.targetEpoch, c.assignedMS)
	for _, m := range members {
		c.journal.writeProgress(m)
	}
}

// recordKeys returns the keys of all records of the group, in the order in which they are deleted.
func (c *consumerMembership) recordKeys() [][]byte {
	var patterns [][]byte
	for text := range c.subscriptions.patterns {
		patterns = append(patterns, memberKey(keyConsumerRegex, c.groupID, text))
	}
	return c.recordKeysWith(patterns...)
}

// storedConsumers is a consumer group as it is in the log.
type storedConsumers struct {
	storedReconciler[partitionID, memberProfile]
	epoch      int32
	topicsHash int64
	patterns   map[string]storedPattern
}

type storedPattern struct {
	topics []string
	timeMS int64 // when the pattern was resolved
}

// replayConsumer applies one record to the group as it was stored before, which may be nil. value is nil for a tombstone.
// The result is nil if the group has no record left.
func replayConsumer(before storedMembership, key recordKey, value []byte) (storedMembership, error) {
	s, _ := before.(*storedConsumers)
	if s == nil {
		s = &storedConsumers{patterns: map[string]storedPattern{}}
	}
	var err error
	switch {
	case key.version == keyConsumerRegex:
		err = s.replayPattern(key, value)
	case key.hasMember():
		err = s.replayMember(key, value)
	default:
		err = s.replayGroup(key, value)
	}
	if err != nil {
		return nil, err
	}
	hasGroupRecords := s.records != 0 // records is a bit set of the key versions that exist
	if !hasGroupRecords && len(s.members)+len(s.patterns) == 0 {
		return nil, nil
	}
	return s, nil
}

// The next three methods each apply one record. They change nothing if its value is malformed. Reading the nil value of a
// tombstone is safe, and gives zero values.

func (s *storedConsumers) replayPattern(key recordKey, value []byte) error {
	valueVersion, f := openValue(value)
	var pattern storedPattern
	pattern.topics, pattern.timeMS = readPattern(&f)
	if err := checkValue(key.version, value, valueVersion, &f); err != nil {
		return err
	}
	if value == nil {
		delete(s.patterns, string(key.member))
	} else {
		s.patterns[string(key.member)] = pattern
	}
	return nil
}

func (s *storedConsumers) replayMember(key recordKey, value []byte) error {
	exists := value != nil
	valueVersion, f := openValue(value)
	m := s.members[string(key.member)] // a copy
	switch key.version {
	case keyConsumerProfile:
		m.profile = readConsumerProfile(&f)
	case keyConsumerTarget:
		m.target = readConsumerTarget(&f)
	case keyConsumerProgress:
		m.progress = readConsumerProgress(&f)
		m.hasProgress = exists
	}
	if err := checkValue(key.version, value, valueVersion, &f); err != nil {
		return err
	}
	s.storeMember(key, m, exists)
	return nil
}

func (s *storedConsumers) replayGroup(key recordKey, value []byte) error {
	exists := value != nil
	valueVersion, f := openValue(value)
	next := *s
	switch key.version {
	case keyConsumerGroup:
		next.epoch, next.topicsHash = readEpoch(&f)
	case keyConsumerTargetEpoch:
		next.targetEpoch, next.assignedMS = readEpoch(&f)
	}
	if err := checkValue(key.version, value, valueVersion, &f); err != nil {
		return err
	}
	*s = next
	s.records.set(key.version, exists)
	return nil
}

// restore returns the membership that was stored. All sessions and timeouts begin anew.
func (s *storedConsumers) restore(groupID string, limits *Limits, now time.Time) membership {
	// If the record of an epoch is missing, the epoch is 0 here, and max raises it to that of a new group.
	c := newConsumerMembership(groupID, limits, max(s.targetEpoch, firstGroupEpoch))
	c.epoch = max(s.epoch, firstGroupEpoch)
	c.topicsHash = s.topicsHash
	c.assignedMS = s.assignedMS
	for _, id := range slices.Sorted(maps.Keys(s.members)) {
		stored := s.members[id]
		c.add(now, &consumerMember{assignee: stored.targetAndProgress(id), memberProfile: stored.profile})
		c.reservedItems += len(stored.target) // each assigned partition counts towards the coordinator's memory limit
	}
	for _, text := range slices.Sorted(maps.Keys(s.patterns)) {
		if p := c.subscriptions.patterns[text]; p != nil {
			c.subscriptions.resolve(p, s.patterns[text].topics)
			c.resolution.lastMS = max(c.resolution.lastMS, s.patterns[text].timeMS)
		} else { // no member subscribes to the pattern, so mark its record for deletion
			c.obsolete = append(c.obsolete, memberKey(keyConsumerRegex, groupID, text))
		}
	}
	if s.records.has(keyConsumerTopics) { // only Kafka before 4.1 writes this record
		c.obsolete = append(c.obsolete, groupKey(keyConsumerTopics, groupID))
	}
	// Topics may have changed since the records were written, so all patterns must be resolved again. If a pattern had no record,
	// the next target assignment must wait until it is resolved.
	c.resolution.outdated = true
	c.resolution.blocksAssignment = c.subscriptions.unresolved > 0
	return c
}
