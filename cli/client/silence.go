package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/cluster/dialer"
)

// silence is the error of a new connection on which nothing has come in time. The kernel accepts connections also for a
// frozen broker. kgo handles the error like a refused connection: it asks another broker, or repeats the request.
// So the error is no time-out, after which kgo would try the same broker again.
type silence struct {
	address string
	cause   error
}

func (s silence) Error() string { return s.address + " " + s.cause.Error() }

// Unwrap returns an error by which kgo recognizes a failed dial. The inner error hides that the cause is a time-out.
func (s silence) Unwrap() error { return &net.OpError{Op: "dial", Err: fmt.Errorf("%w", s.cause)} }

func isSilence(err error) bool { return errors.As(err, new(silence)) }

// dialWithin opens a connection that fails with a [silence] unless the broker sends something within the limit.
func dialWithin(ctx context.Context, cfg *dialer.Config, address string, limit time.Duration) (net.Conn, error) {
	deadline := time.Now().Add(limit)
	limited, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	conn, err := cfg.Dial(limited, address)
	switch {
	case err == nil:
		return &newConn{Conn: conn, address: address, deadline: deadline}, nil
	case !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil:
		return nil, err
	case errors.As(err, new(*net.OpError)): // nothing has accepted the connection
		return nil, silence{address, fmt.Errorf("accepts no connection: %w", os.ErrDeadlineExceeded)}
	}
	return nil, silence{address, dialer.ErrSilent} // in the TLS handshake
}

// newConn limits the wait for the first byte of a connection.
type newConn struct {
	net.Conn
	address   string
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
		return n, silence{c.address, dialer.ErrSilent}
	}
	return n, err
}
