package client

import (
	"context"
	"errors"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/cluster/dialer"
)

// silence is the error of a new connection on which nothing has come in time. The kernel accepts connections also for a
// frozen broker. kgo handles the error like a refused connection: it asks another broker, or repeats the request.
// So the error is no time-out, after which kgo would try the same broker again.
type silence struct{ error }

func (s silence) Unwrap() error { return s.error }

func newSilence(cause error) error {
	return &net.OpError{Op: "dial", Net: "tcp", Err: silence{cause}}
}

func isSilence(err error) bool { return errors.As(err, new(silence)) }

// dialWithin opens a connection that fails with a [silence] unless the broker sends something within the limit.
func dialWithin(ctx context.Context, cfg *dialer.Config, address string, limit time.Duration) (net.Conn, error) {
	deadline := time.Now().Add(limit)
	limited, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	conn, err := cfg.Dial(limited, address)
	switch {
	case err == nil:
		return &newConn{Conn: conn, deadline: deadline}, nil
	case !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil:
		return nil, err
	case errors.As(err, new(*net.OpError)): // nothing has accepted the connection
		return nil, newSilence(os.ErrDeadlineExceeded)
	}
	return nil, newSilence(dialer.ErrSilent) // in the TLS handshake
}

// newConn limits the wait for the first byte of a connection.
type newConn struct {
	net.Conn
	deadline  time.Time
	responded atomic.Bool
}

func (c *newConn) SetReadDeadline(t time.Time) error {
	if !c.responded.Load() && t.After(c.deadline) {
		t = c.deadline
	}
	return c.Conn.SetReadDeadline(t)
}

func (c *newConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.responded.Store(true)
	}
	if !c.responded.Load() && errors.Is(err, os.ErrDeadlineExceeded) {
		return n, newSilence(dialer.ErrSilent)
	}
	return n, err
}
