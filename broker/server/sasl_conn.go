package server

import (
	"errors"
	"io"
	"runtime/debug"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// This file does the I/O of SASL authentication. It reads "packets", which are Kafka requests or bare SASL tokens, and passes
// each to an authenticator (sasl.go). That returns an authStep, which says what to send and whether the exchange has ended.

// authenticate reads packets and responds until the client is authenticated. If a client re-authenticates, the caller has already
// read one packet, and passes it in the parameter first. For a new connection, that parameter is nil.
func (c *conn) authenticate(first []byte) error {
	if c.listener.SASL == nil {
		return nil
	}
	c.auth = &saslExchange{conn: c, state: &authenticator{mechanisms: c.listener.SASL, previous: c.peer.session}}
	defer func() { c.auth = nil }()
	s, err := c.auth.run(first)
	if err != nil {
		return err
	}
	c.peer.session = s
	c.peer.principal = s.identity.Principal
	return nil
}

// saslExchange does the I/O of one authentication. The reader goroutine of the connection uses it.
type saslExchange struct {
	conn  *conn
	state *authenticator // nil after a failure
}

// run returns the client's session. first is a packet that has been read already, or nil.
func (x *saslExchange) run(first []byte) (*session, error) {
	c := x.conn
	for {
		packet := first
		first = nil
		if packet == nil {
			var err error
			packet, err = c.frames.packet(c.ctx, c.listener.SASL.MaxPacket())
			if err != nil {
				return nil, x.readError(err)
			}
		}
		step := x.nextStep(packet)
		if step.versions { // ApiVersions is allowed before authentication, and goes to its usual handler
			if err := c.handleFrame(packet); err != nil {
				return nil, err
			}
			c.frames.release()
			continue
		}
		c.frames.release()
		if step.failed != nil {
			return nil, x.refuse(step)
		}
		if err := x.respond(step); err != nil {
			return nil, err
		}
		if step.session != nil {
			return step.session, nil
		}
	}
}

// nextStep passes a packet to the authenticator. Anybody can send packets before authentication, so a panic in the authenticator or
// its libraries must end only this connection.
func (x *saslExchange) nextStep(packet []byte) (step authStep) {
	defer func() {
		if p := recover(); p != nil {
			step = authStep{failed: &authFailure{reason: &panicError{value: p, stack: debug.Stack()}}}
		}
	}()
	return x.state.packet(packet, time.Now())
}

// readError returns the error for a packet that could not be read. A malformed frame counts as a failed authentication.
func (x *saslExchange) readError(err error) error {
	c := x.conn
	if violation, ok := errors.AsType[*frameError](err); ok {
		c.frames.release()
		return x.refuse(authStep{failed: &authFailure{reason: violation}})
	}
	if err == io.EOF || c.srv.isDraining() || c.listener.isRemoved() {
		return errClosed // the client has left, or the broker stops or removes the listener; that is no failure
	}
	return err
}

// refuse logs why authentication has failed, and responds after a delay, which slows down password
// guessing. The caller has released the read buffer, so that the delay holds little memory. refuse always returns an error.
func (x *saslExchange) refuse(step authStep) error {
	c, f := x.conn, step.failed
	entry := failure{
		what:      "authentication failed",
		host:      c.peer.host,
		listener:  c.listener.Name,
		mechanism: x.state.mechanism,
		user:      f.user,
		reason:    f.reason.Error(),
	}
	c.srv.failureLog.add(c.net.RemoteAddr().String(), entry, stackOf(f.reason)...)
	x.state = nil // frees the mechanism's memory during the delay
	if err := c.srv.sleep(c.ctx, c.srv.cfg.FailedAuthDelay); err != nil {
		return err
	}
	if err := x.respond(step); err != nil {
		return err
	}
	return errClosed
}

// respond writes the response to a packet, if it has one. It can write at once, because no other response is outstanding during
// authentication.
func (x *saslExchange) respond(step authStep) error {
	if step.response == nil && step.token == nil {
		return nil
	}
	c := x.conn
	p := newResponse(c.srv.pool)
	defer p.recycle()
	if step.response != nil {
		p.Buf = protocol.AppendResponseHeader(p.Buf, step.request.Key, step.request.Version, step.request.CorrelationID)
		var err error
		p.Buf, err = protocol.AppendResponse(p.Buf, step.response)
		if err != nil {
			return err
		}
	} else { // a bare SASL token has no header
		p.Buf = append(p.Buf, step.token...)
	}
	c.single[0] = p
	return c.writeResponses(c.single[:])
}
