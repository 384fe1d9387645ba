package machine

import "time"

// In an overloaded cluster all brokers are late now and then, and a fail-over would give the others more work. So
// a broker that has seen delays waits longer before silence counts.
const (
	delayFactor = 3                // it waits for this multiple of the longest recent delay,
	maxPatience = 5                // but at most for so many timeouts
	delayPeriod = 15 * time.Second // a delay is recent for one to two periods
)

// delays has the longest delay of this period and of the one before.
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

// patience returns how long a peer may be silent after these delays.
func (d *delays) patience(timeout time.Duration) time.Duration {
	return min(max(timeout, delayFactor*max(d.current, d.previous)), maxPatience*timeout)
}
