package server

import (
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// admission records which shared resources the current request of a connection holds: slots, reserved memory and room
// for its response. Only the reader goroutine of the connection uses it.
type admission struct {
	budgets      *budgets // the memory limits for this kind of connection, such as those for clients
	lane         *lane    // the limits of the request's API key; nil on an Internal listener
	releaseFetch func()   // releases the request's slot in fetchQueues; nil if it holds none
	reserved     int64    // bytes of working memory that the handler has taken with Request.Reserve
	promised     int32    // bytes that Request.ResponseRoom has granted the handler for its response
	hasSlot      bool     // the request holds a slot of the lane
	building     bool     // the response budget counts the response as being built
	// pipelinesFetches is set once the client has sent a fetch without waiting for the response to its last one. Such a client might
	// not be reading its responses, so its fetches count as expensive.
	pipelinesFetches bool
}

// enter waits until a request of the route may be handled. size is the size of the request's frame. The caller must call
// release afterwards, also after an error.
func (a *admission) enter(c *conn, route *Route, b *budgets, size int) error {
	a.budgets = b
	if c.listener.Internal { // the broker's requests to itself have no limits
		return nil
	}
	a.lane = route.clients
	if b == &c.srv.brokers {
		a.lane = route.brokers
	}
	if route.Records && a.lane == route.clients { // a client's fetch
		if err := a.acquireFetchSlot(c, route, size); err != nil {
			return err
		}
	}
	if err := a.acquireSlot(c); err != nil {
		return err
	}
	if err := a.lane.waitToBuild(c); err != nil { // waits for memory for another response
		return err
	}
	a.building = true
	return nil
}

// acquireFetchSlot waits for a slot in fetchQueues if a client's fetch is expensive: the request is large, or the client might not
// be reading its responses. The slot is released after LongestTurn at the latest, because a fetch that takes longer probably
// waits for a disk, and uses no processor.
func (a *admission) acquireFetchSlot(c *conn, route *Route, size int) error {
	next, complete := c.frames.nextKey() // the API key of the next request, if that has already arrived
	if complete && next == int16(route.Key) {
		a.pipelinesFetches = true
	}
	queue := c.srv.fetchQueues.queueFor(c, size)
	if queue == nil {
		return nil
	}
	if err := c.acquire(queue); err != nil {
		return err
	}
	a.releaseFetch = async.AtLatest(budget.LongestTurn, queue.Release)
	return nil
}

func (a *admission) releaseFetchSlot() {
	if a.releaseFetch != nil {
		a.releaseFetch()
		a.releaseFetch = nil
	}
}

// acquireSlot waits until the lane has a slot for another request.
func (a *admission) acquireSlot(c *conn) error {
	if a.lane.handling == nil { // the lane has no such limit
		return nil
	}
	err := c.acquire(a.lane.handling)
	a.hasSlot = err == nil
	return err
}

// acquire waits for a slot. It returns errClosed if the connection ends first, or if the server is stopping and the time for the
// last responses is over.
func (c *conn) acquire(slots *budget.Slots) error {
	if !slots.AcquireUntil(c.ctx, c.srv.drainExpired) {
		return errClosed
	}
	return nil
}

func (a *admission) releaseSlot() {
	if a.hasSlot {
		a.lane.handling.Release()
		a.hasSlot = false
	}
}

func (a *admission) releaseReserved() {
	if a.reserved > 0 {
		a.budgets.work.Release(a.reserved)
		a.reserved = 0
	}
}

func (a *admission) release() {
	a.releaseFetchSlot()
	a.releaseSlot()
	a.releaseReserved()
	if a.building {
		a.lane.budget.endBuilding(int64(a.promised))
		a.building = false
		a.promised = 0
	}
}
