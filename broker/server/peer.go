package server

import (
	"net"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// peer knows who is at the other end of a connection, and decides what that client or broker may do.
// Only the connection's reader changes it.
type peer struct {
	srv      *Server
	listener *Listener
	host     string // the address without port

	principal protocol.Principal
	session   *session  // the result of the last authentication, nil if there was none
	aclHost   string    // host in the spelling of ACLs; "" if nothing is decided by ACLs
	rights    acl.Cache // the decisions of the ACLs; see updateRights

	knownAsBroker    bool        // it uses a broker's listener or address; see Request.FromBroker
	isFollower       bool        // it fetches as a follower; see Request.MarkAsFollower
	askedForMetadata bool        // it has sent a Metadata request, so it is a client; see actsAsBroker
	produced         atomic.Bool // it has sent a Produce request; any goroutine may read this
}

func (p *peer) init(s *Server, l *Listener, nc net.Conn) {
	*p = peer{srv: s, listener: l, host: remoteHost(nc), principal: protocol.Anonymous, rights: acl.NewCache(acl.Unrestricted)}
	if s.cfg.ACLs != nil && !l.Internal {
		p.aclHost = acl.Host(p.host)
		p.rights = acl.Cache{} // no longer unrestricted; updateRights fills it for each request
	}
}

func remoteHost(nc net.Conn) string {
	if tcp, ok := nc.RemoteAddr().(*net.TCPAddr); ok && tcp.Zone == "" && tcp.IP != nil {
		return tcp.IP.String()
	}
	addr := nc.RemoteAddr().String()
	if host, _, err := net.SplitHostPort(addr); err == nil {
		return host
	}
	return addr
}
