package web

import (
	"net"
	"net/http"
	"sync"
	"time"
)

const (
	// maxConnections bounds the open connections. A browser has up to six.
	maxConnections = 256
	// maxRequests bounds the handlers that run at a time. The remaining connections leave room for health probes.
	maxRequests = maxConnections / 2
)

type listener struct {
	net.Listener
	server *Server
}

func (l *listener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &conn{Conn: nc, server: l.server}
	l.server.connections.add(c)
	return c, nil
}

// connections tracks the open connections, and is safe for concurrent use. At the limit it closes an old connection. It never
// refuses the new one, which could be a health probe.
type connections struct {
	mu   sync.Mutex
	open map[*conn]*connState
	busy int // the number of connections whose handler runs
}

type connState struct {
	// busy is true while a handler runs. Otherwise the connection waits for its client to send a request, or to read
	// the end of a response.
	busy  bool
	since time.Time // the last change of busy
}

func newConnections() *connections { return &connections{open: map[*conn]*connState{}} }

// add adds a connection. At the limit it first closes another one, which closesBefore selects.
func (s *connections) add(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.open) >= maxConnections {
		var oldest *conn
		for other, state := range s.open {
			if oldest == nil || state.closesBefore(s.open[oldest]) {
				oldest = other
			}
		}
		s.remove(oldest)
		oldest.Conn.Close() // closes the TCP connection directly, because closing TLS could block
	}
	s.open[c] = &connState{since: time.Now()}
}

// closesBefore reports whether a should be closed rather than b: idle connections come first, and then the oldest.
func (a *connState) closesBefore(b *connState) bool {
	if a.busy != b.busy {
		return b.busy
	}
	return a.since.Before(b.since)
}

// remove forgets a connection. The caller holds mu.
func (s *connections) remove(c *conn) {
	if state := s.open[c]; state != nil && state.busy {
		s.busy--
	}
	delete(s.open, c)
}

// changed is the HTTP server's ConnState hook. It forgets a connection that is closed.
func (s *connections) changed(c net.Conn, state http.ConnState) {
	if state == http.StateClosed {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.remove(c.(*conn))
	}
}

// beginRequest reports whether a handler is allowed to run. If so, the caller calls endRequest afterwards. maxRequests does not
// apply to health probes.
func (s *connections) beginRequest(c *conn, isProbe bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	state := s.open[c]
	isFull := s.busy >= maxRequests && !isProbe
	if state == nil || isFull { // without a state, the connection was closed to make room
		return false
	}
	*state = connState{busy: true, since: time.Now()}
	s.busy++
	return true
}

func (s *connections) endRequest(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if state := s.open[c]; state != nil {
		*state = connState{since: time.Now()}
		s.busy--
	}
}
