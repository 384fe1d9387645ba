package server

import (
	"math"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// This file makes sure that only brokers are served in the overflow. A client waits until its connection is admitted, or closed. A
// connection there is waiting until the limits have room. It is then admitted, or refused because its address exceeds a limit. If a
// broker runs at that address, it is tolerated instead: it stays open until it sends a client's request. A full overflow first closes
// the connections without a sign of a broker, which recordSign notes.

// waitBeforeLogin waits until a connection in the overflow may begin its TLS handshake or authentication. Both use the resources
// that the limits are meant to protect, and both come before the first request shows who has connected. A connection that
// is not admitted may therefore begin them only if it comes from the address of a registered broker, or claims to be a broker's.
func (c *conn) waitBeforeLogin() error {
	if c.overflowEntry == nil || !c.listener.needsLogin() {
		return nil
	}
	if c.readLoginStart() != nil {
		return errClosed // the client has left without a word, or the server has ended the connection
	}
	c.touch()
	// The wait does not count against the time limit for the login. beginLogin sets a new deadline afterwards.
	c.handshakeDeadline.Store(math.MaxInt64)
	defer c.beginLogin()
	// Look again after each pause. A broker that has just registered is known only after the next read of the registrations, and
	// the address may have had too many claims. The loop also ends when the connection is admitted, which sets c.overflowEntry to nil.
	for pause := 10 * time.Millisecond; c.overflowEntry != nil; pause *= 2 {
		if c.srv.isKnownBroker(c.peer.host) {
			c.srv.overflow.recordSign(c.overflowEntry, atBrokerAddress, true)
			return nil
		}
		if c.overflowEntry.state() != stateRefused && c.makeClaim() {
			c.srv.overflow.recordSign(c.overflowEntry, actsAsBroker, true)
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
		return c.closeUnadmitted(nil)
	}
	// The connection is waiting or tolerated, so only a broker's requests pass at once.
	if h.Key == protocol.SaslHandshake && c.peer.session != nil {
		return nil // the connection has passed waitBeforeLogin and logged in, so it may also re-authenticate
	}
	ofBroker := c.peer.isBrokersRequest(c.ctx, h) || c.isBrokersClientRequest(h)
	c.srv.overflow.recordSign(e, actsAsBroker, ofBroker)
	if ofBroker {
		return nil
	}
	return c.awaitAdmissionOrClose(nil)
}

// isBrokersClientRequest reports whether a broker sends a request of the kind that clients send, such as the Produce of a relay topic.
// It uses the budgets of clients, but does not wait for admission, because clients may fill the connection limits for ever.
func (c *conn) isBrokersClientRequest(h *protocol.RequestHeader) bool {
	// An application may have a number as its client id, too.
	hasBrokerClientID := h.ClientID == protocol.RelayClientID || (isBrokerID(h.ClientID) && c.overflowEntry.hasBrokerSoftware)
	return hasBrokerClientID && c.peer.hasBrokerRights(c.ctx)
}

// awaitAdmissionOrClose treats the connection as a client's, which may go on only if it is admitted. It has three outcomes:
//
//   - The connection is admitted. The function sets c.overflowEntry to nil, and returns nil.
//   - The connection is refused or tolerated, and gets closed, or it ends for another reason. The function returns errClosed.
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
	return c.closeUnadmitted(timeout)
}

// closeUnadmitted schedules the close of a refused or tolerated connection, unless that is done already. The close is delayed if the
// address connects too often. The function waits for it and returns errClosed, or nil if timeout fires first.
func (c *conn) closeUnadmitted(timeout <-chan time.Time) error {
	c.overflowEntry.logAndClose()
	var noEvent <-chan struct{}
	_, err := c.awaitEvent(noEvent, timeout)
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
