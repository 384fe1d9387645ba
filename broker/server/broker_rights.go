package server

import (
	"context"
	"net"

	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file decides whether a peer may send the requests that only brokers send.

// hasBrokerRights reports whether the client counts as a broker. One of two checks decides:
//   - With an authorizer, servesBrokers is always true. The client needs the right ClusterAction, even on an inter-broker listener.
//   - Without one, decideAccess is always true. The client must use the inter-broker listener, or a broker's address.
func (p *peer) hasBrokerRights(ctx context.Context) bool {
	p.updateRights()
	return p.servesBrokers(ctx) && p.decideAccess(acl.ClusterAction, acl.Cluster, acl.ClusterName)
}

// ServesBrokers reports whether this connection is allowed to carry the requests that only brokers send. With an authorizer that is
// always true, because the ACLs then decide about each request. Without one, it is the result of FromBroker.
func (r *Request) ServesBrokers() bool { return r.conn.peer.servesBrokers(r.conn.ctx) }

func (p *peer) servesBrokers(ctx context.Context) bool {
	return p.fromBroker(ctx) || p.srv.cfg.ACLs != nil
}

// FromBroker reports whether the request came in on an inter-broker listener, or from the address of a broker.
func (r *Request) FromBroker() bool { return r.conn.peer.fromBroker(r.conn.ctx) }

// FromBrokerHost reports whether the request came from the host of this broker or of another one, on any listener.
func (r *Request) FromBrokerHost() bool {
	c := r.conn
	ownHost, _, _ := net.SplitHostPort(c.net.LocalAddr().String()) // is empty for a connection inside the process
	if c.peer.host == ownHost || net.ParseIP(c.peer.host).IsLoopback() {
		return true
	}
	return c.srv.cfg.FromBroker != nil && c.srv.cfg.FromBroker(c.ctx, c.peer.host)
}

// fromBroker remembers a positive answer in p.knownAsBroker. It checks a negative one again each time.
func (p *peer) fromBroker(ctx context.Context) bool {
	if p.knownAsBroker {
		return true
	}
	if p.listener.InterBroker {
		p.knownAsBroker = true
	} else if p.srv.cfg.FromBroker != nil {
		p.knownAsBroker = p.srv.cfg.FromBroker(ctx, p.host)
	}
	return p.knownAsBroker
}
