package machine

import (
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
)

// This file brings a fenced broker back. It waits for RejoinDelay and until it reaches the cluster. It registers again. Then it waits
// in the state Registered for its roles.

type rejoinProgress struct {
	sinceFenced time.Duration
	sinceProbed time.Duration // the time since it last registered or got a probe
	hasRoles    bool          // the controller has sent the roles for the present registration
	failures    int           // the number of registrations in a row that have ended before the broker served
}

func (w *rejoinProgress) elapse(d time.Duration) {
	w.sinceFenced += d
	w.sinceProbed += d
}

// returnBackoff is the wait before a broker registers again, if its last registrations ended before it got its roles.
var returnBackoff = backoff.Policy{First: 2 * time.Second, Max: 30 * time.Second}

// RejoinDelay returns how long this fenced broker waits before it registers again.
func (m *Machine) RejoinDelay() time.Duration {
	if !m.On() || m.rejoin.failures == 0 {
		return 0
	}
	membersWithoutRegistration := len(m.membership.Members) - len(m.ballot.active)
	anotherIsGone := membersWithoutRegistration > 1 // this fenced broker is one of them
	if len(m.ballot.votes) > 0 || anotherIsGone {
		// The cluster has another fault, so it may need this broker soon.
		return returnBackoff.First
	}
	return returnBackoff.After(m.rejoin.failures)
}

// canGetRoles reports whether this fenced broker reaches the controller, or enough members to elect another controller.
func (m *Machine) canGetRoles(now Time) bool {
	if !m.hasZooKeeper() {
		return false
	}
	if m.seesOwnRegistration() {
		return false // a peer has reported the end of the old registration, but this broker's reads of ZooKeeper do not show it yet
	}
	controller := m.peers.byBroker[m.membership.Controller]
	reachesController := controller != nil && m.peers.respondedRecently(now, controller)
	return reachesController || m.peers.reachesMajority(now)
}

// RecordRegistration records that the broker has registered again in ZooKeeper, with the new broker epoch.
func (m *Machine) RecordRegistration(epoch int64) {
	m.self.Epoch = epoch
	m.beginWaitForRoles()
}

func (m *Machine) beginWaitForRoles() {
	m.state = Registered
	m.rejoin.sinceProbed = 0
	m.rejoin.hasRoles = false
}

// noticeRoles records that the roles have arrived. rolesEpoch is the latest broker epoch for which the controller has sent them.
func (m *Machine) noticeRoles(now Time, rolesEpoch int64) {
	waitsForRoles := m.state == Registered && !m.rejoin.hasRoles
	if waitsForRoles && rolesEpoch >= m.self.Epoch {
		m.rejoin.hasRoles = true
		m.lease.requireRolesCheck(now) // before the broker serves again, it must compare its leaderships with ZooKeeper
	}
}

// unprobedTimeouts is the number of fail-over timeouts for which a broker without roles waits to be probed. After that, it considers
// itself cut off.
const unprobedTimeouts = 3

// getsNoProbes reports whether this broker waits for its roles in vain, because the others cannot connect to it.
func (m *Machine) getsNoProbes() bool {
	return m.state == Registered && len(m.peers.ring) > 0 && m.rejoin.sinceProbed >= unprobedTimeouts*m.Timeout()
}
