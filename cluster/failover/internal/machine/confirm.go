package machine

// Normally the responses to a broker's probes renew its lease (lease_probes.go). This file decides when the broker reads ZooKeeper
// instead.
//
// The Machine does no I/O. It asks its caller for the read by returning a Confirm. The caller checks in ZooKeeper that this broker has
// not been replaced, and then calls Confirmed. If Confirm.Roles is set, the caller also compares the broker's leaderships with
// ZooKeeper.

// readSpacing bounds the load on ZooKeeper while a broker keeps reading its leaderships. If a read takes 100 ms, the next one
// begins at least readSpacing * 100 ms later.
const readSpacing = 4

// nextConfirm returns a Confirm if a read is due, and otherwise nil. Despite its name, the type Write covers this read too.
func (m *Machine) nextConfirm() Write {
	l := &m.lease
	now := m.lastTick
	if !m.isMember || m.zkState.Disconnected {
		return nil
	}
	if l.mustVerifyRoles { // the broker may already have lost leaderships, and must compare them once
		return Confirm{Roles: true}
	}
	// Probes and reads each give the lease an end of their own. The later one counts.
	probesHaveExpired := now > l.byProbesUntil
	lastReadHasExpired := now > l.byZooKeeperUntil
	pause := m.Timeout() / 2 // a read confirms the broker for a whole timeout, so the next read comes in time
	if m.replacementMayBeUnderWay(now) || lastReadHasExpired {
		// A confirmation is urgent, so read at each tick. A read begins a little after its tick, so a pause of the whole Interval
		// between two ticks would miss the next one.
		pause = m.Interval() / 2
	}
	renewalIsDue := probesHaveExpired && now >= l.lastReadAt+pause
	// The controller may demote a broker with broken links. Such a broker keeps comparing its leaderships.
	mayBeDemoted := m.mayBeDemoted()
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
	if c.Roles && began >= l.mustVerifySince { // an earlier read may have missed the loss of a leadership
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
