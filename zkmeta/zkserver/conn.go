package zkserver

import (
	"net"
	"sync"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/security/sasl"
)

// conn is one connection.
//
// Three goroutines use it:
//   - The connection's reader decodes requests into c.queue.
//   - The loop finds the connections with work in its inbox. It takes requests from c.queue, appends responses and events to
//     c.staged, and calls flush to move them to c.out.
//   - The connection's writer sends c.out.
//
// mu guards the fields in its group. It is held only for short operations, and never together with another lock.
//
// The loop never waits for a slow client. If too many responses are unsent, it leaves the requests in c.queue, and the writer
// puts the connection into the inbox again when there is room. If too many requests are queued, the reader stops reading until
// the loop has served some.
type conn struct {
	nc       net.Conn
	cfg      *Config
	inbox    *inbox
	clock    clock
	auth     sasl.Server // the authentication in progress; owned by the reader
	internal bool

	mu            sync.Mutex
	queue         []request
	queueBytes    int
	queueState    queueState
	out           []byte
	outEventBytes int  // number of bytes in out that are events
	sending       int  // number of bytes that the writer is sending
	closeWhenSent bool // close the connection after everything is sent

	canRead   chan struct{} // wakes the reader when there is room in queue
	hasOutput chan struct{} // wakes the writer
	ended     chan struct{} // closed when the connection is closed
	once      sync.Once

	session  atomic.Pointer[session] // set by the loop; the reader restarts its timeout at each request
	received atomic.Int64
	sent     atomic.Int64

	// Owned by the loop:
	staged           []byte
	hasStaged        bool // in loop.stagedConns
	stagedEventBytes int  // number of bytes in staged that are events
	closing          bool // no more requests are served
	disconnected     bool // reader and writer have ended
	handshakeDone    bool
	identities       []identity
	watched          map[string]struct{} // the paths on which it has watches
	watchBytes       int
}

// queueState says whether the loop is going to serve a connection's requests.
type queueState int

const (
	queueIdle      queueState = iota // there are no requests
	queueScheduled                   // the connection is in the inbox, or the loop is serving it
	queuePaused                      // there are requests, but too many responses are unsent
)

func newConn(nc net.Conn, cfg *Config, in *inbox, clk clock) *conn {
	return &conn{
		nc: nc, cfg: cfg, inbox: in, clock: clk,
		canRead:    make(chan struct{}, 1),
		hasOutput:  make(chan struct{}, 1),
		ended:      make(chan struct{}),
		identities: addressIdentity(nc.RemoteAddr()),
		watched:    map[string]struct{}{},
	}
}

// close closes the connection at once. It may be called by any goroutine, and more than
// once.
func (c *conn) close() {
	c.once.Do(func() {
		close(c.ended)
		_ = c.nc.Close()
	})
}

// Limits of the memory for one connection, not counting its watches.
const (
	inboundBytes  = 1 << 20 // requests that are not served yet; the last frame can exceed it
	outboundBytes = 1 << 20 // responses that are not sent yet; the last response can exceed it
	eventBacklog  = 8 << 20 // unread watch events; a client that exceeds it is disconnected
	// externalDivisor reduces these limits for external connections, because there may be many.
	externalDivisor = 8
)

func (c *conn) limit(bound int) int {
	if c.internal {
		return bound
	}
	return bound / externalDivisor
}

// enqueue queues a request, and puts the connection into the inbox unless it is there already or paused.
func (c *conn) enqueue(r request) {
	c.received.Add(1)
	c.mu.Lock()
	c.queue = append(c.queue, r)
	c.queueBytes += r.size
	schedule := c.queueState == queueIdle
	if schedule {
		c.queueState = queueScheduled
	}
	c.mu.Unlock()
	if schedule {
		c.inbox.putReady(c)
	}
}

// waitForRoom waits until another request may be read. It returns false if the connection
// has ended.
func (c *conn) waitForRoom() bool {
	for {
		c.mu.Lock()
		room := len(c.queue) < c.cfg.MaxOutstanding && c.queueBytes < c.limit(inboundBytes)
		c.mu.Unlock()
		if room {
			return true
		}
		select {
		case <-c.canRead:
		case <-c.ended:
			return false
		}
	}
}

// next returns the next request for the loop. It returns false if there is none, or too
// many responses are unsent. The connection is put into the inbox again when that changes.
func (c *conn) next() (request, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.queue) == 0 {
		c.queue = nil
		c.queueState = queueIdle
		return request{}, false
	}
	// A disconnected connection is never paused: it has no writer that could resume it, and its requests must still be served.
	unsent := len(c.staged) + len(c.out) + c.sending
	if !c.disconnected && unsent >= c.limit(outboundBytes) {
		c.queueState = queuePaused
		return request{}, false
	}
	r := c.queue[0]
	c.queue[0] = request{} // lets the garbage collector free the body
	c.queue = c.queue[1:]
	c.queueBytes -= r.size
	async.Signal(c.canRead)
	return r, true
}

// schedule marks the connection as scheduled, even if it is paused. The loop calls it after a disconnection, to serve the
// remaining requests. It returns false if the connection was scheduled already.
func (c *conn) schedule() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	changed := c.queueState != queueScheduled
	c.queueState = queueScheduled
	return changed
}
