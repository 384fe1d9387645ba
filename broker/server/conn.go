package server

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/broker/internal/clienttable"
	"github.com/gracchus-mq/gracchus/security/quota"
)

// conn is the state of one connection.
//
// Only the reader uses the fields that change, unless a field is atomic, has a lock of its own, or has a comment that says otherwise.
// Every idle connection keeps this struct in memory, so TestConnSize limits its size.
type conn struct {
	srv          *Server
	number       uint64 // later connections have higher numbers
	listener     *Listener
	net          net.Conn
	tls          *tlsSocket      // nil without TLS
	ctx          context.Context // ends when the connection is closed
	cancel       context.CancelFunc
	frames       frameReader
	sender       sender // used by one writing goroutine at a time
	responses    responseQueue
	request      Request // reused: handlers must not keep it
	requestCount uint64  // how many requests have been handled so far
	// overflowEntry is set while the connection is beyond the connection limits (see overflow.go). The reader sets it to nil
	// when it sees that the connection has been admitted.
	overflowEntry *overflowEntry

	peer peer
	auth *saslExchange // nil unless the client is authenticating

	throttledUntil throttleEnd // an atomic: no request is read before this time, in Unix nanoseconds; 0 if there is no pause

	closeOnce sync.Once
	responded atomic.Bool             // a response has been written; until then, the connection counts as new
	client    *clienttable.Connection // the entry in the table of clients; its type says which goroutines may use it

	// These two are times in Unix nanoseconds, which Server.sweep reads. The deadline is 0 if no login is under way.
	lastActive        atomic.Int64 // when bytes were last read or written
	handshakeDeadline atomic.Int64 // when the TLS handshake and SASL authentication must be complete

	single      [1]*Response           // lets one response be passed as a slice without an allocation
	closeReason atomic.Pointer[string] // why the server has closed the connection

	quotaClient *quota.Client
	transfer    transferTime // the time spent on copying and encrypting the connection's bytes
	admission   admission    // the shared resources that the current request holds
}

func newConn(s *Server, l *Listener, nc net.Conn) *conn {
	c := &conn{
		srv:      s,
		number:   s.lastConnNumber.Add(1),
		listener: l,
		net:      nc,
		client:   &clienttable.Connection{},
	}
	c.peer.init(s, l, nc)
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.frames = frameReader{
		conn:        nc,
		waitForTurn: c.waitForTurn,
		pool:        s.pool,
		maxBytes:    s.cfg.MaxFrameBytes,
		checkSize:   c.checkFrameSize,
		touch:       c.touch,
		largeFrame:  largeFrame{conn: c},
	}
	c.frames.transfer = &c.transfer
	c.frames.resumeReading = c.resumeReading
	c.sender = sender{conn: nc, pool: s.pool, touch: c.frames.touch, transfer: &c.transfer, producers: s.cfg.Producers}
	if !l.Internal {
		c.frames.budgetsFor = c.frameBudgetsFor
		// A connection may get a wider chunk than usual. The extra bytes come from the clients' memory for large frames. They are taken
		// from its part "early" (see frameBudgets), because no frame ever waits for that part.
		c.frames.wideChunkBudget = s.clients.frames.early
	}
	if tcp, ok := nc.(*net.TCPConn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			c.frames.raw = raw
			c.sender.raw = raw
		}
	}
	if l.TLS != nil {
		c.tls = &tlsSocket{Conn: nc, owner: c}
	}
	c.frames.init()
	c.sender.init()
	c.responses.init(c.write, c.writeNow, s.spawn)
	c.beginLogin()
	return c
}

// touch records that the connection is active.
func (c *conn) touch() { c.lastActive.Store(time.Now().UnixNano()) }
