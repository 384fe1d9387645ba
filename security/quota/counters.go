package quota

import (
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// counter counts what the clients that share a quota use.
type counter struct {
	mu      sync.Mutex
	window  Window  // the time over which use is measured: window.Samples periods of window.Size each
	limit   float64 // the quota, per second
	rate    Rate
	bucket  Bucket // a token bucket; the quota of partition mutations uses it instead of rate
	dropped bool   // dropIdle has removed it, so its users must look up a new one
}

// most returns how much a client can use at once without exceeding the limit. As in Kafka, a rate is averaged over at least
// Samples−1 periods. A client can therefore use the quota of that many periods at once.
func (k *counter) most() float64 {
	return k.limit * float64(k.window.Samples-1) * k.window.Size.Seconds()
}

// idle reports whether the counter is the same as a new one.
func (k *counter) idle(now int64) bool {
	return k.rate.idle(k.window, now) && k.bucket.idle(k.window, k.limit, now)
}

type counterKey struct {
	kind Kind
	who  Entity
}

// counters has the counters in use. Its owner's lock guards it.
type counters struct {
	all     map[counterKey]*counter
	sweepAt int              // number of counters at which idle ones are dropped
	swept   int64            // when that was last done
	shared  budget.Shortages // counts how often a client got no counter of its own, because of MaxCounters
}

const (
	// minSweep is the number of counters up to which idle ones are kept.
	minSweep = 1000
	// MaxCounters bounds the memory for counters, because a client can invent any number of client
	// ids. Beyond this number, new clients share one counter for each kind of quota.
	MaxCounters = 50_000
	// sweepEveryMS is the least time between two searches for idle counters while there are MaxCounters. Without it, each
	// new client would cause a search.
	sweepEveryMS = 1000
)

// get returns the counter for a key, and sets its limit. It creates the counter if necessary. If there are many counters, it
// first drops the idle ones. If MaxCounters remain, it returns the one counter that all further clients share.
func (c *counters) get(key counterKey, window Window, limit float64, now int64) *counter {
	k := c.all[key]
	if k == nil && len(c.all) >= max(c.sweepAt, minSweep) {
		tooSoon := len(c.all) >= MaxCounters && now-c.swept < sweepEveryMS
		if !tooSoon {
			c.dropIdle(now)
		}
		if len(c.all) >= MaxCounters {
			c.shared.CountRefusal()
			key.who = Entity{} // the common counter of all further clients
			k = c.all[key]
		}
	}
	if k == nil {
		k = &counter{window: window}
		if c.all == nil {
			c.all = map[counterKey]*counter{}
		}
		c.all[key] = k
	}
	k.mu.Lock()
	k.limit = limit
	k.mu.Unlock()
	return k
}

func (c *counters) dropIdle(now int64) {
	for key, k := range c.all {
		k.mu.Lock()
		k.dropped = k.idle(now)
		if k.dropped {
			delete(c.all, key)
		}
		k.mu.Unlock()
	}
	c.swept = now
	c.sweepAt = min(2*len(c.all), MaxCounters) // waiting until the number has doubled keeps the cost per new counter constant
}

// clock counts milliseconds from its start. It does not go back.
type clock struct{ begun time.Time }

func newClock() clock { return clock{time.Now()} }

func (c clock) now() int64 { return time.Since(c.begun).Milliseconds() }
