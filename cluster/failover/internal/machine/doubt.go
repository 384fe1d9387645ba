package machine

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/zkmeta"
)

// maxDoubt is how long the end of a registration delays metadata. If the broker's partitions have no new leaders by then, that
// takes much longer.
const maxDoubt = 4 * time.Second

// InDoubt returns the brokers that may just have failed, and those that have just lost their registration.
func (m *Machine) InDoubt(now Time) (brokers []int32) {
	if !m.On() {
		return nil
	}
	for id, at := range m.departed {
		if now-at < maxDoubt {
			brokers = append(brokers, id)
		}
	}
	if len(m.peers.ring) < m.ballot.quorum() {
		return brokers // nobody can be replaced
	}
	if m.peers.lacksMajority(now) {
		return brokers // this broker is the cause, so the silent ones keep their partitions
	}
	limit := min(maxDoubt, settleTimeouts*m.Timeout()) // a broker that is not replaced by then keeps its partitions
	for _, p := range m.peers.probed {
		if p.watched && p.reached && now-p.doubtSince < limit {
			brokers = append(brokers, p.Broker)
		}
	}
	for _, v := range m.ballot.votes {
		if p := m.peers.find(v.Suspect); p != nil && !p.watched && v.isOutage() && v.age < limit/2 {
			brokers = append(brokers, p.Broker)
		}
	}
	slices.Sort(brokers)
	return slices.Compact(brokers)
}

// WatchesAll reports whether all other members are this broker's neighbours. A round of probes then finds each crash.
func (m *Machine) WatchesAll() bool { return len(m.peers.ring) <= 2*neighboursPerSide }

// Round describes the probes that were sent to the neighbours since a time. It returns the peers whose response is still
// expected, and whether a peer has reported stale metadata.
func (m *Machine) Round(since Time) (pending []zkmeta.MemberID, stale bool) {
	for _, p := range m.peers.probed {
		switch {
		case !p.neighbour || !p.reached || p.doubtSince != never:
		case p.sent < since:
			pending = append(pending, p.MemberID)
		case p.response&StaleView != 0:
			stale = true
		}
	}
	return pending, stale
}
