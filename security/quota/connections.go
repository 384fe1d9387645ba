package quota

import (
	"math"
	"sync"
	"time"
)

// Connections limits how fast connections are accepted: from all clients together, on each listener,
// and from each address. All methods may be called concurrently.
type Connections struct {
	clock
	window Window // rates are averages over several samples, each of the length window.Size

	mu        sync.Mutex
	rates     Rates
	total     Rate
	listeners map[string]*Rate // the measured rate of each listener that has a limit
	addresses map[Name]float64 // the limits of addresses; the key Others has the default
	counters  counters
}

// Rates are limits in connections per second. Unlimited means that there is none.
type Rates struct {
	Total     int32            // max.connection.creation.rate, for all listeners together
	Listeners map[string]int32 // the same for each listener, by its name
}

// Unlimited is the rate that Kafka has for no limit.
const Unlimited = math.MaxInt32

// NewConnections returns Connections without limits.
func NewConnections(w Window) *Connections {
	return &Connections{
		clock:     newClock(),
		window:    w.orDefault(),
		rates:     Rates{Total: Unlimited},
		listeners: map[string]*Rate{},
		addresses: map[Name]float64{},
	}
}

// SetRates replaces the limits for all clients together and for the listeners.
func (c *Connections) SetRates(r Rates) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rates = r
}

// SetAddress replaces the limit of an address, or the default limit if address is Others. values is the configuration of
// the address. If values lacks ConnectionRate, the old limit is removed.
func (c *Connections) SetAddress(address Name, values map[string]string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	text, set := values[ConnectionRate.Name]
	if !set {
		delete(c.addresses, address)
		return nil
	}
	limit, err := ConnectionRate.Parse(text)
	if err != nil {
		return err
	}
	c.addresses[address] = limit
	return nil
}

// Accepted counts a connection on a listener, and returns how long the listener must wait before it
// accepts the next one. If spared is true, the connection does not count towards Rates.Total. As in Kafka, that is for the
// inter-broker listener, if the broker has other listeners for clients.
func (c *Connections) Accepted(listener string, spared bool) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	wait := time.Duration(0)
	if !spared {
		wait = c.count(&c.total, c.rates.Total)
	}
	limit, limited := c.rates.Listeners[listener]
	if !limited {
		return wait
	}
	r := c.listeners[listener]
	if r == nil {
		r = &Rate{}
		c.listeners[listener] = r
	}
	return max(wait, c.count(r, limit))
}

// count adds a connection to a rate. It returns the wait after which the rate is within the limit again, but at most the length
// of one sample.
func (c *Connections) count(r *Rate, limit int32) time.Duration {
	if limit == Unlimited {
		return 0
	}
	wait := r.charge(c.window, 1, float64(limit), c.now())
	return min(wait, c.window.Size)
}

// From counts a connection from an address, and returns 0 if the connection is allowed. If the address has exceeded its limit, From
// does not count the connection, and returns a pause. The caller then waits that long, and closes the connection.
func (c *Connections) From(address string) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	name := Named(address)
	limit, set := c.addresses[name]
	if !set {
		limit, set = c.addresses[Others]
	}
	if !set {
		return 0
	}
	now := c.now()
	// The type counters also serves the quotas of users and client ids, so its keys have no field for an address. The address
	// goes into the field User.
	k := c.counters.get(counterKey{connections, Entity{User: name}}, c.window, limit, now)
	pause := k.rate.charge(c.window, 1, limit, now)
	if pause > 0 {
		k.rate.Add(c.window, -1, now)
	}
	return min(pause, c.window.Size)
}
