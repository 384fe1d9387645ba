package machine

import (
	"time"
)

// This file finds the unreliable links to other brokers (peers): links that may work now, but were interrupted twice in a short time.
//
// The recent times in which a peer was in doubt are added up. When the sum reaches a limit, that counts as an interruption.

// history is what this broker knows about its link to the peer's process. It is kept if that process registers in ZooKeeper again.
type history struct {
	firstSeenAt       Time
	everResponded     bool
	lastInterruptedAt Time
	wasRepeated       bool // the latest interruption followed soon after another one
}

// interruptionMemory is how long an interruption of a link is remembered. A second interruption within this time makes the
// link unreliable, until the link has worked for this long without an interruption.
const interruptionMemory = 30 * time.Second

func (h *history) isUnreliable(now Time) bool {
	return h.wasRepeated && now-h.lastInterruptedAt < interruptionMemory
}

func (h *history) interrupt(now Time) {
	h.wasRepeated = now-h.lastInterruptedAt < interruptionMemory
	h.lastInterruptedAt = now
}

// trackInterruptions looks for interruptions of single links, after the time d has passed. A silence of doubtAfter puts a peer in doubt.
func (ps *peers) trackInterruptions(now Time, d, doubtAfter time.Duration) {
	if ps.countProbed((*peer).isResponsive) == 0 {
		return // no peer responds, so the fault is with this broker and not with single links
	}
	// A silence of one fail-over timeout is an interruption. strictPatience is that timeout, extended only while this broker itself runs
	// late. So a slow link cannot raise its own limit.
	maxSilence := ps.strictPatience()
	// The first part of a silence is no time in doubt. If maxSilence is 1 s and doubtAfter is 0.3 s, then 0.7 s remain.
	maxTimeInDoubt := maxSilence - doubtAfter
	for _, p := range ps.probed {
		// Only a watched peer is probed all the time. An inconclusive failure, as in authentication, says nothing about the link.
		if p.isWatched && p.everResponded && p.failure != Inconclusive {
			p.addUpTimeInDoubt(now, d, maxTimeInDoubt)
		}
	}
}

// addUpTimeInDoubt lets the time d pass. timeInDoubt grows by d while the peer is in doubt, and shrinks by d/2 while the link
// works. An interruption begins when it reaches limit, whether through one long silence or many short ones.
func (p *peer) addUpTimeInDoubt(now Time, d, limit time.Duration) {
	switch {
	case !p.isInDoubt():
		p.timeInDoubt = max(0, p.timeInDoubt-d/2)
	case p.isInterrupted: // the interruption goes on, until a response ends it
		p.lastInterruptedAt = now
	case p.timeInDoubt+d < limit:
		p.timeInDoubt += d
	default:
		p.timeInDoubt = 0
		p.isInterrupted = true
		p.interrupt(now)
	}
}

// recordRejections records an interruption for each broker with which the set-up of a connection for a fetch or another request has
// failed. The request did not get through, even if the probes work. So repeated rejections make the link unreliable.
func (ps *peers) recordRejections(now Time, brokers []int32) {
	for _, id := range brokers {
		if p := ps.byBroker[id]; p != nil {
			p.interrupt(now)
		}
	}
}
