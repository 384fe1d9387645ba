package controller

import (
	"math"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// requestKind is the kind of a request to a broker.
type requestKind int

const (
	kindNone    requestKind = iota
	kindBrokers             // UpdateMetadata with live brokers and deleted partitions, sent before all others
	kindLeaderAndISR
	kindUpdateMetadata
	kindStopReplica
)

// maxBatchPartitions is the maximum number of partitions in one UpdateMetadata request: as many of
// new topics, and of others. LeaderAndIsr and StopReplica have a pace instead: a broker creates or
// deletes a log for each partition, and new topics wait meanwhile.
//
// Two kinds of requests may be larger: the first requests to a broker, and UpdateMetadata for a
// topic with more partitions. They need about as much memory as the pending updates themselves.
const maxBatchPartitions = 1000

// updateBatch is the content of one request to a broker.
type updateBatch struct {
	kind   requestKind
	roles  []entry[protocol.TopicPartition, role]
	states []*partitionUpdate
	stops  []entry[protocol.TopicPartition, stop]
	full   bool // the batch holds every partition that the broker must know at first
	// matchesRoles is set if states is pendingUpdates.fullStates.
	matchesRoles bool
}

// take removes and returns the content of the next request. Its kind is kindNone if there
// is nothing to send.
//
// Live brokers and deleted partitions go first. A follower needs its leader's address, and
// a new topic may have the name of a deleted one. Then LeaderAndIsr, UpdateMetadata and
// StopReplica take turns. In this order a broker becomes leader before clients learn of it,
// and many updates of one kind do not delay the others.
func (p *pendingUpdates) take() updateBatch {
	if b := p.takeFullStates(); len(b.states) > 0 {
		p.lastKind = b.kind
		return b
	}
	if p.incomplete && (p.justRegistered || !p.brokers) {
		return updateBatch{}
	}
	if p.incomplete {
		p.brokers = false
		return updateBatch{kind: kindBrokers}
	}
	if p.deletedStates.len() > 0 || p.brokers && !p.justRegistered {
		p.brokers = false
		return updateBatch{kind: kindBrokers, states: p.deletedStates.take(maxBatchPartitions, neverDelay)}
	}
	if p.justRegistered {
		p.brokers, p.justRegistered = false, false
		p.lastKind = kindStopReplica // LeaderAndIsr is next
		return updateBatch{kind: kindUpdateMetadata, full: true, states: p.takeStates(math.MaxInt, neverDelay)}
	}
	for range 3 {
		p.lastKind++
		if p.lastKind > kindStopReplica || p.lastKind < kindLeaderAndISR {
			p.lastKind = kindLeaderAndISR
		}
		b := updateBatch{kind: p.lastKind}
		switch p.lastKind {
		case kindLeaderAndISR:
			b.roles = p.takeRoles()
			if b.full = p.fullLeaderAndISR; b.full && len(b.roles) > 0 {
				p.fullLeaderAndISR, p.fullStates = false, p.takeStates(math.MaxInt, neverDelay)
			}
		case kindUpdateMetadata:
			b.states = p.takeStates(maxBatchPartitions, p.delayForRole)
		case kindStopReplica:
			b.stops = p.stops.take(p.logs.next())
		}
		if len(b.roles)+len(b.states)+len(b.stops) > 0 {
			return b
		}
	}
	return updateBatch{}
}

// takeFullStates removes and returns the request that follows the full LeaderAndIsr request.
func (p *pendingUpdates) takeFullStates() updateBatch {
	b := updateBatch{kind: kindUpdateMetadata, states: p.fullStates, matchesRoles: true}
	p.fullStates = nil
	return b
}

// takeRoles takes new partitions before others: a client waits for their leaders.
func (p *pendingUpdates) takeRoles() []entry[protocol.TopicPartition, role] {
	if p.fullLeaderAndISR {
		p.created = orderedMap[protocol.TopicPartition, struct{}]{}
		return p.roles.take(math.MaxInt)
	}
	var roles []entry[protocol.TopicPartition, role]
	n := p.logs.next()
	for _, e := range p.created.take(n) {
		if r, waiting := p.roles.get(e.key); waiting {
			p.roles.remove(e.key)
			roles = append(roles, entry[protocol.TopicPartition, role]{e.key, r})
		}
	}
	return append(roles, p.roles.take(n-len(roles))...)
}

// delivered learns from a request that began at begin how many logs the next one may have.
func (p *pendingUpdates) delivered(b updateBatch, begin time.Time) {
	if logs := len(b.roles) + len(b.stops); logs > 0 && !b.full {
		p.logs.took(logs, begin)
	}
}

// takeStates takes up to n states of new topics, and as many others. So neither waits for the other.
func (p *pendingUpdates) takeStates(n int, delayOf func(*partitionUpdate) delay) []*partitionUpdate {
	return append(p.newTopics.take(n, delayOf), p.states.take(n, delayOf)...)
}

// delayForRole delays the state of a partition while the broker's own LeaderAndIsr update
// for it is pending. That update may have been added while an earlier LeaderAndIsr request
// was in flight. The state of a new topic is delayed as a whole.
func (p *pendingUpdates) delayForRole(u *partitionUpdate) delay {
	switch r, waiting := p.roles.get(u.TopicPartition); {
	case !waiting:
		return noDelay
	case r.isNew:
		return delayTopic
	}
	return delayPartition
}

// putBack returns a batch that could not be delivered. Updates added in the meantime are
// newer and take precedence.
func (p *pendingUpdates) putBack(b updateBatch) {
	switch b.kind {
	case kindBrokers:
		p.brokers = true
		p.deletedStates.putFront(b.states)
	case kindLeaderAndISR:
		p.putBackStates(p.takeFullStates().states) // they must not overtake their roles
		kept := b.roles[:0]
		for _, e := range b.roles {
			if s, waiting := p.stops.get(e.key); waiting {
				s.wasNew = s.wasNew || e.value.isNew
				p.stops.put(e.key, s)
				continue
			}
			kept = append(kept, e)
		}
		p.roles.putFront(kept, newerRole)
		p.lastKind = kindStopReplica // send the same kind again
		p.fullLeaderAndISR = p.fullLeaderAndISR || b.full
	case kindUpdateMetadata:
		if b.matchesRoles {
			p.fullStates = b.states
			return
		}
		p.putBackStates(b.states)
		p.justRegistered = p.justRegistered || b.full
		p.lastKind = kindLeaderAndISR
	case kindStopReplica:
		kept := b.stops[:0]
		for _, e := range b.stops {
			r, superseded := p.roles.get(e.key)
			if superseded && !e.value.isFinal() {
				r.isNew = r.isNew || e.value.wasNew
				p.roles.put(e.key, r)
				continue
			}
			p.roles.remove(e.key)
			kept = append(kept, e)
		}
		p.stops.putFront(kept, newerStop)
		p.lastKind = kindUpdateMetadata
	}
}

// putBackStates returns states to the front of their queues, unless their partitions have been deleted.
func (p *pendingUpdates) putBackStates(states []*partitionUpdate) {
	kept := map[*topicStates][]*partitionUpdate{}
	var to *topicStates // for all states of one topic
	for i, u := range states {
		if i == 0 || u.topic() != states[i-1].topic() {
			to = p.statesWith(u)
		}
		if !p.deletedStates.has(u) {
			kept[to] = append(kept[to], u)
		}
	}
	p.newTopics.putFront(kept[&p.newTopics])
	p.states.putFront(kept[&p.states])
}

func requestName(k requestKind) string {
	switch k {
	case kindLeaderAndISR:
		return "LeaderAndIsr"
	case kindStopReplica:
		return "StopReplica"
	}
	return "UpdateMetadata"
}
