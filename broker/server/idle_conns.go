package server

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// The stack of a reader goroutine is most of the memory of an idle connection. On a server with many connections, the
// reader of an idle connection therefore ends, and the connection waits in idleConns. One goroutine, that of the poller,
// watches the sockets of all these connections.
//
// A connection gets a new reader when its socket is readable. It also gets one when it is closed or drains, because only a
// reader can end it.
const (
	// With at most manyConns connections, all of them keep their readers.
	manyConns = 128
	// A connection that has sent no more than firstRequests requests counts as idle as soon as a request is read and no other follows.
	// Many connections only request the versions and the metadata, and are never used again.
	firstRequests = 2
	// idleAfter is how long an older connection must be silent to count as idle.
	idleAfter = 10 * time.Second
)

// errIdle means that the reader has found no byte of a further frame, and need not wait for one.
var errIdle = errors.New("connection is idle")

// idleConns has the connections that wait without a reader. It is safe for concurrent use.
type idleConns struct {
	spawn           func(func()) // Server.spawn; it is called with mu held
	endReadersAbove atomic.Int64 // a number of connections: manyConns, except in tests

	mu     sync.Mutex
	conns  map[uint64]*conn // by conn.number, which the poller passes to wake
	poller *poller          // nil until the first connection is added
	closed bool
}

// add lets a connection wait for its next request. If add returns true, the reader must end without touching the
// connection, which may have a new reader already. If it returns false, the reader continues. That is always safe, so add
// needs to report no errors.
func (s *idleConns) add(c *conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	// A goroutine that closes or drains a connection calls s.wake afterwards. Either s.wake finds the connection in s.conns,
	// or this check sees that the connection is closed or draining.
	if s.closed || c.ctx.Err() != nil || c.ending() {
		return false
	}
	if s.poller == nil {
		p, err := newPoller()
		if err != nil {
			return false
		}
		s.poller = p
		s.conns = map[uint64]*conn{}
		s.spawn(func() { p.run(s.wake) })
	}
	if err := s.poller.add(c.frames.raw, c.number); err != nil {
		return false
	}
	s.conns[c.number] = c
	return true
}

// wake starts a reader for the connection with this number, if it is in the set.
func (s *idleConns) wake(number uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.conns[number]
	if c == nil {
		return
	}
	delete(s.conns, number)
	if !s.closed {
		s.poller.remove(c.frames.raw)
	}
	s.spawn(c.read)
}

func (s *idleConns) has(c *conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.conns[c.number] != nil
}

// close ends the poller, and refuses later connections. The caller closes the connections that are in the set.
func (s *idleConns) close() {
	s.mu.Lock()
	s.closed = true
	p := s.poller
	s.mu.Unlock()
	if p != nil {
		p.close() // without mu, because it waits for calls of wake
	}
}

// accepts reports whether a connection may wait without a reader.
func (s *idleConns) accepts(c *conn) bool {
	// The operating system must support a poller, and the connection must have a socket (frames.raw) that the poller can watch.
	// The broker's connections to itself always keep their readers.
	pollable := canPoll && c.frames.raw != nil && !c.listener.Internal
	return pollable && c.srv.conns.total.Load() > s.endReadersAbove.Load()
}

// endIdleReaders interrupts the readers of the connections that have been silent for idleAfter. Such a reader then calls
// idleConns.add, and ends. If a request has arrived meanwhile, it ignores the interruption; see frameReader.awaitSocket.
func (s *Server) endIdleReaders(now time.Time) {
	silentSince := now.Add(-idleAfter).UnixNano()
	silent := s.conns.matching(func(c *conn) bool {
		// A connection keeps its reader during a TLS handshake or an authentication, that is, while it has a handshakeDeadline.
		return c.lastActive.Load() < silentSince && c.handshakeDeadline.Load() == 0 && s.idle.accepts(c)
	})
	for _, c := range silent {
		if !s.idle.has(c) {
			interruptRead(c.net)
		}
	}
}

// interruptRead makes the current or the next read of a socket fail with os.ErrDeadlineExceeded. It sets a deadline in the past.
func interruptRead(socket net.Conn) { socket.SetReadDeadline(time.Unix(1, 0)) }

// resumeReading undoes interruptRead, unless the connection is ending. It reports whether it has done so.
func (c *conn) resumeReading() bool {
	c.net.SetReadDeadline(time.Time{})
	// A drain interrupts the read too, and the line above may have undone that. So check now, and interrupt again.
	if c.ending() {
		interruptRead(c.net)
		return false
	}
	return true
}
