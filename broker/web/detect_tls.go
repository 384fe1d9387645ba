package web

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync/atomic"
	"time"
)

// conn is a connection to a port that serves both HTTP and HTTPS. The first byte from the client shows which of the two it speaks.
type conn struct {
	net.Conn
	server *Server
	known  bool                     // the first byte has been read; only the reading goroutine uses this
	layer  atomic.Pointer[tls.Conn] // nil for plain HTTP
}

// Read reads only one byte in its first call, to detect TLS.
func (c *conn) Read(p []byte) (int, error) {
	if c.known || len(p) == 0 {
		return c.outermost().Read(p)
	}
	n, err := c.Conn.Read(p[:1])
	if n == 0 {
		return n, err
	}
	c.known = true
	if !c.startTLS(p[0]) {
		return n, err
	}
	return c.outermost().Read(p)
}

// recordTypeHandshake is the first byte of every TLS client. No HTTP request begins with it.
const recordTypeHandshake = 22

// startTLS puts a TLS layer on the connection, if the client's first byte begins a handshake and the port has a certificate.
func (c *conn) startTLS(first byte) (started bool) {
	configuration := c.server.tls.Load()
	if first != recordTypeHandshake || configuration == nil {
		return false
	}
	getConfig := *configuration
	c.layer.Store(tls.Server(&withFirst{Conn: c.Conn, first: []byte{first}}, getConfig()))
	return true
}

// withFirst is a connection whose first byte was read already. Its first Read returns that byte again.
type withFirst struct {
	net.Conn
	first []byte
}

func (c *withFirst) Read(p []byte) (int, error) {
	if len(c.first) > 0 && len(p) > 0 {
		n := copy(p, c.first)
		c.first = nil
		return n, nil
	}
	return c.Conn.Read(p)
}

// outermost returns the TLS layer if there is one, and otherwise the plain connection.
func (c *conn) outermost() net.Conn {
	if layer := c.layer.Load(); layer != nil {
		return layer
	}
	return c.Conn
}

const (
	// writeTimeout is how long a client may take to read writePiece bytes.
	writeTimeout = 30 * time.Second
	writePiece   = 64 << 10
)

// Write writes in pieces, so that the time-out does not depend on the size of the response.
func (c *conn) Write(p []byte) (written int, err error) {
	out := c.outermost()
	for len(p) > 0 && err == nil {
		var n int
		c.SetWriteDeadline(time.Now().Add(writeTimeout))
		n, err = out.Write(p[:min(len(p), writePiece)])
		written += n
		p = p[n:]
	}
	return written, err
}

func (c *conn) Close() error { return c.outermost().Close() }

// CloseWrite lets the HTTP server end a connection so that the client still gets the response.
func (c *conn) CloseWrite() error {
	if layer := c.layer.Load(); layer != nil {
		return layer.CloseWrite()
	}
	if tcp, ok := c.Conn.(*net.TCPConn); ok {
		return tcp.CloseWrite()
	}
	return nil
}

// connKey is the key under which withConn stores the connection in the context of its requests.
type connKey struct{}

func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

func connOf(r *http.Request) *conn { return r.Context().Value(connKey{}).(*conn) }

// tlsState returns the state of the TLS connection of a request, or nil without TLS.
func tlsState(r *http.Request) *tls.ConnectionState {
	if layer := connOf(r).layer.Load(); layer != nil {
		return new(layer.ConnectionState())
	}
	return nil
}
