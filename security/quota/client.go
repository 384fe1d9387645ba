package quota

import "time"

// Client counts what one client uses: a user with a client id. One goroutine at a time uses it. A nil
// Client has no quotas.
type Client struct {
	quotas         *Clients
	user, clientID string

	// A counter measures the usage of all clients that share a quota. These fields cache the client's counter for each kind of
	// quota. The cache is dropped when the client's names change, or any quota does.
	generation uint64                   // the value of Clients.generation at the last look-up
	found      [numClientKinds]bool     // whether the counter of each kind has been looked up
	counters   [numClientKinds]*counter // nil if no quota applies
}

// NewClient returns a client without a name.
func (q *Clients) NewClient() *Client { return &Client{quotas: q} }

// Identify sets who the client is. This costs little if the names are the same as before.
func (c *Client) Identify(user, clientID string) {
	if c.user != user || c.clientID != clientID {
		c.user = user
		c.clientID = clientID
		c.found = [numClientKinds]bool{}
	}
}

// Limited reports whether any client has a quota of this kind. If not, the caller need not count. It is cheap.
func (c *Client) Limited(kind Kind) bool { return c != nil && c.quotas.Limited(kind) }

// counter returns the counter of a quota, or nil if none applies.
func (c *Client) counter(kind Kind) *counter {
	if generation := c.quotas.generation.Load(); generation != c.generation {
		c.generation = generation
		c.found = [numClientKinds]bool{}
	}
	if !c.found[kind] {
		c.counters[kind] = c.quotas.counter(kind, c.user, c.clientID)
		c.found[kind] = true
	}
	return c.counters[kind]
}

// use calls f with the locked counter of a quota, and returns f's result, a throttle time. It returns 0 if no quota applies.
func (c *Client) use(kind Kind, f func(k *counter, now int64) time.Duration) time.Duration {
	if !c.Limited(kind) {
		return 0
	}
	for {
		k := c.counter(kind)
		if k == nil {
			return 0
		}
		k.mu.Lock()
		if k.dropped { // it was removed as idle, so look it up again
			k.mu.Unlock()
			c.found[kind] = false
			continue
		}
		d := f(k, c.quotas.now())
		k.mu.Unlock()
		return d
	}
}

// Count counts an amount and returns how long the client is throttled, or 0 if it is within its quota. For the kind
// Request, the amount is processing time in hundredths of a second, because that quota is a percentage.
func (c *Client) Count(kind Kind, amount float64) time.Duration {
	return c.use(kind, func(k *counter, now int64) time.Duration {
		d := k.rate.charge(k.window, amount, k.limit, now)
		switch {
		case kind == Request: // as in Kafka, the throttle for request time is at most one sample long
			return min(d, k.window.Size)
		case k.limit == 0: // as in Kafka, 0 bytes per second are no limit
			return 0
		}
		return d
	})
}

// Try is like Count, for data that the caller withholds if the client is throttled. In that case the amount is not counted.
func (c *Client) Try(kind Kind, amount float64) time.Duration {
	return c.use(kind, func(k *counter, now int64) time.Duration {
		before, _ := k.rate.Measure(k.window, now)
		d := k.rate.charge(k.window, amount, k.limit, now)
		// k.most() is the largest amount that the quota allows at once. A larger batch would always be withheld, and the client
		// would be stuck. So it is allowed if the client has used nothing in the current window.
		oversizedButIdle := before == 0 && amount > k.most()
		unlimited := k.limit == 0
		if d == 0 || unlimited || oversizedButIdle {
			return 0
		}
		k.rate.Add(k.window, -amount, now)
		return d
	})
}

// MaxBurst returns the most that the client can get at once without being throttled. ok is false if no
// quota applies.
func (c *Client) MaxBurst(kind Kind) (most float64, ok bool) {
	c.use(kind, func(k *counter, _ int64) time.Duration {
		most = k.most()
		ok = k.limit > 0
		return 0
	})
	return most, ok
}
