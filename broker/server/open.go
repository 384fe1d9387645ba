package server

import (
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
)

// A starting broker must serve other brokers before it can serve clients. The controller tells it
// which topics there are. Clients that were served before that would be told that their topics do not exist.
// With [Config.BrokersOnly], a server therefore handles only requests of brokers until [Server.Open] is called, and lets the requests
// of clients wait unread. A broker may also connect to a listener for clients, where [Config.FromBroker] recognizes it by its address.
// If that function is nil, such a listener accepts no connections before Open, so they wait in the kernel's queue.
//
// To wait for Open, a goroutine receives from the channel in Server.opened. Open closes that channel, and Withdraw replaces it
// with a new one.

// Open starts to serve clients. It may be called more than once.
func (s *Server) Open() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.isOpen() {
		close(*s.opened.Load())
	}
}

// Withdraw undoes Open, for a broker that must look dead so that its clients turn to other brokers. It resets all connections,
// as a crash would, except the broker's internal ones to itself. The server then serves only brokers until the next call of Open.
func (s *Server) Withdraw() {
	s.mu.Lock()
	if s.isOpen() {
		s.opened.Store(new(make(chan struct{})))
	}
	s.mu.Unlock()
	for _, c := range s.conns.external() {
		c.reset()
		c.close()
	}
}

func (s *Server) isOpen() bool {
	return async.IsClosed(*s.opened.Load())
}

// mayAccept waits until the listener is allowed to accept connections. It returns false if the server stops or the listener is
// removed first.
func (s *Server) mayAccept(l *Listener) bool {
	// If Config.FromBroker is set, brokers are recognized by their addresses, and may use any listener.
	brokersMayUseIt := l.Internal || l.InterBroker || s.cfg.FromBroker != nil
	if brokersMayUseIt {
		return true
	}
	select {
	case <-*s.opened.Load():
		return true
	case <-l.removed:
	case <-s.draining:
	case <-s.stopped:
	}
	return false
}

// waitOpen waits until the server is allowed to read a request with this key. It returns errClosed if the connection or
// the server ends first.
func (c *conn) waitOpen(key protocol.APIKey) error {
	route := c.srv.routes.find(int16(key))
	// A request with an unknown key has no route, and need not wait to be refused. ApiVersions passes because brokers send it too.
	mayPass := route == nil || route.InterBroker || key == protocol.ApiVersions
	if mayPass || c.srv.isOpen() {
		return nil
	}
	select {
	case <-*c.srv.opened.Load():
		return nil
	case <-c.srv.draining:
	case <-c.ctx.Done():
	}
	return errClosed
}
