package machine

import "github.com/gracchus-mq/gracchus/zkmeta"

// This file feeds the state machine the results of probes. After each input, m.advance makes the state transition that is due.

// Probe is a request that this broker has sent to find out whether another broker is alive.
type Probe struct {
	From, To zkmeta.MemberID
	Sent     Time
}

// Response is what a broker responds to a probe.
type Response uint8

// The flags of a response. The probed broker sets them for the prober.
const (
	Replaced     Response = 1 << iota // the prober's registration has ended
	Suspected                         // the probed broker cannot reach the prober
	HasZooKeeper                      // the probed broker is connected to ZooKeeper
	StaleView                         // the probed broker's metadata names a leader that may be gone
)

// Failure is the reason why a probe got no response.
type Failure int

const (
	// Inconclusive means that the connection was closed, or that authentication failed. The peer may just be at its connection
	// limit. While its probes fail in this way, it does not become suspected, however long it gives no response.
	Inconclusive Failure = iota + 1
	Refused              // nothing listens at the address
	Unreachable          // the address does not respond
)

const noFailure Failure = 0

// DueByPeer says for each member that this broker probes whether the next probe is due.
func (m *Machine) DueByPeer() map[zkmeta.MemberID]bool {
	due := make(map[zkmeta.MemberID]bool, len(m.peers.probed))
	for _, p := range m.peers.probed {
		due[p.MemberID] = p.untilProbe <= 0
	}
	return due
}

// Responded records that a peer has responded to one of this broker's probes.
func (m *Machine) Responded(now Time, probe Probe, r Response) {
	p := m.peers.find(probe.To)
	if p == nil || !p.isProbed {
		return
	}
	m.recordDelay(now, p)
	m.peers.recordResponse(now, p, probe.Sent, r)
	switch {
	case probe.From != m.self: // the response is about an earlier registration
	case r&Replaced != 0:
		m.fence() // this broker stops serving until it has registered again
	case r&Suspected == 0:
		// The peer confirms that it did not suspect this broker when it got the probe. That renews this broker's lease.
		p.confirmedAt = probe.Sent
	}
	m.advance(now)
}

// recordDelay records how long this broker has waited for a response. Long delays make it slower to suspect its peers. Only working
// links to its neighbours count, the few peers that it always probes. Call it before recordResponse, which resets p.silence.
func (m *Machine) recordDelay(now Time, p *peer) {
	hasRespondedBefore := p.lastAnsweredProbeAt != never
	wasWorking := hasRespondedBefore && p.failure == noFailure
	if m.state == Serving && p.isNeighbour && wasWorking {
		delay := p.silence // leaves out pauses of this broker's own process
		m.peers.responseDelays.add(now, delay, m.Timeout())
	}
}

// Failed records the failure of a probe or of its connection. It reports whether the peer's state has changed.
func (m *Machine) Failed(now Time, to zkmeta.MemberID, f Failure) bool {
	p := m.peers.find(to)
	if p == nil || !p.isProbed {
		return false
	}
	if p.failure == f {
		return false
	}
	if f == Inconclusive && m.peers.evidence(p) == zkmeta.Silent {
		// The peer was already suspected before this failure, and the reason (the "evidence") is that it does not respond. That
		// suspicion must last until the peer responds, and storing Inconclusive would end it.
		return false
	}
	p.failure = f
	p.untilProbe = 0 // probe again at once
	p.beginDoubt(now)
	m.advance(now)
	return true
}

// Respond is the other side of a probe: here this broker is the probed one, and from is the prober. It never sets StaleView, which is
// up to the caller.
func (m *Machine) Respond(now Time, from zkmeta.MemberID) (r Response) {
	m.rejoin.sinceProbed = 0 // if this grows long, the other brokers cannot reach this one
	if m.hasZooKeeper() {
		r |= HasZooKeeper
	}
	if m.membership.HasEnded(from) { // an ended registration never returns, so an old read proves this too
		r |= Replaced
	}
	if p := m.peers.find(from); p != nil && m.peers.suspects(now, p) {
		r |= Suspected
	}
	return r
}

// OwnBrokenLinks returns the links from this broker that do not work, in the form of votes, whether or not this broker casts these
// votes. A link that works now, but was interrupted repeatedly, has the evidence Unreliable.
func (m *Machine) OwnBrokenLinks() (links []zkmeta.Vote) {
	for _, p := range m.peers.probed {
		evidence := m.peers.evidence(p)
		if evidence == "" && p.isUnreliable(m.lastTick) {
			evidence = zkmeta.Unreliable
		}
		if evidence != "" {
			links = append(links, zkmeta.Vote{Voter: m.self, Suspect: p.MemberID, Evidence: evidence})
		}
	}
	return links
}
