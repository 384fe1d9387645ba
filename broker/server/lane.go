package server

import "sync/atomic"

// lane has what the requests of one key share. Clients and brokers each have their own.
type lane struct {
	handling  chan struct{} // has an element for each request that is being handled; nil without Route.MaxConcurrent
	responses *responseBudget
	sending   atomic.Int64 // the bytes of responses that this key has
}

func newLane(route *Route, b *budgets) *lane {
	l := &lane{responses: b.responses}
	if route.Records {
		l.responses = b.fetchResponses
	}
	if route.MaxConcurrent > 0 {
		l.handling = make(chan struct{}, route.MaxConcurrent)
	}
	return l
}

// enter waits until a request of the route may be handled. releaseBudgets ends what it counts.
func (c *conn) enter(route *Route) error {
	if c.listener.Internal {
		return nil
	}
	c.lane = route.clients
	if c.budgets == &c.srv.brokers {
		c.lane = route.brokers
	}
	if err := c.acquireSlot(); err != nil {
		return err
	}
	if err := c.lane.responses.waitRoom(c); err != nil {
		return err
	}
	c.making = true
	return nil
}
