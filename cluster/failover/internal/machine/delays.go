package machine

import "time"

// A broker normally suspects that a peer has failed when the peer has been silent for the fail-over timeout. But in an
// overloaded cluster all brokers are late now and then, and a fail-over would give the others even more work. A broker that has
// recently seen delays (late responses, or late ticks of its own timer) therefore waits longer. That wait is its "patience".
const (
	delayFactor = 3                // the patience is this multiple of the longest recent delay
	maxPatience = 5                // but at most this many timeouts
	delayPeriod = 15 * time.Second // a delay counts as recent for one to two periods
)

// delays holds the longest delay of the current period and of the previous one. began is the start of the current period.
type delays struct {
	began             Time
	current, previous time.Duration
}

func (d *delays) add(now Time, delay, timeout time.Duration) {
	if now-d.began >= delayPeriod {
		*d = delays{began: now, previous: d.current}
	}
	if delay <= maxPatience*timeout { // a longer delay was an outage, not overload
		d.current = max(d.current, delay)
	}
}

func (d *delays) patience(timeout time.Duration) time.Duration {
	longestDelay := max(d.current, d.previous)
	patience := max(timeout, delayFactor*longestDelay)
	return min(patience, maxPatience*timeout)
}
