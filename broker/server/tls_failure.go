package server

import (
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/nowait"
	"github.com/gracchus-mq/gracchus/security/tlsconf"
)

// This file tells the operator and the client why a TLS handshake has failed.

type handshakeError struct {
	reason string
	silent bool // the client has sent nothing, like the health check of a load balancer
}

func (e *handshakeError) Error() string { return e.reason }

// explain returns the reason for a failed handshake in words that tell the operator what to change.
func explain(err error) string {
	const trust = ": its trust store needs the CA, and the certificate needs the host name that the client uses"
	var alert *net.OpError // crypto/tls reports a TLS alert in this form: a "local error" if we sent it, or else a "remote error"
	switch {
	case errors.As(err, &alert) && alert.Op == "local error" && strings.Contains(alert.Err.Error(), "bad record MAC"):
		// OpenSSL does not encrypt the message by which it refuses a certificate, so the broker fails to decrypt it.
		return "the client probably does not accept the broker's certificate" + trust
	case errors.As(err, &alert) && alert.Op == "remote error":
		text := strings.TrimPrefix(alert.Err.Error(), "tls: ")
		if strings.Contains(text, "certificate") {
			return "the client does not accept the broker's certificate (" + text + ")" + trust
		}
		return "the client has ended it (" + text + ")"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), nowait.IsDisconnect(err):
		return "the client has closed the connection; it may not accept the broker's certificate"
	case errors.Is(err, os.ErrDeadlineExceeded): // a stopping server interrupts reads with a deadline
		return "the broker stops"
	}
	return strings.TrimPrefix(tlsconf.Explain(err).Error(), "tls: ")
}

// logHandshakeFailure logs why a TLS handshake has failed. It uses the debug level if nothing is wrong: the client has sent nothing,
// or the broker itself ends the connection without a reason to report, as when it stops.
func (s *tlsSocket) logHandshakeFailure(err error) {
	c := s.owner
	var failed *handshakeError
	why := c.closeReason.Load() // not nil if the server has closed the connection for a reason
	sentNothing := errors.As(err, &failed) && failed.silent
	closedWithoutReason := why == nil && c.ctx.Err() != nil
	switch {
	case sentNothing, closedWithoutReason, c.srv.isDraining():
		c.srv.log.Debug("connection ended before a TLS handshake",
			"client", c.net.RemoteAddr().String(), "listener", c.listener.Name, "reason", err)
	case why != nil:
		c.logFailure("TLS handshake failed", *why)
	default:
		c.logFailure("TLS handshake failed", err.Error(), stackOf(err)...)
	}
}

// lingerTime and lingerBytes bound how much the server reads from a client after a failed handshake.
const (
	lingerTime  = time.Second
	lingerBytes = 64 << 10
)

// linger ends the connection after a failed handshake so that the client learns the reason. If the
// socket were closed with unread bytes, the kernel would discard the server's last message. So
// linger closes only the sending side, and then reads and drops what the client still sends.
func (s *tlsSocket) linger() {
	tcp, ok := s.Conn.(*net.TCPConn)
	if !ok || s.owner.ctx.Err() != nil { // it is no TCP connection, or the server is closing it already
		return
	}
	if err := tcp.CloseWrite(); err != nil {
		return
	}
	tcp.SetReadDeadline(time.Now().Add(lingerTime))
	_, _ = io.CopyN(io.Discard, tcp, lingerBytes)
}
