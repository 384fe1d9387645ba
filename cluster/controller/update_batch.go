package controller

import (
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/updatemetadata"
	"github.com/gracchus-mq/gracchus/protocol"
)

// This file divides the updates that one broker has not received yet into requests. The sender calls take, sends the batch,
// and then calls delivered, or putBack after a failure. The requests have this order:
//
//  1. The live brokers and the deleted partitions. A follower needs its leader's address, and a new topic may have the name of a
//     deleted one.
//  2. The whole state, if one is pending. A broker gets it at the start, and again if it falls far behind. Usually one LeaderAndIsr
//     with all pending roles precedes it.
//  3. LeaderAndIsr, UpdateMetadata with changes, and StopReplica, in turns. In this order a broker becomes leader before clients
//     learn of it, and many updates of one kind do not delay the others.

type requestKind int

const (
	kindNone requestKind = iota
	kindBrokersAndDeletions
	kindWholeState
	kindLeaderAndISR
	kindChanges
	kindStopReplica
)

// maxBatchPartitions is the default of batchPartitions, which limits the partitions in an UpdateMetadata request. A request
// of that size has half a megabyte, and takes a broker a few milliseconds. A request is larger if it has one large topic, which
// is never divided, or the whole state for a Kafka broker, which cannot take it in parts.
const maxBatchPartitions = 10_000

// updateBatch is the content of one request to a broker.
type updateBatch struct {
	kind requestKind

	roles       []role
	hasAllRoles bool // roles has all pending entries, without the usual size limit

	stops []entry[protocol.TopicPartition, stop]

	// UpdateMetadata carries either changes, or a part of the whole state.
	changes       []*stateChange // each has new states of some partitions of one topic, or the topic's deletion
	wholeTransfer *transfer      // the progress of sending the whole state
	part          updatemetadata.Encoded
}

func (b updateBatch) hasEntries() bool { return len(b.roles)+len(b.changes)+len(b.stops) > 0 }

// take removes and returns the content of the next request. Its kind is kindNone if there is nothing to send.
func (p *pendingUpdates) take() updateBatch {
	if b, due := p.takeBrokersAndDeletions(); due {
		return b
	}
	if !p.initialStateQueued { // no partition is sent before the first whole state
		return updateBatch{}
	}
	if p.wholeTransfer != nil {
		return p.takeWhileWholeStateIsPending()
	}
	for range 3 { // try each of the three kinds once
		if b := p.takeNextKind(); b.hasEntries() {
			return b
		}
	}
	return updateBatch{}
}

// takeNextKind takes the updates of the kind whose turn it is, which may be none, and passes the turn on.
func (p *pendingUpdates) takeNextKind() updateBatch {
	switch p.nextKind {
	case kindChanges:
		p.nextKind = kindStopReplica
		// p.states is the queue of changes for UpdateMetadata. A change stays there until the broker has received its roles for the
		// change's partitions.
		return updateBatch{kind: kindChanges, changes: p.states.take(p.batchPartitions, p.waitsForRole)}
	case kindStopReplica:
		p.nextKind = kindLeaderAndISR
		return updateBatch{kind: kindStopReplica, stops: p.stops.take(p.maxRolesOrStops())}
	default:
		p.nextKind = kindChanges
		return p.takeRoles()
	}
}

// maxRolesOrStops returns the size limit of the next LeaderAndIsr or StopReplica request. The broker may have to create or
// delete a log for each partition in it, and new topics wait meanwhile. rolesAndStopsSizer therefore measures how long the broker
// takes, and adapts the limit.
func (p *pendingUpdates) maxRolesOrStops() int { return p.rolesAndStopsSizer.size() }

// takeBrokersAndDeletions takes the list of live brokers and the deletions. due is false if neither must be sent now.
//
// Deletions usually go first. The exception is a topic that was deleted after the pending whole state was made. That state still
// has the topic, and would bring it back, so this deletion stays queued until the state is delivered.
func (p *pendingUpdates) takeBrokersAndDeletions() (b updateBatch, due bool) {
	upTo := int64(math.MaxInt64) // changes and whole states are numbered in the order in which they were made
	if p.wholeTransfer != nil {
		upTo = p.wholeTransfer.state.number
	}
	b = updateBatch{kind: kindBrokersAndDeletions, changes: p.states.takeDeletions(p.batchPartitions, upTo)}
	// A broker that has just registered needs no separate list, because it gets the list with the whole state.
	brokersDue := p.brokersChanged && !p.justRegistered
	due = b.hasEntries() || brokersDue
	if due {
		p.brokersChanged = false
	}
	return b, due
}

// takeWhileWholeStateIsPending takes the roles that precede the whole state, or else the next part of that state. Roles that are queued
// later wait. They would otherwise delay the state from which clients learn the new leaders.
func (p *pendingUpdates) takeWhileWholeStateIsPending() updateBatch {
	// A broker that has just registered gets its roles after the state. If it knew only its own partitions, its clients would believe
	// that the other topics do not exist.
	if p.allRolesDue && !p.justRegistered {
		if b := p.takeRoles(); b.hasEntries() {
			return b
		}
	}
	p.brokersChanged = false
	p.nextKind = kindLeaderAndISR
	return updateBatch{kind: kindWholeState, wholeTransfer: p.wholeTransfer, part: p.wholeTransfer.next()}
}

// delivered records the response to a batch: the broker's speed for maxRolesOrStops, and the progress of the whole state.
// begin is when the request was sent.
func (p *pendingUpdates) delivered(b updateBatch, resp kmsg.Response, begin time.Time) {
	if replicas := len(b.roles) + len(b.stops); replicas > 0 && !b.hasAllRoles {
		p.rolesAndStopsSizer.recordStep(replicas, begin)
	}
	if b.kind != kindWholeState || b.wholeTransfer != p.wholeTransfer { // a newer whole state may have replaced the batch's
		return
	}
	done := p.wholeTransfer.delivered(b.part, resp.(*kmsg.UpdateMetadataResponse))
	if done {
		p.wholeTransfer = nil
		p.justRegistered = false
	}
}

// putBack queues a batch again that could not be delivered. Updates added in the meantime are newer and take precedence. A
// part of a whole state needs no putBack, because it stays pending until it is delivered. The batch's kind keeps its turn.
func (p *pendingUpdates) putBack(b updateBatch) {
	switch b.kind {
	case kindBrokersAndDeletions:
		p.brokersChanged = true
		p.states.putBackDeletions(b.changes)
	case kindLeaderAndISR:
		p.mergeOlderRoles(b.roles)
		p.nextKind = b.kind
		p.allRolesDue = p.allRolesDue || b.hasAllRoles
	case kindChanges:
		p.states.putBack(b.changes)
		p.nextKind = b.kind
	case kindStopReplica:
		p.mergeOlderStops(b.stops)
		p.nextKind = b.kind
	}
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
