package server

import (
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// largeFetchBytes is the size from which a Fetch request counts as large. Such a request names at least 130 to 250 partitions,
// depending on its version.
const largeFetchBytes = 4 << 10

// fetchQueues limits how many expensive fetches of clients run at the same time. Without a limit, they could take all
// processors and delay every other goroutine, until other brokers get no answer to their probes and take this one for failed.
// Each queue is a semaphore. There are two, so that consumers never wait behind clients that do not read their responses.
// A fetch holds its slot for at most budget.LongestTurn.
type fetchQueues struct {
	// nonReaders is for clients that may never read their responses. Nothing else slows such a client down, because small responses
	// fit into the socket's buffer without blocking.
	nonReaders *budget.Slots
	// large is for other fetches of many partitions. A consumer without a session names all its partitions in each fetch.
	large *budget.Slots
}

func (q *fetchQueues) init(largeAtOnce int) {
	q.nonReaders = budget.NewSlots(1)
	q.large = budget.NewSlots(largeAtOnce)
}

// queueFor returns the queue for a client's fetch of size bytes, or nil if the fetch needs no slot.
// A normal consumer reads an ApiVersions response first, and then sends one fetch at a time. A client is suspected of not
// reading if it pipelines fetches, or if it fetches before its first response while memory is scarce.
func (q *fetchQueues) queueFor(c *conn, size int) *budget.Slots {
	responses := c.srv.clients.fetchResponses // the memory for the fetch responses of all clients
	switch {
	case c.admission.pipelinesFetches:
		return q.nonReaders
	case !c.responded.Load() && responses.isScarce(responses.usedAndPromised()):
		return q.nonReaders
	case size >= largeFetchBytes:
		return q.large
	}
	return nil
}
