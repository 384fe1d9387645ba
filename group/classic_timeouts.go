package group

import (
	"cmp"
	"slices"
	"time"
)

// dueTimeout is a timeout of a classic group that has passed. at is its deadline. The other fields say
// which kind of timeout it is, and exactly one of them is set.
type dueTimeout struct {
	at            time.Time
	member        *classicMember // the member whose session has ended
	pendingMember string         // the new member id with which no client has joined in time
	pendingSync   bool           // the time for SyncGroup is over
}

// tick handles the timeouts that have passed, the earliest first. It may be called at any time.
func (c *classicMembership) tick(now time.Time, fx *effects) {
	list := c.members.dueTimeouts(now)
	if deadlinePassed(c.pendingSyncDeadline, now) {
		list = slices.Insert(list, 0, dueTimeout{at: c.pendingSyncDeadline, pendingSync: true})
	}
	slices.SortFunc(list, func(a, b dueTimeout) int {
		// Pending member ids come from a map, so they are also sorted by id, to make the order repeatable.
		return cmp.Or(a.at.Compare(b.at), cmp.Compare(a.pendingMember, b.pendingMember))
	})
	for _, d := range list {
		switch {
		case d.pendingSync:
			if d.at.Equal(c.pendingSyncDeadline) { // an earlier timeout in the list may have begun a rebalance, which cancels this one
				c.removePendingSync(now, fx)
			}
		case d.member != nil:
			c.expireSession(now, d.member, d.at, fx)
		default:
			c.members.removePending(d.pendingMember)
		}
		c.maybeCompleteJoin(now, fx) // the rebalance may have waited only for the removed member
	}
	c.maybeCompleteJoin(now, fx) // the deadline of the join phase is not in the list
	c.resetNextTick()
}

func deadlinePassed(deadline, now time.Time) bool { return isSetAndNotAfter(deadline, now) }

func isSetAndNotAfter(deadline, other time.Time) bool {
	return !deadline.IsZero() && !deadline.After(other)
}

// dueTimeouts returns the sessions and the pending member ids that have expired.
func (s *memberSet) dueTimeouts(now time.Time) (list []dueTimeout) {
	for _, m := range s.list {
		if deadlinePassed(m.sessionDeadline, now) {
			list = append(list, dueTimeout{at: m.sessionDeadline, member: m})
		}
	}
	for id, at := range s.pending {
		if deadlinePassed(at, now) {
			list = append(list, dueTimeout{at: at, pendingMember: id})
		}
	}
	return list
}

// expireSession removes a member that was silent for its session timeout. at is the deadline that tick has found.
func (c *classicMembership) expireSession(now time.Time, m *classicMember, at time.Time, fx *effects) {
	// An earlier timeout in tick's list may have removed the member, or restarted its session.
	if c.members.byID[m.id] != m || !m.sessionDeadline.Equal(at) {
		return
	}
	m.sessionDeadline = time.Time{}
	switch {
	case m.isNew:
		// Its first join still waits for a response. The client may have given up, and come back with another member id.
		c.removeMember(now, m, m.cause(reasonJoinTimeout, noClientReason), fx)
	case m.respondJoin != nil || m.respondSync != nil:
	// The member is silent because it waits for a response. It stays, and its session restarts with that response.
	default:
		c.removeMember(now, m, m.cause(reasonSessionTimeout, noClientReason), fx)
	}
}

// resetNextTick sets c.nextTick to the earliest deadline. Each call of tickAt lowers it, and ignores a zero time.
func (c *classicMembership) resetNextTick() {
	c.nextTick = time.Time{}
	if c.state == PreparingRebalance {
		c.tickAt(c.joinPhase.deadline)
	}
	c.tickAt(c.pendingSyncDeadline)
	for _, m := range c.members.list {
		c.tickAt(m.sessionDeadline)
	}
	for _, at := range c.members.pending {
		c.tickAt(at)
	}
}
