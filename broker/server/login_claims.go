package server

import (
	"bytes"
	"slices"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Brokers log in ahead of clients: above the connection limits, and with their own slots for TLS handshakes. The address tells a broker
// from a client only while the broker is registered, and only if it connects from the address that it advertises. So a connection may also
// "claim" in its first bytes that it is a broker's. Anybody can do that, and only the login shows whether the claim is true.

const (
	// maxOpenClaims is how many claims of one address may be unconfirmed. A broker confirms each within a few round trips.
	maxOpenClaims = 32
	// claimLifetime is how long an unconfirmed claim counts, also if its connection ends earlier. That limits the rate of false claims,
	// with which a client could otherwise guess passwords above the limits.
	claimLifetime = 10 * time.Second
)

// loginClaims has the unconfirmed claims. It is safe for concurrent use.
type loginClaims struct {
	mu   sync.Mutex
	open map[string][]uint64 // for each address, the numbers of the connections
}

// add records the claim of a connection. It returns false if its address has too many.
func (l *loginClaims) add(host string, number uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if slices.Contains(l.open[host], number) {
		return true
	}
	if len(l.open[host]) >= maxOpenClaims {
		return false
	}
	if l.open == nil {
		l.open = map[string][]uint64{}
	}
	l.open[host] = append(l.open[host], number)
	time.AfterFunc(claimLifetime, func() { l.remove(host, number) })
	return true
}

func (l *loginClaims) has(host string, number uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Contains(l.open[host], number)
}

// remove forgets the claim of a connection, if it is still there.
func (l *loginClaims) remove(host string, number uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open[host] = slices.DeleteFunc(l.open[host], func(n uint64) bool { return n == number })
	if len(l.open[host]) == 0 {
		delete(l.open, host)
	}
}

// readLoginStart waits for the first bytes of the TLS handshake or the authentication. It does not consume them.
func (c *conn) readLoginStart() error {
	if c.tls != nil {
		return c.tls.readFirstBytes()
	}
	return c.frames.bufferHead()
}

// claimsBrokerAtLogin reports whether those bytes have the sign of a broker.
func (c *conn) claimsBrokerAtLogin() bool {
	if c.tls != nil { // a claim proves nothing, so it is not worth parsing the ClientHello
		return bytes.Contains(c.tls.firstBytes, []byte(protocol.BrokerALPN))
	}
	id := c.headerOf(c.frames.buffered()[sizeFieldBytes:]).ClientID
	return isBrokerID(id) || isFetcherID(id)
}

// makeClaim reports whether the connection may log in as a broker's because of its first bytes. It may be called more than once.
func (c *conn) makeClaim() bool {
	if !c.listener.InterBroker || !c.claimsBrokerAtLogin() {
		return false
	}
	return c.srv.claims.add(c.peer.host, c.number)
}

// checkClaim confirms the connection's claim if the login has given it the rights of a broker.
func (c *conn) checkClaim() {
	if c.srv.claims.has(c.peer.host, c.number) && c.peer.hasBrokerRights(c.ctx) {
		c.srv.claims.remove(c.peer.host, c.number)
	}
}
