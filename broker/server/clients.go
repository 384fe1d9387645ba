package server

import (
	"context"
	"fmt"

	"github.com/gracchus-mq/gracchus/broker/internal/clienttable"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/clientstatus"
)

// This file connects the server with the table of clients (package clienttable). The table groups connections into applications, by
// their user, address and client id.

// Clients returns the table of the applications that use the server.
func (r *Request) Clients() *clienttable.Table { return r.conn.srv.applications }

// Client returns the sender's entry in that table. Handlers record there which topics the sender uses.
func (r *Request) Client() *clienttable.Connection { return r.conn.client }

// SetClientSoftware records the name and version that the client has sent (KIP-511).
func (r *Request) SetClientSoftware(name, version string) {
	r.conn.client.SetSoftware(name, version)
	r.conn.identify(&r.Header)
	if e := r.conn.overflowEntry; e != nil {
		e.hasBrokerSoftware = name == protocol.BrokerSoftwareName && version == protocol.BrokerSoftwareVersion
	}
}

// countRequest counts a request for the client's application. When it is called, c.request still holds the previous request.
func (c *conn) countRequest(h *protocol.RequestHeader, size int) {
	c.client.CountRequest(sizeFieldBytes+size, c.lastActive.Load())
	// The connection is identified again whenever its identity may have changed:
	//   - It is not "settled" yet. It settles with its first request other than ApiVersions.
	//   - Its client id has changed.
	//   - This is its first Metadata request, which shows that the client is no broker.
	changed := !c.client.Settled() || h.ClientID != c.request.Header.ClientID
	if h.Key == protocol.Metadata && !c.peer.askedForMetadata {
		c.peer.askedForMetadata = true
		changed = true
	}
	if changed {
		c.identify(h)
		if h.Key != protocol.ApiVersions {
			c.client.Settle()
		}
	}
	c.client.NoteVersion(h.Key, h.Version)
}

// describe names the connection's client for an operator. Any goroutine may call it.
func (c *conn) describe() string {
	address := c.net.RemoteAddr().String()
	if identity := c.client.Identity(); identity != nil {
		return fmt.Sprintf("client %q at %s", identity.ClientID, address)
	}
	return address
}

// identify assigns the connection to an application. It does nothing while the client is still authenticating, or for the
// broker's connections to itself.
func (c *conn) identify(h *protocol.RequestHeader) {
	if c.listener.Internal || c.auth != nil {
		return
	}
	user := c.peer.principal.Name
	if c.peer.principal.Type != protocol.UserType { // only the usual type User is left out of the name
		user = c.peer.principal.String()
	}
	c.srv.applications.Identify(c.client, clientstatus.Identity{
		User:     user,
		Address:  c.peer.host,
		ClientID: h.ClientID,
		Listener: c.listener.Name,
		TLS:      c.tls != nil,
		Broker:   c.peer.actsAsBroker(c.ctx, h),
	})
}

// identifyAfterLogin identifies a client that has sent ApiVersions before it authenticated. It does not wait for the
// client's next request, which may come much later.
func (c *conn) identifyAfterLogin() {
	if c.requestCount > 0 { // c.request has an earlier request, and so a client id
		c.identify(&c.request.Header)
		c.peer.rights.Release() // identify may have consulted the ACLs, and an idle connection must not keep old ones in memory
	}
}

// actsAsBroker reports whether the table of clients shows the connection as a broker's. A broker's client id alone proves
// nothing. The connection must also use a broker's listener or address, and have the permission ClusterAction. A connection
// that has requested metadata never counts as a broker's, because that is what all client libraries do.
func (p *peer) actsAsBroker(ctx context.Context, h *protocol.RequestHeader) bool {
	onBrokerPath := p.listener.InterBroker || p.knownAsBroker
	if p.askedForMetadata || !onBrokerPath {
		return false
	}
	id := h.ClientID
	hasBrokerClientID := isBrokerID(id) || isFetcherID(id) || id == protocol.ProbeClientID || id == protocol.RelayClientID
	looksLikeBroker := hasBrokerClientID || p.claimsBroker(h) // claimsBroker: the request is of a kind that brokers send
	return looksLikeBroker && p.hasBrokerRights(ctx)
}
