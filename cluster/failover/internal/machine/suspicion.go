package machine

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Response is what a broker responds to a probe.
type Response uint8

// The flags of a response.
const (
	Replaced     Response = 1 << iota // the sender's registration has ended
	Suspected                         // the receiver cannot reach the sender
	HasZooKeeper                      // the receiver is connected to ZooKeeper
	StaleView                         // the receiver's metadata names a leader that may be gone
)

// Failure is the reason why a probe got no response.
type Failure int

// The failures of probes.
const (
	// Inconclusive is no evidence: the connection was closed, or authentication failed. The
	// silence of the next connection is none either, because it may wait at a connection limit.
	Inconclusive Failure = iota + 1
	Refused              // nothing listens at the address
	Unreachable          // the address does not respond
)

// never is before all other times.
const never Time = -1 << 62

// doubtIntervals is the silence after which a peer is in doubt.
const doubtIntervals = 3

// peer is what this broker knows about another active member.
type peer struct {
	zkmeta.Member
	silence    time.Duration // how long this broker has run since the last response
	failure    Failure       // the latest one since that response, or 0
	doubtSince Time          // never if the peer is not in doubt

	response  Response // the latest one
	probed    Time     // when its probe was sent
	confirmed Time     // the same for the latest response that did not suspect this broker
}

func (p *peer) wait(now Time, d, interval time.Duration) {
	p.silence += d
	if p.silence >= doubtIntervals*interval {
		p.doubt(now)
	}
}

func (p *peer) doubt(now Time) {
	if p.doubtSince == never {
		p.doubtSince = now
	}
}

func (m *Machine) peer(id zkmeta.MemberID) *peer {
	if i := slices.IndexFunc(m.peers, func(p *peer) bool { return p.MemberID == id }); i >= 0 {
		return m.peers[i]
	}
	return nil
}

func (m *Machine) updatePeers() {
	var peers []*peer
	for _, member := range m.active {
		if member.Broker == m.self.Broker || !m.On() {
			continue
		}
		p := m.peer(member.MemberID)
		if p == nil {
			p = &peer{Member: member, doubtSince: never, probed: never, confirmed: never}
		}
		peers = append(peers, p)
	}
	m.peers = peers
}

// Peers returns the members that this broker must probe.
func (m *Machine) Peers() []zkmeta.MemberID {
	ids := make([]zkmeta.MemberID, len(m.peers))
	for i, p := range m.peers {
		ids[i] = p.MemberID
	}
	return ids
}

// Probe is a probe that this broker has sent.
type Probe struct {
	From, To zkmeta.MemberID
	Sent     Time
}

// Responded takes the response to a probe.
func (m *Machine) Responded(now Time, probe Probe, r Response) {
	p := m.peer(probe.To)
	if p == nil {
		return
	}
	if m.state == Serving && p.failure == 0 && p.probed != never {
		m.delays.add(now, p.silence, m.Timeout())
	}
	m.reached[p.Broker] = p.Session
	p.silence, p.failure, p.doubtSince, p.response, p.probed = 0, 0, never, r, probe.Sent
	switch {
	case probe.From != m.self: // the response is about an earlier registration
	case r&Replaced != 0:
		m.fence()
	case r&Suspected == 0:
		p.confirmed = probe.Sent
	}
	m.advance(now)
}

// Failed takes the failure of a probe or of its connection.
func (m *Machine) Failed(now Time, to zkmeta.MemberID, f Failure) {
	if p := m.peer(to); p != nil {
		p.failure = f
		p.doubt(now)
		m.advance(now)
	}
}

// Respond returns the response to another broker's probe, without StaleView.
func (m *Machine) Respond(from zkmeta.MemberID) (r Response) {
	if m.zkState == (ZooKeeperState{}) {
		r |= HasZooKeeper
		if m.zk.HasEnded(from) {
			r |= Replaced
		}
	}
	if p := m.peer(from); p != nil && m.suspects(p) {
		r |= Suspected
	}
	return r
}

// evidence returns why this broker cannot reach a peer, or "".
func (m *Machine) evidence(p *peer) zkmeta.Evidence {
	switch {
	case p.failure == Refused:
		return zkmeta.Refused
	case p.failure != Inconclusive && p.silence >= m.patience():
		return zkmeta.Silent
	}
	return ""
}

// wasReached reports whether the link to a peer has ever worked.
func (m *Machine) wasReached(p *peer) bool { return m.reached[p.Broker] == p.Session }

// firstContact is how long a link may fail before it has ever worked. DNS may still have the address of the
// previous process.
const firstContact = time.Minute

func (m *Machine) suspects(p *peer) bool {
	return m.evidence(p) != "" && (m.wasReached(p) || p.failure != 0 && p.silence >= firstContact)
}

// hasZooKeeper reports whether the peer responds, and would know it if this broker were replaced.
func (p *peer) hasZooKeeper() bool { return p.response&HasZooKeeper != 0 && p.responds() }

func (p *peer) responds() bool { return p.probed != never && p.doubtSince == never }

// reachesNobody reports whether there are peers, and the links to all of them fail.
func (m *Machine) reachesNobody() bool {
	return len(m.peers) > 0 && len(m.Unreachable()) == len(m.peers)
}

func (m *Machine) count(is func(*peer) bool) (n int) {
	for _, p := range m.peers {
		if is(p) {
			n++
		}
	}
	return n
}

// Unreachable returns the links from this broker that do not work, whether or not it may vote.
func (m *Machine) Unreachable() (links []zkmeta.Vote) {
	for _, p := range m.peers {
		if e := m.evidence(p); e != "" {
			links = append(links, zkmeta.Vote{Voter: m.self, Suspect: p.MemberID, Evidence: e})
		}
	}
	return links
}

// In an overloaded cluster all brokers are late now and then, and an eviction would give the others more work. So
// a broker that has seen delays waits longer before silence counts.
const (
	delayFactor = 3                // it waits for this multiple of the longest recent delay,
	maxPatience = 5                // but at most for so many timeouts
	delayPeriod = 15 * time.Second // a delay is recent for one to two periods
)

// delays has the longest late tick or late response of this period and of the one before.
type delays struct {
	began             Time
	current, previous time.Duration
}

func (d *delays) add(now Time, delay, timeout time.Duration) {
	if now-d.began >= delayPeriod {
		*d = delays{began: now, previous: d.current}
	}
	if delay <= maxPatience*timeout { // a longer one was an outage
		d.current = max(d.current, delay)
	}
}

// patience returns how long a peer may be silent now.
func (m *Machine) patience() time.Duration {
	return min(max(m.Timeout(), delayFactor*max(m.delays.current, m.delays.previous)), maxPatience*m.Timeout())
}
