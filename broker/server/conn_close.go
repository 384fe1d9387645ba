package server

import (
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/nowait"
)

// A connection ends in two steps. Any goroutine may ask it to end (drain), or close its socket (close). The goroutine that reads its
// requests notices that, and frees the connection's resources (finish).

// ending reports whether the connection ends after its current request, because the server drains or its listener was removed.
// A drain of the server does not affect internal listeners.
func (c *conn) ending() bool {
	return (!c.listener.Internal && c.srv.isDraining()) || c.listener.isRemoved()
}

// drain ends the wait for the next request, and gives the client until the deadline to read its responses.
func (c *conn) drain(deadline time.Time) {
	interruptRead(c.net)
	c.net.SetWriteDeadline(deadline)
	c.srv.idle.wake(c.number) // an idle connection has no goroutine, and needs one to end
}

// close closes the connection. It may be called from any goroutine.
func (c *conn) close() {
	closedByThisCall := false
	c.closeOnce.Do(func() {
		closedByThisCall = true
		c.cancel()
		c.closeSocket()
		c.responses.close()
		c.srv.idle.wake(c.number) // an idle connection needs a reader again, which calls finish
	})
	if closedByThisCall {
		c.responses.hurryDelayed()
	}
}

// closeWithReason closes the connection for a reason that is logged. It may be called from any
// goroutine.
func (c *conn) closeWithReason(why string) {
	c.closeReason.CompareAndSwap(nil, &why)
	c.close()
}

func (c *conn) closeSocket() {
	if c.ending() {
		// Make the kernel follow a normal close (FIN) with a TCP reset. The client's next write then fails, and the client
		// dials again at once.
		resetAfterClose(c.sender.raw)
	}
	switch {
	case c.ending() && !c.responded.Load():
		c.reset()
	case c.tls != nil:
		c.tls.Close()
	default:
		c.net.Close()
	}
}

// reset closes the socket with a TCP reset. A stopping server does that to the clients that have had no response
// yet. Clients try again after a reset. After a normal close, some of them conclude that the broker uses another
// security protocol, and give up.
func (c *conn) reset() {
	if tcp, ok := c.net.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // makes Close send a reset; if this fails, the close is a normal one
	}
	c.net.Close()
}

// finish ends the connection. err is nil if it ends normally.
func (c *conn) finish(err error) {
	if err == nil {
		// The server drains or the client has closed its side. Respond to the outstanding requests now, without waiting for
		// more data.
		c.responses.hurryDelayed()
		err = c.responses.waitEmpty()
	}
	if c.ctx.Err() != nil {
		err = errClosed // closed by another goroutine: later errors say nothing new
	}
	c.close()
	c.responses.waitDelayed() // other goroutines may still be working on delayed responses
	c.frames.close()
	c.admission.release()
	if why := c.closeReason.Load(); why != nil {
		err = &frameError{*why}
	}
	c.logClose(err)
	c.srv.forget(c)
}

// logClose logs why the connection was closed.
func (c *conn) logClose(err error) {
	log := c.srv.log.With("client", c.net.RemoteAddr().String(), "listener", c.listener.Name)
	var violation *frameError
	var crash *panicError
	switch {
	case err == nil || errors.Is(err, errClosed):
		log.Debug("connection closed")
	case errors.As(err, &violation):
		c.logFailure("connection closed: request refused", violation.msg)
	case errors.As(err, &crash):
		log.Error("connection closed: handler failed", "api", c.request.Header.Key.String(), "version", c.request.Header.Version,
			"panic", fmt.Sprint(crash.value), "stack", string(crash.stack))
	case errors.Is(err, net.ErrClosed), errors.Is(err, io.ErrClosedPipe), errors.Is(err, io.ErrUnexpectedEOF), nowait.IsDisconnect(err):
		log.Debug("connection ended", "reason", err)
	default:
		c.logFailure("connection closed", err.Error(), "api", c.request.Header.Key.String(), "version", c.request.Header.Version)
	}
}
