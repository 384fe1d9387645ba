package machine

import (
	"time"

	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// peers holds what this broker knows about the other registered brokers that take part in fail-over.
//
// It probes peers at two rates:
//
//   - It watches some: it probes them at each tick of its timer.
//   - It probes the others once per timeout, but only during a fault, when it must know whether it reaches a majority.
type peers struct {
	timeout time.Duration // gracchus.failover.timeout.ms; 0 turns fail-over off

	ring      []*peer // all peers, from the one after this broker to the one before it
	byBroker  map[int32]*peer
	probed    []*peer              // the part of ring that is probed now, watched or not
	histories map[process]*history // the past interruptions of each link; they outlast a new registration

	tickDelays     delays // how late this broker's own ticks have been
	responseDelays delays // how late the responses of its neighbours have been
}

// process identifies the process of a broker by its ZooKeeper session.
type process struct {
	broker  int32
	session session.ID
}

// probesPerTimeout is how many probes a broker sends within one timeout at most, to all its neighbours together.
const probesPerTimeout = 20

// interval returns the time between two ticks. Each tick probes each neighbour, so more neighbours mean fewer ticks. With a timeout
// of 1 s, the 20 probes allow a tick every 100 ms for up to two neighbours, and every 200 ms for three or four.
func (ps *peers) interval() time.Duration {
	const maxNeighbours = 2 * neighboursPerSide
	probesPerTick := maxNeighbours
	if len(ps.ring) <= maxNeighbours/2 {
		probesPerTick = maxNeighbours / 2
	}
	return ps.timeout * time.Duration(probesPerTick) / probesPerTimeout
}

// historyRetention is how long the history of a link is kept after an interruption, even if the peer's process is not registered now.
// The process may register again, and its earlier interruptions must then still count.
const historyRetention = time.Minute

// setRing replaces the peers. members is in the order of the ring, from the one after this broker to the one before it, so the
// neighbours are at both ends. setRing keeps what is known about the peers that stay.
func (ps *peers) setRing(now Time, members []zkmeta.Member) {
	ring := make([]*peer, len(members))
	byBroker := make(map[int32]*peer, len(members))
	histories := make(map[process]*history, len(members))
	for key, h := range ps.histories {
		if now-h.lastInterruptedAt < historyRetention {
			histories[key] = h
		}
	}
	for i, member := range members {
		key := process{member.Broker, member.Session}
		p := ps.find(member.MemberID)
		if p == nil {
			p = &peer{Member: member, history: ps.histories[key], probing: newProbing()}
		}
		if p.history == nil {
			p.history = &history{firstSeenAt: now, lastInterruptedAt: never}
		}
		p.isNeighbour = i < neighboursPerSide || i >= len(members)-neighboursPerSide
		ring[i] = p
		byBroker[member.Broker] = p
		histories[key] = p.history
	}
	ps.ring = ring
	ps.byBroker = byBroker
	ps.histories = histories
	ps.probed = nil // chooseProbed fills it again
}

// find returns the peer with this registration, or nil.
func (ps *peers) find(id zkmeta.MemberID) *peer {
	if p := ps.byBroker[id.Broker]; p != nil && p.MemberID == id {
		return p
	}
	return nil
}

func (ps *peers) isNeighbour(id zkmeta.MemberID) bool {
	p := ps.find(id)
	return p != nil && p.isNeighbour
}

func (ps *peers) areAllNeighbours() bool { return len(ps.ring) <= 2*neighboursPerSide }

func (ps *peers) countProbed(fits func(*peer) bool) (n int) {
	for _, p := range ps.probed {
		if fits(p) {
			n++
		}
	}
	return n
}

// elapse lets time pass. d is the time for which this broker has run since the last tick. late is how late this tick is.
func (ps *peers) elapse(now Time, d, late time.Duration) {
	if len(ps.probed) > 0 {
		ps.tickDelays.add(now, late, ps.timeout)
		ps.responseDelays.add(now, 0, ps.timeout) // adds no delay, but lets old ones expire
	}
	doubtAfter := ps.timeout * 3 / 10 // after this short silence, a peer is in doubt
	for _, p := range ps.probed {
		p.elapse(now, d, doubtAfter)
	}
	ps.trackInterruptions(now, d, doubtAfter)
}

func (ps *peers) recordResponse(now Time, p *peer, probeSentAt Time, r Response) {
	if p.isInDoubt() && p.failure == noFailure {
		p.lastLateAt = now
	}
	p.everResponded = true
	p.isStalled = false
	p.silence = 0
	p.failure = noFailure
	p.inDoubtSince = never
	p.isInterrupted = false
	p.response = r
	p.lastAnsweredProbeAt = probeSentAt
	if !p.isWatched {
		p.untilProbe = ps.timeout // an unwatched peer is probed only once per timeout
	}
}
