package group

import (
	"bytes"
	"time"
)

// This file handles SyncGroup, the second phase of a rebalance in the classic protocol. Each member's request waits for the
// leader's, which brings all assignments. sync writes them to the log, and metadataWritten then responds to the members.

// SyncRequest is a SyncGroup request. The group copies the parts that it keeps, so the caller may reuse the memory.
type SyncRequest struct {
	Group      string
	MemberID   string
	InstanceID *string
	Generation int32
	// ProtocolType and Protocol are checked only if they are not nil. They are nil before version 5. From version 5 on, the caller
	// must refuse a request without them.
	ProtocolType, Protocol *string
	Assignments            []Assignment // only from the leader
}

// Assignment is what the leader has assigned to a member.
type Assignment struct {
	MemberID   string
	Assignment []byte
}

// SyncResult is the result of a SyncGroup request. With an error, nothing else is set.
type SyncResult struct {
	Err          error
	ProtocolType string
	Protocol     string
	Assignment   []byte // shared, must not be changed
}

// sync passes a SyncGroup request to the group's membership, which is of the consumer protocol or of the classic one.
func (g *group) sync(now time.Time, r *SyncRequest, respond func(SyncResult), fx *effects) {
	if c, ok := g.asConsumerGroup(); ok {
		c.sync(now, r, respond, fx)
		return
	}
	c, err := g.classic()
	if err != nil {
		fx.Do(syncResponse{respond, SyncResult{Err: err}})
		return
	}
	c.sync(now, r, g.freeMemory, respond, fx)
}

func (c *classicMembership) sync(now time.Time, r *SyncRequest, free freeMemory, respond func(SyncResult), fx *effects) {
	m, err := c.validateSync(r)
	if err != nil {
		fx.Do(syncResponse{respond, SyncResult{Err: err}})
		return
	}
	// Only the leader's request during a rebalance brings assignments that need memory.
	if m.id == c.members.leader && c.state != Stable {
		growth := c.members.syncGrowth(r.Assignments)
		if !free.admitGrowth(growth, fx) {
			fx.Do(syncResponse{respond, SyncResult{Err: errNotAvailable}}) // clients retry after COORDINATOR_NOT_AVAILABLE
			return
		}
	}
	m.pendingSync = false  // the member has sent its SyncGroup in time, and will not be removed for lack of one
	if c.state == Stable { // the assignments are already stored
		c.restartSession(m, now)
		fx.Do(syncResponse{respond, c.syncResult(m)})
		return
	}
	c.members.finishSync(m, SyncResult{Err: errRebalancing}, fx) // answer an earlier SyncGroup, which the client has abandoned
	m.respondSync = respond                                      // the request waits
	// c.pendingAssignment is set while the assignments are being written. If the leader repeats its request, no second write starts.
	if m.id == c.members.leader && c.pendingAssignment == nil {
		c.setPendingAssignment(c.metadataWrite(now, assignmentsOf(r)))
		fx.Write(c.pendingAssignment)
	}
}

func (c *classicMembership) validateSync(r *SyncRequest) (*classicMember, error) {
	m, err := c.members.validate(r.MemberID, r.InstanceID)
	switch {
	case err != nil:
		return nil, err
	case r.Generation != c.generation:
		return nil, errIllegalGeneration
	case r.ProtocolType != nil && *r.ProtocolType != c.protocolType:
		return nil, errInconsistent
	case r.Protocol != nil && *r.Protocol != c.protocol:
		return nil, errInconsistent
	case c.state == PreparingRebalance:
		return nil, errRebalancing
	}
	return m, nil
}

func assignmentsOf(r *SyncRequest) map[string][]byte {
	all := make(map[string][]byte, len(r.Assignments))
	for _, a := range r.Assignments {
		all[a.MemberID] = bytes.Clone(a.Assignment)
	}
	return all
}

func (c *classicMembership) syncResult(m *classicMember) SyncResult {
	return SyncResult{ProtocolType: c.protocolType, Protocol: c.protocol, Assignment: m.assignment}
}

// metadataWritten is the step after a write of the group's metadata has succeeded or failed.
func (c *classicMembership) metadataWritten(now time.Time, w *metadataWrite, err error, fx *effects) {
	switch {
	case w.replacement != nil: // the write was not for a SyncGroup, but for a static member that has rejoined with a new id
		c.staticReplacementWritten(now, w, err, fx)
	case w != c.pendingAssignment: // a rebalance has begun since, or nobody waits for the write
	case err != nil:
		c.failSyncs(now, err, fx)
		c.prepareRebalance(now, cause{reason: reasonWriteFailed, err: err}, fx)
	default:
		c.setPendingAssignment(nil)
		for i := range w.value.members {
			stored := &w.value.members[i]
			m := c.members.byID[stored.id]
			c.members.update(m, func() { m.assignment = stored.assignment })
		}
		c.transition(Stable, now)
		fx.Do(rebalanceCompleted{
			epoch:    groupEpoch{Classic, c.generation},
			members:  len(c.members.list),
			assignor: c.protocol,
			leader:   c.members.leader,
		})
		for _, m := range c.members.list {
			if c.members.finishSync(m, c.syncResult(m), fx) {
				c.restartSession(m, now)
			}
		}
	}
	c.maybeCompleteJoin(now, fx) // this step may have begun a rebalance, whose join phase may be complete already
}

// failSyncs responds to the members that wait for their assignment. The assignments are dropped.
func (c *classicMembership) failSyncs(now time.Time, err error, fx *effects) {
	c.setPendingAssignment(nil)
	for _, m := range c.members.list {
		if c.members.finishSync(m, SyncResult{Err: err}, fx) {
			c.restartSession(m, now)
		}
	}
}
