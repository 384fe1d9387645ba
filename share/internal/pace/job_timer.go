package pace

import (
	"time"
)

// jobTimer predicts when a member finishes its running job.
type jobTimer struct {
	beganAt        time.Duration // when the number of the member's records last changed, which counts as the start of the job
	ageAtFetch     time.Duration // how long the job had run at the member's last fetch
	expected       time.Duration // a low estimate of the length of a job, up to its acknowledgement
	lastMayBeEarly bool          // the last job may have ended sooner than expected
}

// These bound the rate of requests. A fetch waits at least shortestWait, and about 1/waitFraction of the time that the job has run.
const (
	shortestWait = time.Millisecond
	waitFraction = 8
)

func (t *jobTimer) restart(now time.Duration) {
	t.beganAt = now
	t.ageAtFetch = 0
}

// wait returns how long a fetch that begins now may wait, while the member holds records. The wait is short, because
// the client may hold back its next acknowledgement until the fetch has its response. The fetch waits until the expected end of
// the job. A job that runs longer gets waits that grow with its age.
func (t *jobTimer) wait(now time.Duration) time.Duration {
	age := now - t.beganAt
	t.ageAtFetch = age // the fetch shows that the job has run at least this long
	step := age / waitFraction
	isFarOverdue := age >= 2*t.expected
	if !isFarOverdue { // a job that is only a little overdue will probably end soon
		step /= 2
	}
	untilExpectedEnd := t.expected - age // negative if the job is overdue
	return max(shortestWait, untilExpectedEnd, step)
}

// updateExpected is called after a job has ended. A fetch waits until the expected end of the job, and the client
// may hold back its acknowledgement during that wait. So a job that ends early looks like one that ends on time, and an estimate
// that is too high would never be corrected.
//
// The estimate therefore falls unless a fetch has shown that the job ran as long as expected: by an eighth the first time, and by
// half each further time in a row. It rises by about a quarter at most.
func (t *jobTimer) updateExpected() {
	mayBeEarly := t.ageAtFetch < t.expected // no fetch has shown that the job ran as long as expected
	switch {
	case !mayBeEarly:
		ceiling := t.expected + t.expected/4 + shortestWait // shortestWait lets an estimate of 0 rise too
		t.expected = min(t.ageAtFetch, ceiling)
	case t.lastMayBeEarly:
		t.expected /= 2
	default:
		t.expected -= t.expected / 8
	}
	t.lastMayBeEarly = mayBeEarly
}
