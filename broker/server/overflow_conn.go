package server

import (
	"math"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// When the connection limits have no room, the inter-broker listener still accepts connections, and keeps them in the overflow. This
// file makes sure that only brokers are served there. A client waits until its connection is admitted, or closed.
//
// c.overflowEntry is set while a connection is in the overflow. The overflow refuses a connection whose address has exceeded a limit
// of its own. If a broker runs at that address, it "tolerates" the connection instead, until that sends a client's request.

// waitBeforeLogin waits until a connection in the overflow may begin its TLS handshake or authentication. Both use the resources
// that the limits are meant to protect, and both come before the first request shows who has connected. A connection that
// is not admitted may therefore begin them only if it comes from a broker's address.
func (c *conn) waitBeforeLogin() error {
	if c.overflowEntry == nil || !c.listener.needsLogin() {
		return nil
	}
	// The wait does not count against the time limit for the login. beginLogin sets a new deadline afterwards.
	c.handshakeDeadline.Store(math.MaxInt64)
	defer c.beginLogin()
	// Look at the address again after each pause, because a broker that has just registered is known only after the next read of
	// the registrations. The loop also ends when the connection is admitted, which sets c.overflowEntry to nil.
	for pause := 10 * time.Millisecond; c.overflowEntry != nil; pause *= 2 {
		if c.srv.isKnownBroker(c.host) {
			c.srv.overflow.recordSign(c.overflowEntry, atBrokerAddress, true) // a full overflow closes other connections first
			return nil
		}
		if err := c.awaitAdmissionOrClose(time.After(pause)); err != nil {
			return err
		}
	}
	return nil
}

// passOverflow waits until the server is allowed to handle this request of a connection in the overflow.
func (c *conn) passOverflow(h *protocol.RequestHeader) error {
	e := c.overflowEntry
	if e.state() == stateAdmitted {
		c.overflowEntry = nil
		return nil
	}
	if e.state() == stateRefused {
		return c.awaitAdmissionOrClose(nil)
	}
	// The connection is waiting or tolerated, so only a broker's requests pass at once.
	if h.Key == protocol.SaslHandshake && c.session != nil {
		return nil // the connection has passed waitBeforeLogin and logged in, so it may also re-authenticate
	}
	ofBroker := c.isBrokersRequest(h)
	c.srv.overflow.recordSign(e, actsAsBroker, ofBroker)
	if ofBroker {
		return nil
	}
	return c.awaitAdmissionOrClose(nil)
}

// awaitAdmissionOrClose waits for the decision about a connection that may be a client's. It has three outcomes:
//
//   - The connection is admitted. The function sets c.overflowEntry to nil, and returns nil.
//   - The connection is closed, or has to end. The function returns errClosed. It closes a refused connection itself, and also a
//     tolerated one, because only brokers are tolerated.
//   - timeout fires first. The function returns nil, and c.overflowEntry stays set. A nil timeout never fires.
func (c *conn) awaitAdmissionOrClose(timeout <-chan time.Time) error {
	e := c.overflowEntry
	if decided, err := c.awaitEvent(e.decided, timeout); !decided {
		return err
	}
	if e.state() == stateAdmitted {
		c.overflowEntry = nil
		return nil
	}
	e.logAndClose()
	_, err := c.awaitEvent(nil, timeout) // nil: waits only for the close, or the timeout
	return err
}

// awaitEvent waits until the channel event is closed, or timeout fires. It returns errClosed if the connection has to end first.
func (c *conn) awaitEvent(event <-chan struct{}, timeout <-chan time.Time) (happened bool, err error) {
	select {
	case <-event:
		return true, nil
	case <-timeout:
		return false, nil
	case <-c.ctx.Done():
	case <-c.srv.draining:
	case <-c.listener.removed:
	}
	return false, errClosed
}
