package server

import (
	"sync/atomic"

	sysbudget "github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// lane has what the requests of one key share. Clients and brokers each have their own.
type lane struct {
	handling  *sysbudget.Slots // see Route.MaxConcurrent; nil if there is no limit
	responses *responseBudget
	sending   atomic.Int64 // the bytes of responses that this key has
}

func newLane(route *Route, b *budgets) *lane {
	l := &lane{responses: b.responses}
	if route.Records {
		l.responses = b.fetchResponses
	}
	if route.MaxConcurrent > 0 {
		l.handling = sysbudget.NewSlots(route.MaxConcurrent)
	}
	return l
}
