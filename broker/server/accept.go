package server

import (
	"errors"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
)

// accept accepts connections until the listener is closed.
func (s *Server) accept(l *Listener) {
	if !s.mayAccept(l) { // a listener for clients may wait here until Server.Open
		return
	}
	if s.overflow.takes(l) {
		s.acceptBeyondLimits(l)
	} else {
		s.acceptWithinLimits(l)
	}
}

// acceptWithinLimits accepts a connection whenever the limits have room. New connections wait in the kernel's queue meanwhile.
func (s *Server) acceptWithinLimits(l *Listener) {
	for {
		nc, ok := s.acceptNext(l, s.awaitRoom)
		if !ok {
			return
		}
		if !s.awaitDescriptor(l) { // borrows a file descriptor; fails only if the server or the listener ends
			nc.Close()
			return
		}
		s.serveOrRefuse(l, nc)
	}
}

// acceptBeyondLimits accepts all connections of the inter-broker listener at once, so that brokers do not queue behind clients.
// s.overflow applies the limits later.
func (s *Server) acceptBeyondLimits(l *Listener) {
	atOnce := func(*Listener) bool { return true }
	for {
		nc, ok := s.acceptNext(l, atOnce)
		if !ok {
			return
		}
		s.overflow.serve(newConn(s, l, nc))
	}
}

var acceptRetry = backoff.Policy{First: 5 * time.Millisecond, Max: time.Second}

// acceptNext returns the next connection, and tries again after errors. It calls awaitTurn before each attempt. ok is false if
// awaitTurn returns false, the listener is closed, or the server stops.
func (s *Server) acceptNext(l *Listener, awaitTurn func(*Listener) bool) (_ net.Conn, ok bool) {
	var pause time.Duration
	for awaitTurn(l) {
		nc, err := l.Accept()
		if err == nil {
			return nc, true
		}
		pause = acceptRetry.Next(pause)
		if !s.pauseAfterAcceptError(l, err, pause) {
			break
		}
	}
	return nil, false
}

// pauseAfterAcceptError logs the error and waits. It returns false if the listener is closed, or the server stops.
func (s *Server) pauseAfterAcceptError(l *Listener, err error, pause time.Duration) (tryAgain bool) {
	if errors.Is(err, net.ErrClosed) || errors.Is(err, io.EOF) {
		return false
	}
	// The usual cause is that the process has too many open files. The next attempt may succeed.
	if errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) {
		s.descriptorsOf(l).CloseIdle() // closes log files that are not in use
	}
	s.log.Warn("cannot accept a connection", "listener", l.Name, "err", err)
	select {
	case <-time.After(pause):
		return true
	case <-s.stopped:
		return false
	}
}

// serveOrRefuse starts the goroutine of a new connection, unless a limit refuses it. The caller has borrowed its file descriptor.
func (s *Server) serveOrRefuse(l *Listener, nc net.Conn) {
	if !s.mayConnect(l, nc) { // its address connects too often; mayConnect closes nc later, and gives the descriptor back
		return
	}
	c := newConn(s, l, nc)
	if why := s.admit(c); why != "" {
		c.logFailure("connection refused", why)
		c.cancel()
		nc.Close()
		s.descriptorsOf(l).Return()
		return
	}
	s.spawn(c.serve)
}

// admit counts a connection against the Limits, or returns why it is refused.
func (s *Server) admit(c *conn) (why string) {
	evict, why := s.conns.admit(c)
	if evict != nil { // another connection must make room for this one
		evict.close()
	}
	return why
}

// forget removes a closed connection, and frees its share of the limits.
func (s *Server) forget(c *conn) {
	hasDescriptor := true
	if c.overflowEntry != nil { // a connection in the overflow gets its descriptor only when it is admitted
		hasDescriptor = s.overflow.remove(c.overflowEntry)
	}
	if hasDescriptor {
		s.descriptorsOf(c.listener).Return()
	}
	s.applications.Close(c.client, time.Now())
	s.conns.remove(c)
}
