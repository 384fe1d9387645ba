package server

import (
	"net"
	"sync"
	"time"
)

// mayConnect applies the limits on new connections per second, and reports whether nc may be served.
// If the listener or the whole broker has exceeded its limit, mayConnect waits, which delays the next accept. If the
// client's address has exceeded its limit, mayConnect refuses the connection. It closes the connection only after a pause,
// so that the client does not try again at once.
func (s *Server) mayConnect(l *Listener, nc net.Conn) bool {
	if d := s.countForListenerRate(l); d > 0 {
		select {
		case <-time.After(d):
		case <-s.draining:
		}
	}
	d := s.countForAddressRate(l, remoteHost(nc))
	if d == 0 {
		return true
	}
	s.failureLog.add(nc.RemoteAddr().String(), failure{
		what: "connection refused", host: remoteHost(nc), listener: l.Name, reason: tooFastFromAddress,
	})
	// refusedConn gives the connection's file descriptor back to the broker's budget when it is closed.
	s.refused.closeAfter(&refusedConn{Conn: nc, descriptors: s.descriptorsOf(l)}, d)
	return false
}

const tooFastFromAddress = "too many connections per second from this address"

// countForListenerRate counts a connection of a listener, and returns how long the listener has to wait.
func (s *Server) countForListenerRate(l *Listener) time.Duration {
	if s.cfg.ConnectionRates == nil || l.Internal {
		return 0
	}
	// As in Kafka, the broker-wide limit spares the inter-broker listener if the broker has other listeners for clients.
	// mayEvictOthers is true for exactly that listener.
	spared := s.conns.mayEvictOthers(l)
	pause := s.cfg.ConnectionRates.Accepted(l.Name, spared)
	if pause > 0 {
		s.logWait(l, "clients have reached max.connection.creation.rate")
	}
	return pause
}

// countForAddressRate counts a connection from an address. If the address has exceeded its limit, it returns the time after which
// the connection is closed. Otherwise it returns 0.
func (s *Server) countForAddressRate(l *Listener, host string) time.Duration {
	if s.cfg.ConnectionRates == nil || l.Internal {
		return 0
	}
	return s.cfg.ConnectionRates.From(host)
}

// maxRefused is how many refused connections may wait to be closed. Further ones are closed at once.
const maxRefused = 1000

// refusedConns are connections that are not served and will be closed.
type refusedConns struct {
	mu     sync.Mutex
	open   map[net.Conn]*time.Timer
	closed bool
}

// closeAfter closes a connection after d.
func (r *refusedConns) closeAfter(nc net.Conn, d time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed || len(r.open) >= maxRefused {
		nc.Close()
		return
	}
	if r.open == nil {
		r.open = map[net.Conn]*time.Timer{}
	}
	r.open[nc] = time.AfterFunc(d, func() {
		nc.Close()
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.open, nc)
	})
}

// close closes all connections at once.
func (r *refusedConns) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	for nc, timer := range r.open {
		timer.Stop()
		nc.Close()
	}
	r.open = nil
}
