package server

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/security/tlsconf"
)

// Listener is a listening socket with its properties.
type Listener struct {
	net.Listener

	Name     string // the listener name, e.g. "PLAINTEXT"
	Protocol string // the security protocol
	// TLS has the certificates of a listener with TLS. It is nil without TLS.
	TLS *tlsconf.Endpoint
	// InterBroker listeners accept requests that only brokers send.
	InterBroker bool
	// Internal listeners are for the broker's requests to itself. Their connections have no limits
	// or idle time-out, do not count against the server's memory limits, and stay open until Stop.
	Internal bool
	// SASL has the mechanisms by which clients must authenticate, nil if they need not.
	SASL SASLMechanisms

	removed chan struct{} // closed by Server.Remove
}

func (l *Listener) init() error {
	if l.Listener == nil || l.Name == "" {
		return fmt.Errorf("server: listener %q has no socket or no name", l.Name)
	}
	l.removed = make(chan struct{})
	return nil
}

// needsLogin reports whether a TLS handshake or an authentication comes before the first request.
func (l *Listener) needsLogin() bool { return l.TLS != nil || l.SASL != nil }

func (l *Listener) isRemoved() bool {
	return async.IsClosed(l.removed)
}

// allListeners returns the listeners. The caller must not change the slice.
func (s *Server) allListeners() []*Listener {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.listeners
}

// setListeners sets the listeners. all must be a new slice, because other goroutines may still be reading the old one. The caller
// holds mu.
func (s *Server) setListeners(all []*Listener) {
	s.listeners = all
	s.conns.setListeners(all)
}

// Add accepts connections on another listener while the server runs. The server owns the listener
// from then on, unless there is an error.
func (s *Server) Add(l Listener) error {
	if err := l.init(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.started || s.stopCalled || s.isDraining() {
		return errors.New("server: a listener can be added only while the server runs")
	}
	s.setListeners(append(slices.Clip(s.listeners), &l)) // Clip makes append copy the slice
	s.spawn(func() { s.accept(&l) })
	return nil
}

// Remove closes a listener, and drains its connections, as Drain does for the whole server: they read no further requests, and
// get up to maxDrainWrite to send the responses to earlier ones. After that they are closed. Remove does not wait for that.
func (s *Server) Remove(socket net.Listener) {
	s.mu.Lock()
	i := slices.IndexFunc(s.listeners, func(l *Listener) bool { return l.Listener == socket })
	if i < 0 || s.stopCalled {
		s.mu.Unlock()
		return
	}
	l := s.listeners[i]
	close(l.removed)
	s.setListeners(slices.Concat(s.listeners[:i], s.listeners[i+1:]))
	s.running.Add(1) // makes Stop wait for the goroutine below
	s.mu.Unlock()
	l.Close()
	s.conns.wake() // the accepting goroutine may be waiting at the connection limit, and must notice the removal
	ofListener := func(c *conn) bool { return c.listener == l }
	deadline := time.Now().Add(maxDrainWrite)
	for _, c := range s.conns.matching(ofListener) {
		c.responses.hurryDelayed() // requests that wait, such as fetches, respond now
		c.drain(deadline)
	}
	go func() {
		defer s.exited()
		select {
		case <-time.After(maxDrainWrite):
		case <-s.stopped:
		}
		for _, c := range s.conns.matching(ofListener) {
			c.close()
		}
	}()
}
