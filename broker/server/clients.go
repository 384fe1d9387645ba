package server

import (
	"github.com/gracchus-mq/gracchus/broker/internal/clienttable"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/clientstatus"
	"github.com/gracchus-mq/gracchus/security"
)

// sizeField is the number of bytes before each frame.
const sizeField = 4

// Clients returns the table of the applications that use the server.
func (r *Request) Clients() *clienttable.Table { return r.conn.srv.applications }

// Client returns the sender's entry in that table. Handlers note there which topics it uses.
func (r *Request) Client() *clienttable.Connection { return r.conn.client }

// SetClientSoftware records the name and version that the client has sent (KIP-511).
func (r *Request) SetClientSoftware(name, version string) {
	r.conn.client.SetSoftware(name, version)
	r.conn.identify(&r.Header)
}

// countRequest counts a request for the client's application. c.request is still the previous one.
func (c *conn) countRequest(h *protocol.RequestHeader, size int) {
	c.client.CountRequest(sizeField+size, c.lastActive.Load())
	changed := !c.client.Settled() || h.ClientID != c.request.Header.ClientID
	if h.Key == protocol.Metadata && !c.askedForMetadata {
		c.askedForMetadata = true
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

// identify finds the application of the connection. A client that has not logged in has none.
func (c *conn) identify(h *protocol.RequestHeader) {
	if c.listener.Internal || c.auth != nil {
		return
	}
	user := c.principal.Name
	if c.principal.Type != security.UserType {
		user = c.principal.String()
	}
	c.srv.applications.Identify(c.client, clientstatus.Identity{
		User: user, Address: c.host, ClientID: h.ClientID, Listener: c.listener.Name, TLS: c.tls != nil, Broker: c.actsAsBroker(h),
	})
}

// identifyAfterLogin is for a client that has sent ApiVersions before it logged in. Its next request may come much later.
func (c *conn) identifyAfterLogin() {
	if c.handled > 0 {
		c.identify(&c.request.Header)
		c.rights.Release()
	}
}

// actsAsBroker reports whether the list of clients shows the connection as a broker's. A client id proves nothing. The
// connection also needs a broker's listener and right. And it must never ask for metadata, as all client libraries do.
func (c *conn) actsAsBroker(h *protocol.RequestHeader) bool {
	if c.askedForMetadata || !c.listener.InterBroker && !c.broker {
		return false
	}
	id := h.ClientID
	claims := isBrokerID(id) || isFetcherID(id) || id == protocol.ProbeClientID || id == protocol.RelayClientID || c.claimsBroker(h)
	return claims && c.isBroker()
}
