package server

import (
	"github.com/gracchus-mq/gracchus/protocol"
)

// This file takes a new connection to its first request. Besides logging in, a client may have to wait for two things:
//
//   - The connection limits must admit its connection. Until then, c.overflowEntry is set.
//   - The server must be open. A starting broker serves only other brokers.

// serve runs in the first reader goroutine of a connection. It performs the TLS handshake and the authentication, and then
// reads requests.
func (c *conn) serve() {
	if c.ending() {
		c.close()
		c.srv.forget(c)
		return
	}
	if err := c.waitBeforeLogin(); err != nil { // a client waits here while it is beyond the connection limits
		c.finish(err)
		return
	}
	// The server may not be ready for this connection's requests yet. In that case, c.frames must wait before it reads each of them.
	// One check here is enough: if an open server stops serving clients (Withdraw), it closes their connections.
	isBeyondLimits := c.overflowEntry != nil
	waitsForOpen := !c.listener.Internal && !c.srv.isOpen()
	if isBeyondLimits || waitsForOpen {
		c.frames.waitUntilAllowed = c.waitUntilAllowed
	}
	if c.tls != nil {
		if err := c.tls.handshake(); err != nil {
			c.tls.logHandshakeFailure(err)
			if !c.ending() {
				c.tls.linger() // gives the client time to read why the handshake has failed
			}
			c.close()
			c.srv.forget(c)
			return
		}
	}
	err := c.authenticate(nil)
	c.handshakeDeadline.Store(0)
	if err != nil {
		c.finish(err)
		return
	}
	c.checkClaim()         // the connection may have claimed to be a broker's, to log in ahead of clients
	c.identifyAfterLogin() // enters the client into the table of clients
	c.read()
}

// beginLogin sets the deadline for the TLS handshake and the authentication.
func (c *conn) beginLogin() {
	c.touch()
	if c.listener.needsLogin() {
		c.handshakeDeadline.Store(c.lastActive.Load() + int64(handshakeTimeout))
	}
}

// waitUntilAllowed waits until the server may handle the request that begins with firstBytes.
func (c *conn) waitUntilAllowed(firstBytes []byte) error {
	header := c.headerOf(firstBytes)
	if c.overflowEntry != nil {
		// A client's request waits here until the connection is admitted, which sets c.overflowEntry to nil. A broker's request
		// passes at once, and the connection may stay beyond the limits.
		if err := c.passOverflow(&header); err != nil {
			return err
		}
	}
	isAdmitted := c.overflowEntry == nil
	if isAdmitted && c.srv.isOpen() {
		c.frames.waitUntilAllowed = nil // later requests need no check
		return nil
	}
	return c.waitOpen(header.Key) // returns at once if the server is open
}

// headerOf parses as much of a request's header as the first bytes of its frame contain.
func (c *conn) headerOf(firstBytes []byte) protocol.RequestHeader {
	h, _, _ := protocol.ParseRequestHeaderReusing(firstBytes, c.request.Header.ClientID) // handleFrame reports the errors
	return h
}
