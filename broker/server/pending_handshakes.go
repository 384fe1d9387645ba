package server

import (
	"container/list"
	"runtime"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

const (
	// handshakeTimeout is how long a client may take for the TLS handshake and authentication. Clients give up
	// earlier.
	handshakeTimeout = 30 * time.Second
	// maxPendingHandshakes is how many connections may be in the middle of a handshake or SASL
	// authentication and wait for their clients. Each takes some 30 KiB.
	maxPendingHandshakes = 1000
)

// pendingHandshakes bounds the cost of connections whose clients are not authenticated yet. Anybody can
// open them. It is safe for concurrent use.
//
// Half of the processors serve handshakes, so that the others are left for requests when thousands
// of clients come back after a failure. A connection that waits for its client uses no processor. If
// too many wait, the one that has waited longest is closed: a client that is alive responds within
// milliseconds.
type pendingHandshakes struct {
	processors chan struct{} // has an element for each handshake that computes

	mu      sync.Mutex
	waiting list.List // connections that wait for their clients, the longest first
	limit   int       // how many may wait
}

func (p *pendingHandshakes) init() {
	p.processors = make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))
	p.limit = maxPendingHandshakes
}

// acquireProcessor waits for a processor. The caller calls releaseProcessor afterwards, unless there is an error.
func (p *pendingHandshakes) acquireProcessor(c *conn) error {
	if async.Acquire(c.ctx, p.processors) != nil {
		return errClosed
	}
	return nil
}

func (p *pendingHandshakes) releaseProcessor() { <-p.processors }

// wait records that a connection waits for its client. The caller passes the result to resume.
func (p *pendingHandshakes) wait(c *conn) *list.Element {
	p.mu.Lock()
	e := p.waiting.PushBack(c)
	var victim *conn
	if p.waiting.Len() > p.limit {
		victim = p.waiting.Remove(p.waiting.Front()).(*conn)
	}
	p.mu.Unlock()
	if victim != nil {
		victim.closeWithReason("its client did not continue the handshake, and too many others wait, too")
	}
	return e
}

func (p *pendingHandshakes) resume(e *list.Element) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiting.Remove(e) // does nothing if wait has removed it
}
