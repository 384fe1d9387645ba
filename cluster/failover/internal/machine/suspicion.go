package machine

import (
	"time"

	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file concludes from a broker's probes which peers it reaches.
//
// ps.ring has all peers, without this broker. ps.probed has those that it probes now: normally a few, but all of them whenever it must
// know whether it reaches a majority.

// suspects reports whether this broker cannot reach a peer although it should. A link that has never worked gets some time first.
func (ps *peers) suspects(now Time, p *peer) bool { return ps.evidence(p) != "" && p.shouldWork(now) }

// evidence returns why this broker cannot reach a peer, or "".
func (ps *peers) evidence(p *peer) zkmeta.Evidence {
	switch {
	case p.failure == Refused:
		return zkmeta.Refused
	case p.failure == Inconclusive: // for example, authentication has failed, so something at the peer's address still works
		return ""
	case p.silence >= ps.patience():
		return zkmeta.Silent
	}
	return ""
}

// patience returns how long a peer may be silent. Normally that is the fail-over timeout. Two signs of overload extend it: late
// ticks of this broker's own timer, and late responses to its probes.
func (ps *peers) patience() time.Duration {
	return max(ps.strictPatience(), ps.responseDelays.patience(ps.timeout))
}

// strictPatience is like patience, but only this broker's own late ticks extend it, and not late responses.
func (ps *peers) strictPatience() time.Duration { return ps.tickDelays.patience(ps.timeout) }

// silentBrokers returns the peers that are suspected because of silence, and not because they refuse connections.
func (ps *peers) silentBrokers(now Time) (brokers []int32) {
	for _, p := range ps.probed {
		if ps.evidence(p) == zkmeta.Silent && p.shouldWork(now) {
			brokers = append(brokers, p.Broker)
		}
	}
	return brokers
}

// countSilent counts the silent peers. If there are many, this broker may be cut off, and must notice that by the time they vote
// against it. It therefore uses strictPatience: the peers do not wait longer just because this broker has seen late responses.
func (ps *peers) countSilent() int {
	patience := ps.strictPatience()
	return ps.countProbed(func(p *peer) bool { return p.failure != Refused && p.failure != Inconclusive && p.silence >= patience })
}

func (ps *peers) brokerCount() int { return len(ps.ring) + 1 }

func (ps *peers) majority() int { return ps.brokerCount()/2 + 1 }

// reachesMajority reports whether this broker and the peers that respond are a majority. Only then does it act on votes.
func (ps *peers) reachesMajority(now Time) bool {
	responding := ps.countProbed(func(p *peer) bool { return ps.respondedRecently(now, p) })
	return 1+responding >= ps.majority()
}

// respondedRecently reports whether a peer's probes work. It ignores an old response, which may be from before a pause of this broker.
func (ps *peers) respondedRecently(now Time, p *peer) bool {
	return p.isResponsive() && now-p.lastAnsweredProbeAt < 2*ps.timeout
}

// suspectsTooMany reports whether this broker suspects so many peers that it cannot reach a majority. While probes are under
// way, both this and reachesMajority can be false.
func (ps *peers) suspectsTooMany(now Time) bool {
	suspected := ps.countProbed(func(p *peer) bool { return ps.suspects(now, p) })
	return ps.brokerCount()-suspected < ps.majority()
}

func (ps *peers) reachesNobody() bool {
	return len(ps.ring) > 0 && ps.countProbed(func(p *peer) bool { return ps.evidence(p) != "" }) == len(ps.ring)
}
