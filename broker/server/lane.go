package server

import "sync/atomic"

// lane has what the requests of one key share. Clients and brokers each have their own.
type lane struct {
	handling  chan struct{} // has an element for each request with a slot; nil if there is no limit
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
