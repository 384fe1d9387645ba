// Package pace follows the acknowledgements of one member. It says how many records the member may hold, and how
// long its fetch may wait while it holds some.
//
// The package is pure. Times are durations since any fixed moment. It measures in rounds: a round begins with a
// delivery, and ends when the member has finished as many records as it held then.
package pace

import "time"

const (
	// target is the work that a member may hold.
	target = 25 * time.Millisecond
	// slow is the length of a round, or of a pause, after which the limit is one again. No lock is shorter.
	slow = time.Second
	// growth is the largest factor between the size of a round and the next limit.
	growth = 4
	// trialEvery is the number of rounds with one record after which a member gets two, as a trial.
	trialEvery = 32
	// shortestWait and waitFraction bound the request rate: a fetch waits for this fraction of the job's age.
	shortestWait = time.Millisecond
	waitFraction = 8
)

// Pace is the pace of a member. The zero value is that of a new member. It is not safe for concurrent use.
type Pace struct {
	limit int64 // 0 means 1
	held  int64
	round round

	single  time.Duration // a low estimate of the length of a round with one record
	singles int           // rounds with one record since the last trial

	changed  time.Duration // when held has last changed
	busy     time.Duration // the member has been seen at work for so long after that
	expected time.Duration // a low estimate of the time until its next acknowledgement
}

type round struct {
	began      time.Duration
	size, done int64 // size is 0 between rounds
	accepted   bool
}

// Delivered notes that the member has got records.
func (p *Pace) Delivered(records int64, now time.Duration) {
	p.limit = p.Limit(now)
	p.held += records
	p.changed, p.busy = now, 0
	if p.round.size == 0 {
		p.round = round{began: now, size: p.held}
	}
}

// Accepted notes that the member has accepted a record. One that only fails its jobs gets no higher limit.
func (p *Pace) Accepted() { p.round.accepted = true }

// Observe notes how many records the member holds without an acknowledgement.
func (p *Pace) Observe(held int64, now time.Duration) {
	finished := p.held - held
	p.held = held
	if finished <= 0 {
		return
	}
	// The broker does not see when a job ends, only that it was over after a wait. So the estimate falls quickly.
	if p.busy >= p.expected {
		p.expected = min(p.busy, p.expected+p.expected/4+shortestWait)
	} else {
		p.expected /= 2
	}
	p.changed, p.busy = now, 0
	if p.round.done += finished; p.round.size > 0 && p.round.done >= p.round.size {
		p.limit = p.nextLimit(max(now-p.round.began, 1))
		p.round = round{}
	}
}

// nextLimit returns the limit after a round.
func (p *Pace) nextLimit(took time.Duration) int64 {
	size := p.round.size
	if size == 1 {
		p.singles++
		if p.single == 0 {
			p.single = took
		}
		p.single = min(took, p.single+p.single/8)
	}
	switch {
	case took >= slow:
		return 1
	case took > p.allowed():
		return max(1, size*int64(p.allowed())/int64(took))
	case !p.round.accepted:
		return p.limit
	}
	limit := max(p.limit, min(growth*size, size*int64(target)/int64(took)))
	if size > 1 && took <= p.likeSingle() || p.singles >= trialEvery {
		p.singles = 0
		limit = max(limit, 2*size)
	}
	return limit
}

// likeSingle returns the length of a round that takes about as long as one record. If several records take no
// longer, the member runs them concurrently, or the network takes most of the time.
func (p *Pace) likeSingle() time.Duration { return p.single + p.single/4 }

// allowed returns how long a round may take without lowering the limit.
func (p *Pace) allowed() time.Duration { return max(target, p.likeSingle()) }

// Limit returns how many records the member may hold.
func (p *Pace) Limit(now time.Duration) int64 {
	since := p.changed
	if p.round.size > 0 {
		since = p.round.began
	}
	if now-since >= slow {
		return 1
	}
	return max(p.limit, 1)
}

// Wait returns how long a fetch may wait that begins now, while the member holds records. Its next
// acknowledgement may be waiting in the client for the response.
func (p *Pace) Wait(now time.Duration) time.Duration {
	p.busy = now - p.changed
	return max(shortestWait, p.expected-p.busy, p.busy/waitFraction)
}
