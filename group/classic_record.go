package group

import (
	"time"

	"github.com/gracchus-mq/gracchus/internal/text"
)

// A classic group stores its generation, members and assignments in a single record of __consumer_offsets, the group's
// metadata. This file writes that record, and restores the group from it.

// metadataWrite returns a write that stores the group's metadata. assignments has the new
// assignments by member id; a member that it lacks gets an empty assignment. If assignments is nil,
// the members keep their current assignments.
func (c *classicMembership) metadataWrite(now time.Time, assignments map[string][]byte) *metadataWrite {
	w := &metadataWrite{group: c.groupID, timeMS: now.UnixMilli()}
	v := &w.value
	v.protocolType = c.protocolType
	v.generation = c.generation
	v.stateMS = c.stateMS // the time of the last change of state
	if len(c.members.list) == 0 {
		return w // an empty group has no protocol and no leader
	}
	protocol, leader := c.protocol, c.members.leader
	v.protocol = &protocol
	v.leader = &leader
	v.members = make([]memberMetadataValue, len(c.members.list))
	for i, m := range c.members.list {
		assignment := m.assignment
		if assignments != nil {
			assignment = assignments[m.id]
		}
		v.members[i] = memberMetadataValue{
			id:                 m.id,
			instanceID:         m.instanceID,
			clientID:           m.clientID,
			clientHost:         m.clientHost,
			rebalanceTimeoutMS: int32(m.rebalanceTimeout.Milliseconds()),
			sessionTimeoutMS:   int32(m.sessionTimeout.Milliseconds()),
			subscription:       m.metadata(c.protocol),
			assignment:         assignment,
		}
	}
	return w
}

// recordKeys returns the key of the group's metadata record. That record exists from the first
// generation on.
func (c *classicMembership) recordKeys() [][]byte {
	if c.generation <= 0 {
		return nil
	}
	return [][]byte{appendGroupKey(nil, c.groupID)}
}

// replayClassic applies a metadata record while the log is loaded, and returns the stored group. The record has the whole group,
// so the earlier state is not needed. After a tombstone the result is nil.
func replayClassic(_ storedMembership, _ recordKey, value []byte) (storedMembership, error) {
	if value == nil {
		return nil, nil
	}
	v, err := parseGroupMetadataValue(value)
	if err != nil {
		return nil, err
	}
	return &v, nil
}

// restore returns the membership that was stored. The sessions of its members begin anew. Members
// that joined after the last write are not known; they get an error and join again.
func (v *groupMetadataValue) restore(groupID string, limits *Limits, now time.Time) membership {
	c := newClassicMembership(groupID, limits, now)
	c.protocolType = v.protocolType
	c.generation = v.generation
	c.stateMS = v.stateMS
	c.protocol = text.OrEmpty(v.protocol)
	for i := range v.members {
		c.restoreMember(&v.members[i], now)
	}
	if len(c.members.list) > 0 {
		c.state = Stable
		if v.leader != nil && c.members.byID[*v.leader] != nil {
			c.members.leader = *v.leader
		}
	}
	c.subscribedTopics = c.members.subscriptions(c.protocolType, c.protocol)
	return c
}

// restoreMember adds a member that was read from the log. The log has only one protocol of each
// member: the one that the group selected.
func (c *classicMembership) restoreMember(v *memberMetadataValue, now time.Time) {
	if c.members.byID[v.id] != nil { // the record lists this member twice
		return
	}
	m := &classicMember{
		id:               v.id,
		instanceID:       v.instanceID,
		clientID:         v.clientID,
		clientHost:       v.clientHost,
		rebalanceTimeout: time.Duration(v.rebalanceTimeoutMS) * time.Millisecond,
		sessionTimeout:   time.Duration(v.sessionTimeoutMS) * time.Millisecond,
		protocols:        []Protocol{{c.protocol, v.subscription}},
		assignment:       v.assignment,
	}
	if m.rebalanceTimeout <= 0 { // the record has no valid rebalance timeout
		m.rebalanceTimeout = m.sessionTimeout
	}
	// An instance id can belong to only one member. If an earlier member of the record has it, this one is not static.
	if m.instanceID != nil && c.members.static[*m.instanceID] != nil {
		m.instanceID = nil
	}
	c.members.insert(m)
	c.restartSession(m, now)
}
