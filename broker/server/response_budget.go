package server

import (
	"sync"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// responseBudget counts the responses of some API keys while they are sent. Otherwise clients that do not read
// their responses could fill the memory. When the limit is reached, further requests of the keys that use
// the budget wait, and the connections of clients that have stopped reading are closed. Responses with records get smaller
// long before that; see response_room.go. It is no budget.Weighted, because a request waits before the size of its response is
// known. It is safe for concurrent use.
type responseBudget struct {
	maxBytes int64
	// maxBytesForNewConns replaces maxBytes for a connection that has had no response yet. It is lower, so that clients which send
	// requests and never read cannot block the others.
	maxBytesForNewConns int64
	// fetchLimits limits the open files, and how many responses are built at a time. Only a budget for responses with records has it.
	fetchLimits *fetchLimits

	usedBytes, openFiles atomic.Int64     // what the responses that are being sent hold
	senders              senders          // the connections that are sending them
	shortages            budget.Shortages // counts the waits for memory

	// Waiting requests form two queues: one for new connections, and one for all others. Each channel has a capacity of 1
	// and acts as a lock. The request that holds it is the first of its queue, and it alone waits for more room.
	newConnsLock, otherConnsLock chan struct{}

	waiting atomic.Int64 // the number of requests that wait for a signal on the channel below
	mu      sync.Mutex
	freed   chan struct{} // closed and replaced when there is more room and a request waits
}

func newResponseBudget(maxBytes int64, limits *fetchLimits) *responseBudget {
	b := &responseBudget{
		maxBytes:            maxBytes,
		maxBytesForNewConns: maxBytes / 2,
		fetchLimits:         limits,
		freed:               make(chan struct{}),
		newConnsLock:        make(chan struct{}, 1),
		otherConnsLock:      make(chan struct{}, 1),
	}
	if b.isForRecords() {
		// Once half of the budget is in use, responses with records are made small, so the usage grows slowly. It seldom reaches three
		// quarters, so with this limit new consumers seldom have to wait.
		b.maxBytesForNewConns = maxBytes / 4 * 3
	}
	return b
}

// isForRecords reports whether this is the budget for responses with records, such as those of Fetch.
func (b *responseBudget) isForRecords() bool { return b.fetchLimits != nil }

func (b *responseBudget) usage(name string) budget.Usage {
	return b.shortages.Usage(name, b.maxBytes, b.usedBytes.Load())
}

func (b *responseBudget) nextFreed() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.freed
}

func (b *responseBudget) wake() {
	if b.waiting.Load() == 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	close(b.freed)
	b.freed = make(chan struct{})
}
