package server

import (
	"container/list"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// handshakeTimeout is how long a client may take for the TLS handshake and authentication. Clients give up
// earlier.
const handshakeTimeout = 30 * time.Second

// pendingHandshakes bounds the cost of connections whose clients are not authenticated yet. Anybody can
// open them. It is safe for concurrent use.
//
// Only some of the CPU cores serve handshakes, so that the others are left for requests when thousands
// of clients come back after a failure. A connection that waits for its client uses no core. If
// too many wait, the one that has waited longest is closed: a client that is alive responds within
// milliseconds.
type pendingHandshakes struct {
	slots     *budget.Slots    // a semaphore with one slot for each of these cores; a handshake holds a slot while it computes
	shortages budget.Shortages // counts the connections that were closed because too many waited

	mu      sync.Mutex
	waiting list.List // connections that wait for their clients, the longest first
	limit   int       // how many may wait
}

func (p *pendingHandshakes) init(cfg *Config) {
	p.slots = budget.NewSlots(cfg.HandshakesAtOnce)
	p.limit = cfg.PendingHandshakes
}

// handshakesFor returns the pendingHandshakes that limit a connection's handshake. Brokers have a separate instance, because they need
// new connections just when thousands of clients do: after a failure. Before the handshake, only the listener, the address and the
// connection's own claim to be a broker's can tell who connects. While the clients' instance is not busy, a broker may as well use it,
// which saves the look-up of the address.
func (s *Server) handshakesFor(c *conn) *pendingHandshakes {
	isBrokerListener := s.conns.mayEvictOthers(c.listener) // true for the inter-broker listener, if clients have another one
	if isBrokerListener {
		return &s.brokerHandshakes
	}
	if s.clientHandshakes.isBusy() && (s.isKnownBroker(c.peer.host) || c.makeClaim()) {
		return &s.brokerHandshakes
	}
	return &s.clientHandshakes
}

// isBusy reports whether another handshake would wait for a slot, or would risk being closed because too many
// handshakes wait. That risk is assumed once half as many wait as the limit allows.
func (p *pendingHandshakes) isBusy() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.slots.Used() == p.slots.Size() || p.waiting.Len() >= p.limit/2
}

// usages reports how many connections wait and how many slots are in use, with their limits.
func (p *pendingHandshakes) usages() []budget.Usage {
	p.mu.Lock()
	defer p.mu.Unlock()
	return []budget.Usage{p.shortages.Usage("handshakes", int64(p.limit), int64(p.waiting.Len())), p.slots.Usage("handshake_cores")}
}

// acquireSlot waits for a slot. The caller calls releaseSlot afterwards, unless there is an error.
func (p *pendingHandshakes) acquireSlot(c *conn) error {
	if p.slots.Acquire(c.ctx) != nil {
		return errClosed
	}
	return nil
}

func (p *pendingHandshakes) releaseSlot() { p.slots.Release() }

// markWaiting records that a connection waits for its client. If too many wait, it closes the one that has waited longest. The
// caller passes the result to unmarkWaiting.
func (p *pendingHandshakes) markWaiting(c *conn) *list.Element {
	p.mu.Lock()
	e := p.waiting.PushBack(c)
	var victim *conn
	if p.waiting.Len() > p.limit {
		victim = p.waiting.Remove(p.waiting.Front()).(*conn)
	}
	p.mu.Unlock()
	if victim != nil {
		p.shortages.CountRefusal()
		victim.closeWithReason("its client did not continue the handshake, and too many others wait, too")
	}
	return e
}

func (p *pendingHandshakes) unmarkWaiting(e *list.Element) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiting.Remove(e) // does nothing if markWaiting has removed it
}
