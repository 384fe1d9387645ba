package controller

import (
	"math"

	"github.com/gracchus-mq/gracchus/protocol"
)

// This file queues the updates for one broker's replicas. For each partition, only the newest role or stop is sent.
//
// A role with mayCreateLog tells the broker that the replica is new. That flag must reach the broker. So a stop that replaces such
// a role keeps the flag in roleMayCreateLog, and passes it on to the next role.

// addRole adds a LeaderAndIsr update. It replaces a pending StopReplica update, because a replica that a reassignment has
// removed may be added again. But the deletion of a topic is final, so the role is dropped in that case.
func (p *pendingUpdates) addRole(r role) {
	tp := r.key()
	if s, waiting := p.stops.get(tp); waiting {
		if s.deletesTopic() {
			return
		}
		r.mayCreateLog = r.mayCreateLog || s.roleMayCreateLog
		p.stops.remove(tp)
	}
	if older, waiting := p.roles.get(tp); waiting {
		r = newerRole(older, r)
	}
	p.roles.put(tp, r)
	isNewPartition := r.leaderEpoch == 0
	if isNewPartition {
		p.newPartitions.put(tp, struct{}{})
	}
}

// addStop adds a StopReplica update. It replaces a pending LeaderAndIsr update.
func (p *pendingUpdates) addStop(tp protocol.TopicPartition, s stop) {
	if r, waiting := p.roles.get(tp); waiting {
		s.roleMayCreateLog = r.mayCreateLog
		p.roles.remove(tp)
		p.newPartitions.remove(tp)
	}
	if older, waiting := p.stops.get(tp); waiting {
		s = newerStop(older, s)
	}
	p.stops.put(tp, s)
}

// takeRoles takes the roles for a LeaderAndIsr request. New partitions come first, because clients wait for their leaders.
func (p *pendingUpdates) takeRoles() updateBatch {
	if p.allRolesDue {
		return p.takeAllRoles()
	}
	b := updateBatch{kind: kindLeaderAndISR}
	n := p.maxRolesOrStops()
	for _, e := range p.newPartitions.take(n) { // p.newPartitions has the keys of the new partitions in p.roles
		if r, waiting := p.roles.get(e.key); waiting {
			p.roles.remove(e.key)
			b.roles = append(b.roles, r)
		}
	}
	for _, e := range p.roles.take(n - len(b.roles)) {
		b.roles = append(b.roles, e.value)
	}
	return b
}

// takeAllRoles takes all pending roles, without a size limit: Kafka's brokers treat their first LeaderAndIsr request as the complete
// list of their partitions. p.initialRoles has the roles with which the queue began, and p.roles has the later ones.
func (p *pendingUpdates) takeAllRoles() updateBatch {
	roles := p.initialRoles
	p.initialRoles = nil
	if p.roles.len()+p.stops.len() > 0 {
		// Later updates may replace some of the initial roles. Merge them in p.roles, and take the result from there.
		p.mergeOlderRoles(roles)
		roles = make([]role, 0, p.roles.len())
		for _, e := range p.roles.take(math.MaxInt) {
			roles = append(roles, e.value)
		}
	}
	p.newPartitions = orderedMap[protocol.TopicPartition, struct{}]{}
	if len(roles) > 0 { // an empty batch is not sent, so the request with all roles stays due in that case
		p.allRolesDue = false
	}
	return updateBatch{kind: kindLeaderAndISR, hasAllRoles: true, roles: roles}
}

// mergeOlderRoles puts roles at the front of p.roles, except those that a newer stop has replaced.
func (p *pendingUpdates) mergeOlderRoles(roles []role) {
	kept := make([]entry[protocol.TopicPartition, role], 0, len(roles))
	for _, r := range roles {
		if s, waiting := p.stops.get(r.key()); waiting {
			s.roleMayCreateLog = s.roleMayCreateLog || r.mayCreateLog
			p.stops.put(r.key(), s)
			continue
		}
		kept = append(kept, entry[protocol.TopicPartition, role]{r.key(), r})
	}
	p.roles.putFront(kept, newerRole)
}

// mergeOlderStops puts stops at the front of p.stops, except those that a newer role has replaced. No role replaces a topic's deletion.
func (p *pendingUpdates) mergeOlderStops(stops []entry[protocol.TopicPartition, stop]) {
	kept := stops[:0]
	for _, e := range stops {
		r, hasNewerRole := p.roles.get(e.key)
		switch {
		case !hasNewerRole:
			kept = append(kept, e)
		case e.value.deletesTopic():
			p.roles.remove(e.key)
			kept = append(kept, e)
		default:
			r.mayCreateLog = r.mayCreateLog || e.value.roleMayCreateLog
			p.roles.put(e.key, r)
		}
	}
	p.stops.putFront(kept, newerStop)
}
