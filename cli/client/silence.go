package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/cluster/dialer"
)

// The kernel accepts connections even for a frozen broker, so a successful dial does not show that the broker works.
// This file limits the wait for the first byte of a new connection, so that the client can turn to another broker.

// silence is the error of a new connection on which nothing arrived in time. To kgo it looks like a refused connection, so kgo
// asks another broker or repeats the request. It must not look like a timeout, after which kgo would try the same broker again.
type silence struct {
	address string
	cause   error
}

func (s silence) Error() string { return s.address + " " + s.cause.Error() }

// Unwrap returns a net.OpError, by which kgo recognizes a failed dial. The cause is wrapped once more with fmt.Errorf, so that
// OpError.Timeout returns false: that method looks only at the error directly inside. errors.Is still finds the cause.
func (s silence) Unwrap() error { return &net.OpError{Op: "dial", Err: fmt.Errorf("%w", s.cause)} }

// errNoConnection is the cause of a silence without a TCP connection.
var errNoConnection = fmt.Errorf("accepts no connection: %w", os.ErrDeadlineExceeded)

func isSilence(err error) bool { return errors.As(err, new(silence)) }

// firstByteWait is the wait for the first byte on a new connection.
type firstByteWait struct {
	address string
	ctx     context.Context    // is done when the time limit has passed, or after cancel was called
	cancel  context.CancelFunc // ends the wait; if no byte has arrived by then, the connection fails with a [silence]
}

// dial opens the connection. If the wait ends first, it cancels the dial and returns a [silence].
func (w firstByteWait) dial(ctx context.Context, cfg *dialer.Config) (net.Conn, error) {
	dialCtx, cancelDial := context.WithCancel(ctx)
	defer cancelDial()
	stop := context.AfterFunc(w.ctx, cancelDial)
	defer stop()
	conn, err := cfg.Dial(dialCtx, w.address)
	if err == nil {
		// Close the connection when the wait ends. The first byte that arrives prevents that by calling cancelClose.
		cancelClose := context.AfterFunc(w.ctx, func() { conn.Close() })
		return &watchedConn{Conn: conn, wait: w, cancelClose: cancelClose}, nil
	}
	defer w.cancel()
	timedOut := w.ctx.Err() != nil || errors.Is(err, context.DeadlineExceeded)
	switch {
	case !timedOut || ctx.Err() != nil: // an ordinary failure, or the caller has given up
		return nil, err
	case errors.As(err, new(*net.OpError)): // the time ran out before the TCP connection was made
		return nil, silence{w.address, errNoConnection}
	}
	return nil, silence{w.address, dialer.ErrSilent} // the time ran out in the TLS handshake
}

// watchedConn is a connection that is closed if its first byte does not arrive during the wait.
type watchedConn struct {
	net.Conn
	wait        firstByteWait
	cancelClose func() bool // cancels the closing at the end of the wait
	responded   atomic.Bool
}

func (c *watchedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	switch {
	case c.responded.Load(): // an earlier read has ended the wait
	case n > 0: // the first byte; cancelClose must come before wait.cancel, which would otherwise close the connection
		c.responded.Store(true)
		c.cancelClose()
		c.wait.cancel()
	case c.wait.ctx.Err() != nil, errors.Is(err, os.ErrDeadlineExceeded): // no byte has come, and the wait or the read has timed out
		return 0, silence{c.wait.address, dialer.ErrSilent}
	}
	return n, err
}

func (c *watchedConn) Close() error {
	c.wait.cancel()
	return c.Conn.Close()
}
