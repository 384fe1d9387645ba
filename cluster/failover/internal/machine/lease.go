package machine

import (
	"time"
)

// lease says until when this broker is confirmed. Normally the responses to its probes renew the lease (lease_probes.go). If they do
// not, the broker renews it by reading ZooKeeper (confirm.go). Each way has its own expiry time.

type lease struct {
	byProbesUntil           Time
	byZooKeeperUntil        Time
	quorumStoppedConfirming bool // so many peers have stopped renewing the lease that their votes could replace this broker

	// While there may be votes against this broker, it can lose leaderships without being told. When that danger ends, the broker
	// must compare its leaderships with ZooKeeper once.
	rolesWereInDanger bool // at the last call of trackDangerToRoles
	mustVerifyRoles   bool // the comparison is outstanding
	mustVerifySince   Time // only a read that begins at this time or later clears mustVerifyRoles

	lastReadAt       Time // when the latest read of ZooKeeper for a confirmation began
	lastReadDuration time.Duration
}

// ConfirmedUntil returns the time until which this broker does not expect to be replaced. Afterwards it must not
// acknowledge a record that no other replica has. The result is the constant Forever if the broker is confirmed without a limit. If
// the broker is not confirmed, the result is the constant named never, the earliest possible time.
func (m *Machine) ConfirmedUntil() Time {
	switch {
	case !m.isMember:
		return Forever
	case m.state != Serving:
		return never
	case len(m.peers.ring) == 0:
		return Forever
	}
	othersHaveZooKeeper := m.peers.countProbed((*peer).hasZooKeeper) > 0
	switch {
	case m.zkState.Expiring && othersHaveZooKeeper:
		return never // its ZooKeeper session is about to expire, and the others will then replace it
	case m.lease.mustVerifyRoles && (othersHaveZooKeeper || m.hasZooKeeper()):
		return never // its leaderships may have moved, and ZooKeeper is up, so it must compare them first
	case m.zooKeeperIsDown() && !othersHaveZooKeeper:
		// ZooKeeper is down, so nobody can be replaced. Silence would not show that: this broker might be cut off from everybody.
		return Forever
	}
	return max(m.lease.byProbesUntil, m.lease.byZooKeeperUntil)
}

// trackDangerToRoles notes whether this broker can lose leaderships without being told. When that danger ends, it schedules the
// comparison with ZooKeeper.
func (m *Machine) trackDangerToRoles(now Time) {
	l := &m.lease
	// byProbesUntil is half a fail-over timeout after the last confirmation. After a whole timeout, the others may have voted.
	mayHaveVoted := now > l.byProbesUntil+m.Timeout()/2
	rolesAreInDanger := mayHaveVoted || m.mayBeDemoted()
	if l.rolesWereInDanger && !rolesAreInDanger {
		l.requireRolesCheck(now)
	}
	l.rolesWereInDanger = rolesAreInDanger
}

func (l *lease) requireRolesCheck(now Time) {
	l.mustVerifyRoles = true
	l.mustVerifySince = now
}

// mayBeDemoted reports whether the controller may move this broker's leaderships, while the request that announces the move may not
// reach this broker. That holds also if the controller is cut off and demotes nobody, because it still carries out an operator's election.
func (m *Machine) mayBeDemoted() bool {
	// allLinks has the broken links according to all votes. If a broker is Faulty, all its links count as broken.
	links := m.ballot.allLinks
	return links.Faulty[m.self.Broker] || links.Count(m.self.Broker) > 0
}
