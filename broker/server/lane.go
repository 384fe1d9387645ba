package server

import (
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// lane holds the limits that the requests of one API key share.
type lane struct {
	handling     *budget.Slots   // a semaphore for the requests that are handled at the same time; nil if there is no limit
	budget       *responseBudget // limits the memory of responses that are being sent; other lanes share it
	sendingBytes atomic.Int64    // the bytes that this lane's responses take of the response budget
}

func newLane(route *Route, b *budgets) *lane {
	l := &lane{budget: b.responses}
	if route.Records {
		l.budget = b.fetchResponses
	}
	if route.MaxConcurrent > 0 {
		l.handling = budget.NewSlots(route.MaxConcurrent)
	}
	return l
}
