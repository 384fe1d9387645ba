package machine

import (
	"time"

	"github.com/gracchus-mq/gracchus/zkmeta"
)

// peer is what this broker knows about another member. A time that is not set equals the constant never, which is before all
// other times.
type peer struct {
	zkmeta.Member
	*history // whether it has ever responded, and the past interruptions of its link

	isNeighbour bool
	isWatched   bool

	// Evidence against the peer that does not come from this broker's probes.
	isStalled bool // it has left a fetch or another request without a response, and no probe has worked since
	isAccused bool // some broker has voted against it

	probing
}

// probing is the state of the probes to a peer. It is reset whenever this broker starts or stops probing the peer.
type probing struct {
	// A watched peer is always probed. The others are probed with pauses, and only while this broker needs to know whether it reaches
	// a majority.
	isProbed   bool
	untilProbe time.Duration // the rest of such a pause

	failure      Failure       // the latest failure since the last response, or noFailure
	silence      time.Duration // how long this broker has waited for the next response
	inDoubtSince Time          // when the peer came into doubt, or never
	lastLateAt   Time          // when a response last ended a doubt that had no other cause than silence

	// Too much time in doubt counts as an interruption of the link. After two interruptions in a short time, this broker votes
	// against the peer even while the link works.
	timeInDoubt   time.Duration
	isInterrupted bool // the sum has reached its limit, and the peer has not responded since

	response            Response // the latest response, a set of flags
	lastAnsweredProbeAt Time     // when the probe for that response was sent
	confirmedAt         Time     // the same, for the latest response which said that the peer does not suspect this broker
}

func newProbing() probing {
	return probing{inDoubtSince: never, lastLateAt: never, lastAnsweredProbeAt: never, confirmedAt: never}
}

// elapse adds the elapsed time d to the peer's silence. A peer that has been silent for doubtAfter is in doubt.
func (p *peer) elapse(now Time, d, doubtAfter time.Duration) {
	if p.untilProbe > 0 { // no probe is under way, so this time is no silence
		p.untilProbe -= d
		return
	}
	p.silence += d
	if p.silence >= doubtAfter {
		p.beginDoubt(now)
	}
}

func (p *peer) isInDoubt() bool { return p.inDoubtSince != never }

func (p *peer) beginDoubt(now Time) {
	if !p.isInDoubt() {
		p.inDoubtSince = now
	}
}

const slowLinkMemory = 5 * time.Second

// isMerelySlow reports whether the peer has recently responded late, and no probe has failed since its last response. Its next
// silence is then probably another late response, and no sign of a crash.
func (p *peer) isMerelySlow(now Time) bool {
	return p.failure == noFailure && now-p.lastLateAt < slowLinkMemory
}

// isResponsive reports whether the peer has responded since this broker began to probe it, and is not in doubt now.
func (p *peer) isResponsive() bool { return p.lastAnsweredProbeAt != never && !p.isInDoubt() }

// hasZooKeeper reports whether the peer responds and is connected to ZooKeeper. Such a peer tells this broker when this broker's
// registration has ended, which helps if this broker cannot reach ZooKeeper.
func (p *peer) hasZooKeeper() bool { return p.response&HasZooKeeper != 0 && p.isResponsive() }

// firstContactGrace is how long a link that has never worked may fail without causing a vote. The reason is that DNS may still
// have the address of the peer's previous process.
const firstContactGrace = time.Minute

// shouldWork reports whether the link is expected to work by now, so that its failure justifies a vote. That is so if it has
// worked before, or if there is other evidence against the peer (isStalled, isAccused), or if the link fails and the peer was first
// seen at least firstContactGrace ago.
func (p *peer) shouldWork(now Time) bool {
	failsTooLong := p.failure != noFailure && now-p.firstSeenAt >= firstContactGrace
	return p.everResponded || p.isStalled || p.isAccused || failsTooLong
}
