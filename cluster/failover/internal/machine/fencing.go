package machine

// This file decides when a broker stops serving clients because others may have replaced it.

// State says whom the broker serves.
//
//	Starting → Serving ⇄ Isolated
//	           Serving → Fenced → Returning → Registered → Serving
//
// Isolated, Returning and Registered can also change to Fenced. Starting can also change to Registered (see Ready).
type State int

const (
	Starting   State = iota // the broker is not ready, and is no member yet
	Serving                 // it serves clients
	Isolated                // ZooKeeper is silent, and so are at least half of the members; its ports are closed
	Fenced                  // its registration has ended; its ports are closed
	Returning               // its ports are open for brokers only, and it is about to register again
	Registered              // it has a new registration, and waits for its roles; its ports are still open for brokers only
)

func (s State) String() string {
	return [...]string{"starting", "serving", "isolated", "fenced", "returning", "registered"}[s]
}

// abstainTimeouts is the number of timeouts for which a broker does not vote after it was isolated. The whole network may
// have failed, and the others need a moment to notice the repair.
const abstainTimeouts = 3

// State returns the broker's state.
func (m *Machine) State() State { return m.state }

// advance makes the transition that is due, if any. It is called after each input.
func (m *Machine) advance(now Time) {
	m.renewLease(now)
	switch m.state {
	case Serving, Isolated:
		if m.seesOwnRegistration() {
			// When fail-over is turned off, the broker stays a member until its member znode is gone.
			m.isMember = m.On() || m.hasMemberNode()
		}
		if m.isIsolated() {
			m.isolate(now)
		} else {
			m.state = Serving
		}
	case Fenced:
		if m.rejoin.sinceFenced >= m.RejoinDelay() && m.canGetRoles(now) {
			m.state = Returning
		}
	case Returning:
		if m.zkState.Disconnected {
			m.state = Fenced
		}
	case Registered:
		// The broker serves when it has its roles, and has verified in ZooKeeper that it still leads those partitions.
		if m.rejoin.hasRoles && !m.lease.mustVerifyRoles {
			m.state = Serving
			m.rejoin.failures = 0
		}
	}
}

// isIsolated reports whether the other members may have replaced this broker while it cannot learn of that.
func (m *Machine) isIsolated() bool {
	if !m.isMember {
		return false
	}
	// If ZooKeeper responds, it would tell this broker of its replacement. So would a peer that responds and is connected to ZooKeeper.
	if !m.lacksNewsFromZooKeeper() || m.peers.countProbed((*peer).hasZooKeeper) > 0 {
		return false
	}
	silent := m.peers.countSilent()
	if silent >= m.peers.majority() {
		return true // the silent members are enough to vote this broker out
	}
	// Exactly half of the members, such as two of four, cannot vote this broker out. But its registration also ends when its ZooKeeper
	// session expires, and the silent half can then take over its partitions without a vote. A member that refuses connections is on
	// neither side.
	running := m.peers.brokerCount() - m.peers.countProbed(func(p *peer) bool { return p.failure == Refused })
	halfIsSilent := 2*silent >= running
	mayBeReplaced := m.zkState.Expiring || m.state == Isolated // Expiring: the session has expired, or is about to
	return halfIsSilent && mayBeReplaced
}

// lacksNewsFromZooKeeper reports whether ZooKeeper may have a replacement of this broker that the broker has not read. After an isolation,
// only a read rules that out. ZooKeeper may have gone down after the replacement, and a new connection alone says nothing either.
func (m *Machine) lacksNewsFromZooKeeper() bool {
	othersMayHaveIt := !m.hasZooKeeper() && !m.zooKeeperIsDown()
	return othersMayHaveIt || (m.state == Isolated && m.lease.lastReadAt < m.isolatedAt)
}

func (m *Machine) isolate(now Time) {
	if m.state != Isolated {
		m.isolatedAt = now
	}
	m.state = Isolated
	m.abstainUntil = now + abstainTimeouts*m.Timeout()
}

func (m *Machine) fence() {
	if !m.isMember || m.state == Fenced || m.state == Returning {
		return
	}
	if m.state == Registered { // the registration has ended before the broker could serve
		m.rejoin.failures++
	}
	m.state = Fenced
	m.rejoin.sinceFenced = 0
}

// Ready records that the broker has started. hasController says whether a controller has reached it.
func (m *Machine) Ready(now Time, hasController bool) {
	m.renewLease(now)
	// advance sets m.isMember, but not in the state Starting. The broker therefore goes to Serving first, even if it cannot stay there.
	m.state = Serving
	m.advance(now)
	// Without a controller the broker knows no topic, so a member waits for its roles before it serves clients.
	if m.isMember && !hasController {
		m.beginWaitForRoles()
	}
}
