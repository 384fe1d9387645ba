package server

import (
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	sysbudget "github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// largeFetchBytes is the size of a fetch that names 130 to 250 partitions, depending on its version.
const largeFetchBytes = 4 << 10

// fetchQueues has the queues of the clients' fetches that could take all processors. Such fetches take turns. Otherwise they would
// delay every other goroutine, until the broker misses its probes. There are two queues, so that consumers never wait
// behind clients that do not read.
type fetchQueues struct {
	// unread is for clients that may never read their responses. Small responses fit into sockets, so nothing else stops them.
	unread turnQueue
	// large is for other fetches of many partitions. A consumer without a session names all its partitions in each fetch.
	large turnQueue
}

func (q *fetchQueues) init(largeAtOnce int) {
	q.unread.turns = make(chan struct{}, 1)
	q.large.turns = make(chan struct{}, largeAtOnce)
}

// queueFor returns the queue for a client's fetch of size bytes, or nil if it needs no turn. A consumer asks for the
// versions first, and then sends one fetch at a time.
func (q *fetchQueues) queueFor(c *conn, size int) *turnQueue {
	responses := c.srv.clients.fetchResponses
	switch {
	case c.admission.fetchesAhead, !c.responded.Load() && responses.isScarce(responses.taken()):
		return &q.unread
	case size >= largeFetchBytes:
		return &q.large
	}
	return nil
}

// turnQueue lets a few fetches run at a time, each for at most budget.LongestTurn. It is safe for concurrent use.
type turnQueue struct {
	turns chan struct{} // has an element for each fetch that has its turn
	waits sysbudget.Shortages
}

// await waits for a turn. The caller ends it.
func (q *turnQueue) await(c *conn) (end func(), err error) {
	if err := c.acquire(q.turns, &q.waits); err != nil {
		return nil, err
	}
	return async.AtLatest(sysbudget.LongestTurn, func() { <-q.turns }), nil
}

func (q *turnQueue) usage(name string) sysbudget.Usage {
	return q.waits.Usage(name, int64(cap(q.turns)), int64(len(q.turns)))
}
