package machine

import (
	"maps"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file feeds one broker's fail-over state machine with the passing of time, and with what was read from ZooKeeper. m.peers has the
// other members, and m.ballot has the votes.

// Tick is what the machine learns at each interval.
type Tick struct {
	Timeout   time.Duration
	ZooKeeper ZooKeeperState
	// RolesEpoch is the latest broker epoch for which the controller has sent the roles and the metadata.
	RolesEpoch int64
	// Stalled has the brokers that have left a fetch or another request of this broker without a response.
	Stalled []int32
	// Rejecting has the brokers that accepted a connection for such a request, which then failed during its set-up. An expired
	// certificate has this effect. The probes may still work on their old connection.
	Rejecting []int32
}

// ZooKeeperState is the state of the connection to ZooKeeper.
type ZooKeeperState struct {
	Disconnected bool
	Silent       bool // nothing has come from ZooKeeper for as long as the timeout, not even refusals from all its servers
	Expiring     bool // the session may expire within the timeout, or has expired
}

// Tick lets time pass. It must be called at each Interval, and may be called more often. If a call is late, this broker was
// paused, and the extra time does not count as silence of its peers.
func (m *Machine) Tick(now Time, t Tick) {
	elapsed := now - m.lastTick
	ran := min(elapsed, m.Interval()) // the time that counts
	paused := elapsed - ran
	m.lastTick = now
	m.zkState = t.ZooKeeper
	if !t.ZooKeeper.Disconnected {
		m.lastConnectedAt = now
	}
	m.peers.elapse(now, ran, paused)
	m.peers.recordRejections(now, t.Rejecting)
	// Some actions wait until a vote has stood for a while. Time without ZooKeeper does not count, because this broker would not
	// see that the vote has been withdrawn.
	if m.hasZooKeeper() {
		m.ballot.elapse(ran)
	}
	if t.Timeout != m.peers.timeout {
		m.peers.timeout = t.Timeout
		m.updateRing(now)
	}
	m.rejoin.elapse(ran)
	m.noticeRoles(now, t.RolesEpoch)
	m.choosePeersToProbe(now, t.Stalled)
	m.updateLinks(now)
	m.forgetOldDepartures(now)
	m.advance(now)
}

// Observe takes the membership that was read from ZooKeeper. The read must have begun after the last write of this broker ended.
func (m *Machine) Observe(now Time, zk *zkmeta.Membership) {
	if m.Interval() == 0 {
		m.lastTick = now // no ticks were needed until now, so the next one must not count as late
	}
	m.recordDepartures(now, m.membership, zk)
	m.membership = zk
	m.zkState = ZooKeeperState{} // the read has succeeded, so the connection works
	if !m.isMember {             // a member gets its new epoch through Machine.RecordRegistration instead
		m.adoptOwnEpoch(zk)
	}
	m.supported = m.clusterSupportsFailover(zk)
	m.ballot.update(zk)
	if !m.seesOwnRegistration() {
		m.fence() // a member stops serving until it has registered again
	}
	m.updateRing(now)
	m.choosePeersToProbe(now, nil)
	m.advance(now)
}

func (m *Machine) adoptOwnEpoch(zk *zkmeta.Membership) {
	for _, b := range zk.Brokers {
		if b.ID == m.self.Broker && b.Session == zk.Session {
			m.self.Epoch = b.Epoch
		}
	}
}

func (m *Machine) clusterSupportsFailover(zk *zkmeta.Membership) bool {
	// Look among both the members and the registrations, because a member may have lost its registration.
	hasOtherBrokers := slices.ContainsFunc(zk.Members, func(o zkmeta.Member) bool { return o.Broker != m.self.Broker }) ||
		slices.ContainsFunc(zk.Brokers, func(b zkmeta.LiveBroker) bool { return b.ID != m.self.Broker })
	// If a registration is unreadable, it is unknown whether that broker supports fail-over.
	return hasOtherBrokers && !zk.Unreadable && zkmeta.CommonLevels(zk.Brokers)[feature.Failover] > 0
}

// recordDepartures notes which brokers have lost their registration between two reads. Metadata responses wait for their successors.
func (m *Machine) recordDepartures(now Time, before, after *zkmeta.Membership) {
	for _, b := range before.Brokers {
		m.departedAt[b.ID] = now
	}
	for _, b := range after.Brokers {
		delete(m.departedAt, b.ID)
	}
}

func (m *Machine) forgetOldDepartures(now Time) {
	maps.DeleteFunc(m.departedAt, func(_ int32, at Time) bool { return now-at >= maxDoubt })
}

func (m *Machine) updateRing(now Time) {
	var ring []zkmeta.Member
	if m.On() {
		ring = ringFrom(m.self.Broker, m.membership)
	}
	m.peers.setRing(now, ring)
}
