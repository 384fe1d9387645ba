package machine

// A leader needs a "lease" to acknowledge a record that no other replica has: an assurance that nobody is about to replace it.
// Normally the responses to its probes renew the lease (lease_probes.go). This file decides when the broker reads ZooKeeper instead.
//
// The Machine is a state machine that does no I/O. It returns a Confirm to its caller, who checks in ZooKeeper that this broker has
// not been replaced, and then calls Confirmed. A Confirm is returned as a Write, the type of all work in ZooKeeper.
//
// The controller may also "demote" a broker with broken links: it moves the broker's leaderships (its "roles") away. A Confirm with
// Roles therefore also compares the leaderships with ZooKeeper. "The timeout" is gracchus.failover.timeout.ms.

// readSpacing bounds the load on ZooKeeper while a broker keeps reading its leaderships. If a read takes 100 ms, the next one
// begins at least readSpacing * 100 ms later.
const readSpacing = 4

// nextConfirm returns a Confirm if a read is due, and otherwise nil.
func (m *Machine) nextConfirm() Write {
	l := &m.lease
	now := m.lastTick
	if !m.isMember || m.zkState.Disconnected {
		return nil
	}
	if l.mustVerifyRoles {
		return Confirm{Roles: true}
	}
	pause := m.Timeout() / 2 // a read confirms the broker for a whole timeout, so the next read comes in time
	if m.replacementMayBeUnderWay(now) || now > l.byZooKeeperUntil {
		// A confirmation is urgent, so read at each tick. The ticks of the state machine are one Interval apart.
		pause = m.Interval() / 2
	}
	mayBeDemoted := m.mayBeDemoted()
	renewalIsDue := now > l.byProbesUntil && now >= l.lastReadAt+pause
	rolesCheckIsDue := mayBeDemoted && now >= l.lastReadAt+max(m.Timeout()/2, readSpacing*l.lastReadDuration)
	if renewalIsDue || rolesCheckIsDue {
		return Confirm{Roles: mayBeDemoted}
	}
	return nil
}

// Confirmed records that a Confirm has succeeded. began is when it started.
func (m *Machine) Confirmed(now, began Time, c Confirm) {
	l := &m.lease
	l.lastReadAt = began
	l.lastReadDuration = now - began
	if c.Roles && began >= l.mustVerifySince {
		l.mustVerifyRoles = false
	}
	switch {
	case m.replacementMayBeUnderWay(began):
	// The read proves nothing, because the others may have been replacing this broker during it.
	case !c.Roles && m.mayBeDemoted():
	// The read proves nothing, because it has not compared the leaderships, which the controller might be moving.
	default:
		l.byZooKeeperUntil = began + m.Timeout()
	}
	m.advance(now)
}
