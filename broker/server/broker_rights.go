package server

import (
	"net"

	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file decides whether a peer may send the requests that only brokers send.

// hasBrokerRights reports whether the client counts as a broker. One of two checks decides:
//   - With an authorizer, servesBrokers is always true. The client needs the right ClusterAction, even on an inter-broker listener.
//   - Without one, decideAccess is always true. The client must use the inter-broker listener, or a broker's address.
func (c *conn) hasBrokerRights() bool {
	c.updateRights()
	return c.servesBrokers() && c.decideAccess(acl.ClusterAction, acl.Cluster, acl.ClusterName)
}

// ServesBrokers reports whether this connection is allowed to carry the requests that only brokers send. With an authorizer that is
// always true, because the ACLs then decide about each request. Without one, it is the result of FromBroker.
func (r *Request) ServesBrokers() bool { return r.conn.servesBrokers() }

func (c *conn) servesBrokers() bool { return c.fromBroker() || c.srv.cfg.ACLs != nil }

// FromBroker reports whether the request came in on an inter-broker listener, or from the address of a broker.
func (r *Request) FromBroker() bool { return r.conn.fromBroker() }

// FromBrokerHost reports whether the request came from the host of this broker or of another one, on any listener.
func (r *Request) FromBrokerHost() bool {
	c := r.conn
	ownHost, _, _ := net.SplitHostPort(c.net.LocalAddr().String()) // is empty for a connection inside the process
	if c.host == ownHost || net.ParseIP(c.host).IsLoopback() {
		return true
	}
	return c.srv.cfg.FromBroker != nil && c.srv.cfg.FromBroker(c.ctx, c.host)
}

// fromBroker remembers a positive answer in c.knownAsBroker. It checks a negative one again each time.
func (c *conn) fromBroker() bool {
	if c.knownAsBroker {
		return true
	}
	if c.listener.InterBroker {
		c.knownAsBroker = true
	} else if c.srv.cfg.FromBroker != nil {
		c.knownAsBroker = c.srv.cfg.FromBroker(c.ctx, c.host)
	}
	return c.knownAsBroker
}
