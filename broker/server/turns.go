package server

import (
	sysbudget "github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// largeFetchBytes is the size of a fetch that names 130 to 250 partitions, depending on its version.
const largeFetchBytes = 4 << 10

// fetchQueues has the queues of the clients' fetches that could take all processors. Such fetches take turns. Otherwise they would
// delay every other goroutine, until the broker misses its probes. There are two queues, so that consumers never wait
// behind clients that do not read. A turn lasts at most budget.LongestTurn.
type fetchQueues struct {
	// unread is for clients that may never read their responses. Small responses fit into sockets, so nothing else stops them.
	unread *sysbudget.Slots
	// large is for other fetches of many partitions. A consumer without a session names all its partitions in each fetch.
	large *sysbudget.Slots
}

func (q *fetchQueues) init(largeAtOnce int) {
	q.unread = sysbudget.NewSlots(1)
	q.large = sysbudget.NewSlots(largeAtOnce)
}

// queueFor returns the queue for a client's fetch of size bytes, or nil if it needs no turn. A consumer asks for the
// versions first, and then sends one fetch at a time.
func (q *fetchQueues) queueFor(c *conn, size int) *sysbudget.Slots {
	responses := c.srv.clients.fetchResponses
	switch {
	case c.admission.fetchesAhead, !c.responded.Load() && responses.isScarce(responses.taken()):
		return q.unread
	case size >= largeFetchBytes:
		return q.large
	}
	return nil
}
