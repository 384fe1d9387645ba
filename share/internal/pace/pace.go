// Package pace measures how fast one member of a share group finishes its jobs, for the setting gracchus.prefetch=auto. A slow
// member should hold one record at a time, so that idle members get the others. A fast member should hold many, to save requests.
// The package decides two things:
//
//   - The limit is how many records the member may hold. It is measured in rounds. A round begins with a delivery, and ends when
//     the member has finished as many records as it held then. The length of the round sets the next limit.
//   - The wait is how long the member's fetch may wait while it holds records. It should end about when the running job ends.
//
// The package is pure. Times are durations since any fixed moment.
package pace

import (
	"time"
)

// If a round, or a pause between rounds, lasts for resetAfter, the limit falls back to one. The value is the shortest duration that
// a group can set for its acquisition locks. In a longer round, locks might expire.
const resetAfter = time.Second

// Pace is the pace of a member. The zero value is that of a new member. It is not safe for concurrent use.
type Pace struct {
	limit int64 // the number of records that the member may hold; 0 means 1
	held  int64 // the number of records that it holds
	round round

	speed speed    // what earlier rounds have shown
	job   jobTimer // times the running job
}

// round is the measurement in progress.
type round struct {
	beganAt  time.Duration
	size     int64 // the number of records that the member held at the start; 0 between rounds
	done     int64 // the number of records that it has finished since
	accepted bool  // it has accepted at least one of them
}

// Delivered must be called when the member has got more records.
func (p *Pace) Delivered(records int64, now time.Duration) {
	p.limit = p.Limit(now) // applies resetAfter, before the timer restarts
	p.held += records
	p.job.restart(now)
	if p.round.size == 0 {
		p.round = round{beganAt: now, size: p.held}
	}
}

// Accepted must be called when the member has accepted a record.
func (p *Pace) Accepted() { p.round.accepted = true }

// Observe takes the number of records that the member now holds without an acknowledgement. If that number has fallen, the member
// has finished jobs, which may end the round. lock is the duration of the group's acquisition locks.
func (p *Pace) Observe(held int64, lock, now time.Duration) {
	finished := p.held - held
	p.held = held
	if finished <= 0 {
		return
	}
	p.job.updateExpected()
	p.job.restart(now)
	p.round.done += finished
	if p.round.size > 0 && p.round.done >= p.round.size {
		took := max(now-p.round.beganAt, time.Microsecond) // never 0, because it is a divisor
		p.limit = p.speed.endRound(p.round, took, p.limit, lock)
		p.round = round{}
	}
}

// Limit returns how many records the member may hold. It is 1 if the current round, or the pause since the last round, has lasted
// for resetAfter.
func (p *Pace) Limit(now time.Duration) int64 {
	since := p.job.beganAt // the start of the pause, because Observe restarts this timer whenever a job ends
	if p.round.size > 0 {
		since = p.round.beganAt
	}
	if now-since >= resetAfter {
		return 1
	}
	return max(p.limit, 1)
}

// Wait returns how long a fetch that begins now may wait, while the member holds records.
func (p *Pace) Wait(now time.Duration) time.Duration { return p.job.wait(now) }
