package server

import (
	"net"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
)

// Descriptors is the broker's budget of file descriptors. Connections and open log files both take from it.
type Descriptors interface {
	// Borrow takes a descriptor for a connection. It returns false if none is left.
	Borrow() bool
	// Return gives back a borrowed descriptor.
	Return()
	// CloseIdle closes log files that are not in use, and reports whether there were any. It is called when the process has
	// run out of descriptors.
	CloseIdle() bool
}

// unlimitedDescriptors is used where connections need not borrow descriptors.
type unlimitedDescriptors struct{}

func (unlimitedDescriptors) Borrow() bool    { return true }
func (unlimitedDescriptors) Return()         {}
func (unlimitedDescriptors) CloseIdle() bool { return false }

// descriptorsOf returns the descriptors of a listener's connections.
func (s *Server) descriptorsOf(l *Listener) Descriptors {
	if l.Internal || s.cfg.Descriptors == nil {
		return unlimitedDescriptors{}
	}
	return s.cfg.Descriptors
}

// admitRetry is the backoff of a connection that waits for a descriptor, or for room within the connection limits.
var admitRetry = backoff.Policy{First: time.Millisecond, Max: 100 * time.Millisecond}

// borrowDescriptor borrows a descriptor for a connection of a listener, and returns false if none is left.
//
// Connections from other brokers have priority. If there is no descriptor for the inter-broker listener, borrowDescriptor
// also closes the client connection that has been idle longest, so that the caller's next attempt can succeed.
func (s *Server) borrowDescriptor(l *Listener) bool {
	if s.descriptorsOf(l).Borrow() {
		return true
	}
	s.logWait(l, "the broker may not open more files: raise ulimit -n, or LimitNOFILE of the service")
	if s.conns.mayEvictOthers(l) { // l is the inter-broker listener, and clients have another one
		s.conns.closeIdlest()
	}
	return false
}

// awaitDescriptor borrows a descriptor for a connection that was just accepted. Meanwhile further
// connections wait in the kernel's queue. It returns false if the server drains or stops, or the listener was removed.
func (s *Server) awaitDescriptor(l *Listener) bool {
	pause := admitRetry.First
	for !s.borrowDescriptor(l) {
		select {
		case <-time.After(pause):
		case <-s.draining:
			return false
		case <-s.stopped:
			return false
		}
		if l.isRemoved() {
			return false
		}
		pause = admitRetry.Next(pause)
	}
	return true
}

// closeIdlest closes the client connection that has been idle longest, if there is one.
func (s *connSet) closeIdlest() {
	s.mu.Lock()
	victim := s.idlest()
	s.mu.Unlock()
	if victim != nil {
		victim.close()
	}
}

// refusedConn is a connection that has borrowed a descriptor, but was then refused because its address connects too often.
// The server closes it after a pause. Close gives the descriptor back, once.
type refusedConn struct {
	net.Conn
	descriptors Descriptors
	once        sync.Once
}

func (c *refusedConn) Close() error {
	defer c.once.Do(c.descriptors.Return)
	return c.Conn.Close()
}
