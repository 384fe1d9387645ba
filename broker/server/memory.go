package server

import (
	"cmp"
	"slices"
	"time"
)

// budgets are the memory budgets of all clients, of all brokers, or of all connections that are not
// authenticated.
type budgets struct {
	frames *budget // for frames that do not fit a chunk
	work   *budget // for requests that are being handled
}

func newBudgets(cfg *Config) budgets {
	return budgets{newBudget(cfg.InFlightBytes), newBudget(cfg.WorkBytes)}
}

// budgetsFor returns the budgets for a request with this key. Requests of brokers must not wait for
// memory that clients use: the cluster would stop.
func (c *conn) budgetsFor(key int16) *budgets {
	if c.listener.SASL != nil && c.session == nil {
		return &c.srv.unauthenticated
	}
	if route := c.srv.routes.find(key); c.follower || route != nil && route.InterBroker && c.isBroker() {
		return &c.srv.brokers
	}
	return &c.srv.clients
}

// FromFollower marks the connection as that of a follower. Its further requests use the budgets of
// brokers.
func (r *Request) FromFollower() {
	r.conn.follower = true
	r.usage = usage{} // followers have no quotas
}

const (
	// maxFrameWait is how long others wait for the memory of large frames before the slowest
	// connections are closed.
	maxFrameWait = 5 * time.Second
	// busyFrameRate is the minimum speed of a large frame, in bytes per second, while others wait
	// for memory.
	busyFrameRate = 256 << 10
)

// closeSlowFrames closes connections whose large frames arrive too slowly, if others wait for their
// memory. It closes those with the most memory first, until the first waiter can continue. readers are
// the connections that read a large frame.
func (s *Server) closeSlowFrames(readers []*conn) {
	type slow struct {
		*conn
		held int64
	}
	for _, m := range []*budgets{&s.clients, &s.brokers, &s.unauthenticated} {
		var found []slow
		for _, c := range readers {
			f := &c.largeFrame
			if f.budgets.Load() != m {
				continue
			}
			number, have := f.number.Load(), f.have.Load()
			if number == f.seenNumber && !f.waits.Load() && have-f.seen < busyFrameRate*int64(sweepEvery/time.Second) {
				found = append(found, slow{c, have})
			}
			f.seenNumber, f.seen = number, have
		}
		needed := m.frames.needed(maxFrameWait)
		slices.SortFunc(found, func(a, b slow) int { return cmp.Compare(b.held, a.held) })
		for _, c := range found {
			if needed <= 0 {
				break
			}
			needed -= c.held
			c.closeWithReason("its large frame arrives too slowly, and other requests need the memory")
		}
	}
}
