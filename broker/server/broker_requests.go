package server

import (
	"context"
	"strings"

	"github.com/gracchus-mq/gracchus/protocol"
)

// isBrokersRequest reports whether a request comes from a broker. Such requests have their own budgets (limits of memory and
// concurrency). If they waited behind the requests of clients, the cluster could stop.
//
// A request counts as a broker's if a follower has already fetched on its connection. Otherwise it must look like a broker's
// request (claimsBroker), and its sender must have the rights of a broker (hasBrokerRights).
func (p *peer) isBrokersRequest(ctx context.Context, h *protocol.RequestHeader) bool {
	return p.isFollower || (p.claimsBroker(h) && p.hasBrokerRights(ctx))
}

// claimsBroker reports whether the header looks like that of a broker's request. It does not check the sender's rights.
// Brokers and clients often share a listener, so the listener alone does not tell.
func (p *peer) claimsBroker(h *protocol.RequestHeader) bool {
	if route := p.srv.routes.find(int16(h.Key)); route != nil && route.InterBroker { // only brokers use this API
		return true
	}
	// Clients use the other APIs too. On a listener for clients, such a request counts as a broker's only if the connection is already
	// known to come from a broker's address. Looking the address up now could need ZooKeeper, and a client would have to wait for that.
	if !p.listener.InterBroker && !p.knownAsBroker {
		return false
	}
	switch h.Key {
	case protocol.Fetch:
		return isFetcherID(h.ClientID)
	case protocol.ApiVersions: // brokers also send it as a probe
		return isFetcherID(h.ClientID) || isBrokerID(h.ClientID) || h.ClientID == protocol.ProbeClientID
	case protocol.ListOffsets, protocol.OffsetForLeaderEpoch:
		return isFetcherID(h.ClientID) || isBrokerID(h.ClientID)
	}
	return isInterBrokerTxnRequest(h)
}

// isFetcherID reports whether a client id is that of a follower, such as broker-1-fetcher-0. Kafka's followers use the
// same client ids.
func isFetcherID(clientID string) bool {
	rest, ok := strings.CutPrefix(clientID, "broker-")
	if !ok {
		return false
	}
	id, _, ok := strings.Cut(rest, "-fetcher-")
	return ok && isBrokerID(id)
}

// isBrokerID reports whether a client id is a number. A Gracchus broker uses its broker id as the client id of most requests.
// Fetches of followers, probes and the Produce requests of brokers have other ids.
func isBrokerID(clientID string) bool {
	return clientID != "" && !strings.ContainsFunc(clientID, func(r rune) bool { return r < '0' || r > '9' })
}

// isInterBrokerTxnRequest reports whether a request is one that brokers send to each other for transactions:
// WriteTxnMarkers, or AddPartitionsToTxn from version 4 on.
func isInterBrokerTxnRequest(h *protocol.RequestHeader) bool {
	return h.Key == protocol.WriteTxnMarkers || (h.Key == protocol.AddPartitionsToTxn && h.Version >= 4)
}

// MarkAsFollower marks the connection as that of a follower. Its further requests use the budgets of
// brokers, whatever its client id is.
func (r *Request) MarkAsFollower() {
	r.conn.peer.isFollower = true
	r.usage = usage{} // followers have no quotas
}

// isKnownBroker reports whether a broker is already known to run at an address. It calls Config.FromBroker with a
// cancelled context, which makes that function respond from what it knows instead of waiting for ZooKeeper.
func (s *Server) isKnownBroker(host string) bool {
	if s.cfg.FromBroker == nil {
		return false
	}
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	return s.cfg.FromBroker(ended, host)
}
