package machine

import (
	"math"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Time is a reading of a monotonic clock.
type Time = time.Duration

const (
	// Forever is after all other times.
	Forever Time = math.MaxInt64
	// never is before all other times. It is not MinInt64, so that now-never does not overflow.
	never Time = -1 << 62
)

// Machine is the fail-over state of one broker. It has no goroutine, clock or I/O, and is not safe for concurrent use.
type Machine struct {
	// self is this broker's registration. Its epoch is 0 before the first one.
	self zkmeta.MemberID
	// isMember becomes true just before the broker joins the members, and false just after it has left them. While it is true,
	// only the state machine is allowed to register the broker again.
	isMember bool
	state    State
	rejoin   rejoinProgress // how far a fenced broker has come on its way back to serving
	lease    lease

	lastTick     Time
	isolatedAt   Time // when the state last became Isolated
	abstainUntil Time // after it was cut off from the cluster, the broker does not vote until this time

	membership      *zkmeta.Membership
	zkState         ZooKeeperState
	lastConnectedAt Time // the last tick at which this broker was connected to ZooKeeper
	supported       bool // there are other brokers, and all support fail-over

	// These two are built from membership, and cover only the members that are registered.
	peers  peers  // adds the results of this broker's probes; empty while fail-over is off
	ballot ballot // adds the age of each vote

	departedAt  map[int32]Time // when the registrations of other brokers ended
	links       cluster.Links
	votesSeenAt Time // the last tick at which there were votes
}

// New returns the state machine of a broker that starts.
func New(broker int32) *Machine {
	return &Machine{self: zkmeta.MemberID{Broker: broker}, membership: &zkmeta.Membership{}, departedAt: map[int32]Time{}}
}

// On reports whether fail-over is on.
func (m *Machine) On() bool { return m.supported && m.Timeout() > 0 }

// Timeout returns gracchus.failover.timeout.ms: how long a member may be silent in a cluster that runs smoothly.
func (m *Machine) Timeout() time.Duration { return m.peers.timeout }

// Interval returns the time between two ticks, and between two probes of a neighbour. It is 0 if the machine needs no ticks.
func (m *Machine) Interval() time.Duration {
	switch {
	case m.On():
		return m.peers.interval()
	case m.isMember:
		return 100 * time.Millisecond // a fenced member needs ticks to register again, even while fail-over is off
	}
	return 0
}

// Self returns this broker's latest registration.
func (m *Machine) Self() zkmeta.MemberID { return m.self }

// IsMember reports whether this broker is a member. If so, only the state machine is allowed to register it again.
func (m *Machine) IsMember() bool { return m.isMember }

// Membership returns the membership that was last passed to Observe.
func (m *Machine) Membership() *zkmeta.Membership { return m.membership }

// Links returns the broken links for the leaders of partitions. A follower whose link to its leader is broken normally stays out of the
// ISR: the controller removes it, and the leader does not add it.
func (m *Machine) Links() cluster.Links { return m.links }

// SilentBrokers returns the brokers that do not respond to this broker's own probes.
func (m *Machine) SilentBrokers() []int32 { return m.peers.silentBrokers(m.lastTick) }

// updateLinks updates the result of Links. When the last vote is gone, the links stay broken for another half timeout. The controller
// gets its links from Machine.Report, which has no such delay, so it learns of the repair first. Otherwise the leaders would add
// followers to the ISR, and the controller would remove them again.
func (m *Machine) updateLinks(now Time) {
	switch {
	case m.On() && len(m.ballot.votes) > 0:
		m.links = m.ballot.allLinks
		m.votesSeenAt = now
	case !m.On() || now >= m.votesSeenAt+m.Timeout()/2:
		m.links = cluster.Links{}
	}
}

func (m *Machine) isController() bool { return m.membership.Controller == m.self.Broker }

func (m *Machine) hasZooKeeper() bool { return !m.zkState.Disconnected && !m.zkState.Silent }

// zooKeeperIsDown reports whether all servers of ZooKeeper refuse connections, and no peer has said that it still has one. A peer that
// does shows that zookeeper.connect lacks a server, or that a firewall refuses this broker. Peers get a timeout to notice the loss.
func (m *Machine) zooKeeperIsDown() bool {
	keptZooKeeper := func(p *peer) bool {
		return p.response&HasZooKeeper != 0 && p.lastAnsweredProbeAt >= m.lastConnectedAt+m.Timeout()
	}
	allRefuse := m.zkState.Disconnected && !m.zkState.Silent
	return allRefuse && m.peers.countProbed(keptZooKeeper) == 0
}

// seesOwnRegistration reports whether the last read of ZooKeeper showed the registration m.self, in the session of that read.
func (m *Machine) seesOwnRegistration() bool {
	b, ok := m.membership.Registration(m.self)
	return ok && b.Session == m.membership.Session
}

// hasMemberNode reports whether ZooKeeper has the znode with which this broker has joined the members. m.isMember is true a little
// earlier and a little longer.
func (m *Machine) hasMemberNode() bool {
	return slices.ContainsFunc(m.membership.Members, func(o zkmeta.Member) bool { return o.Broker == m.self.Broker })
}
