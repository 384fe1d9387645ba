// Package machine decides whom a broker suspects and evicts, and whether the broker itself may serve clients.
//
// It is pure: it has no goroutine, clock or I/O. Its inputs are ticks, the results of probes, and what was read from
// ZooKeeper. Its outputs follow from its state: [Machine.State] says what the listeners must do, and [Machine.Next]
// what to write to ZooKeeper. So a write that fails needs no handling. It is proposed again while it makes sense.
//
// A wrong decision costs time and no committed record, because a registration may end at any moment anyway.
package machine

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Time is a reading of a monotonic clock.
type Time = time.Duration

const (
	probesPerTimeout = 10
	// brokersPerTimeout bounds the probes that a broker sends in a second. A larger cluster has a longer timeout.
	brokersPerTimeout = 20
)

// Machine is the fail-over state of one broker. It is not safe for concurrent use.
type Machine struct {
	// self is this broker's registration. Its epoch is 0 before the first one.
	self zkmeta.MemberID
	// member is set from before the broker joins until after it has left. Only the machine may register it then.
	member bool
	state  State
	way    wayBack

	configured   time.Duration // the timeout of the settings; 0 turns fail-over off
	lastTick     Time
	delays       delays
	abstainUntil Time

	zk        *zkmeta.Membership
	zkState   ZooKeeperState
	active    []zkmeta.Member // zk.Active()
	supported bool            // there are other brokers, and all have the feature

	peers    []*peer                       // the other active members; none while fail-over is off
	reached  map[int32]session.ID          // the latest session of each broker that has responded to a probe
	votes    map[zkmeta.Vote]time.Duration // the votes between active members, and how long each has stood
	departed map[int32]Time                // when the registrations of other brokers ended
}

// New returns the machine of a broker that starts.
func New(broker int32) *Machine {
	return &Machine{self: zkmeta.MemberID{Broker: broker}, zk: &zkmeta.Membership{}, reached: map[int32]session.ID{}, departed: map[int32]Time{}}
}

// ZooKeeperState is the state of the connection to ZooKeeper.
type ZooKeeperState struct {
	Disconnected bool
	Silent       bool // a request has waited for the timeout, and no connection was refused
}

// Tick is what the machine learns at each interval.
type Tick struct {
	Timeout   time.Duration // gracchus.failover.timeout.ms
	ZooKeeper ZooKeeperState
	// RolesEpoch is the latest broker epoch for which the controller has sent the roles and the metadata.
	RolesEpoch int64
}

// Tick lets time pass. It must be called at each Interval, and may be called more often. If a call is late, this
// broker did not run. That time does not count against others.
func (m *Machine) Tick(now Time, t Tick) {
	elapsed := now - m.lastTick
	ran := min(elapsed, m.Interval())
	if len(m.peers) > 0 {
		m.delays.add(now, elapsed-ran, m.Timeout())
	}
	m.lastTick, m.zkState = now, t.ZooKeeper
	for _, p := range m.peers {
		p.wait(now, ran, m.Interval())
	}
	for v := range m.votes {
		if !m.zkState.Disconnected && !m.zkState.Silent { // else the vote may have been withdrawn
			m.votes[v] += ran
		}
	}
	if t.Timeout != m.configured {
		m.configured = t.Timeout
		m.updatePeers()
	}
	m.way.waited += ran
	if m.state == Registered && (t.RolesEpoch >= m.self.Epoch || m.way.waited >= maxRolesWait) {
		m.state = Serving
	}
	m.advance(now)
}

// Observe takes what was read from ZooKeeper. The read must have begun after the last write of this broker ended.
func (m *Machine) Observe(now Time, zk *zkmeta.Membership) {
	if m.Interval() == 0 {
		m.lastTick = now // there were no ticks, and none was late
	}
	for _, b := range m.zk.Brokers {
		m.departed[b.ID] = now
	}
	m.zk, m.active, m.zkState = zk, zk.Active(), ZooKeeperState{}
	others := slices.ContainsFunc(zk.Members, func(o zkmeta.Member) bool { return o.Broker != m.self.Broker })
	for _, b := range zk.Brokers {
		delete(m.departed, b.ID)
		others = others || b.ID != m.self.Broker
		if b.ID == m.self.Broker && b.Session == zk.Session && !m.member {
			m.self.Epoch = b.Epoch
		}
	}
	m.supported = others && !zk.Unreadable && zkmeta.CommonLevels(zk.Brokers)[feature.Failover] > 0
	m.updatePeers()
	votes := map[zkmeta.Vote]time.Duration{}
	for _, v := range zk.Votes {
		if m.isActive(v.Voter) && m.isActive(v.Suspect) {
			votes[v] = m.votes[v]
		}
	}
	m.votes = votes
	if !m.isRegistered() {
		m.fence()
	}
	m.way.reads++
	m.way.noteEviction(now, m.self, zk)
	m.advance(now)
}

// On reports whether fail-over is on.
func (m *Machine) On() bool { return m.supported && m.configured > 0 }

// Timeout returns how long a member may be silent in a cluster that runs smoothly.
func (m *Machine) Timeout() time.Duration {
	return m.configured * time.Duration(max(len(m.zk.Members), brokersPerTimeout)) / brokersPerTimeout
}

// Interval returns the time between two ticks, and between two probes. It is 0 if the machine needs no ticks.
func (m *Machine) Interval() time.Duration {
	switch {
	case m.On():
		return m.Timeout() / probesPerTimeout
	case m.member:
		return 100 * time.Millisecond // the way back works while fail-over is off
	}
	return 0
}

// Self returns this broker's latest registration.
func (m *Machine) Self() zkmeta.MemberID { return m.self }

// IsMember reports whether the machine decides when the broker registers again.
func (m *Machine) IsMember() bool { return m.member }

// Membership returns what the machine has observed last.
func (m *Machine) Membership() *zkmeta.Membership { return m.zk }

func (m *Machine) isActive(id zkmeta.MemberID) bool {
	return slices.ContainsFunc(m.active, func(o zkmeta.Member) bool { return o.MemberID == id })
}

func (m *Machine) isRegistered() bool {
	b, ok := m.zk.Registration(m.self)
	return ok && b.Session == m.zk.Session
}

func (m *Machine) hasMemberNode() bool {
	return slices.ContainsFunc(m.zk.Members, func(o zkmeta.Member) bool { return o.Broker == m.self.Broker })
}

// majority is more than half of all members. The evicted ones count, so only a minority is ever evicted.
func (m *Machine) majority() int { return len(m.zk.Members)/2 + 1 }
