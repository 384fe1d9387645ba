package machine

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/zkmeta"
)

// maxDoubt is how long the doubt about a broker delays metadata. If nobody has replaced the broker by then, it
// takes much longer.
const maxDoubt = 4 * time.Second

// InDoubt returns the brokers that may just have failed, and those that have just lost their registration.
func (m *Machine) InDoubt(now Time) (brokers []int32) {
	if !m.On() {
		return nil
	}
	for _, p := range m.peers {
		if m.wasReached(p) && now-p.doubtSince < maxDoubt && len(m.peers) >= m.majority() {
			brokers = append(brokers, p.Broker)
		}
	}
	for id, at := range m.departed {
		if now-at < maxDoubt {
			brokers = append(brokers, id)
		}
	}
	slices.Sort(brokers)
	return brokers
}

// Round describes the probes that were sent since a time. It returns the peers whose response is still expected, and
// whether a peer has reported stale metadata.
func (m *Machine) Round(since Time) (pending []zkmeta.MemberID, stale bool) {
	for _, p := range m.peers {
		switch {
		case !m.wasReached(p) || p.doubtSince != never:
		case p.probed < since:
			pending = append(pending, p.MemberID)
		case p.response&StaleView != 0:
			stale = true
		}
	}
	return pending, stale
}
