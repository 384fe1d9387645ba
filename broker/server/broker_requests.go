package server

import (
	"context"
	"strings"

	"github.com/gracchus-mq/gracchus/protocol"
)

// isBrokersRequest reports whether a request counts as a broker's. Such requests must not wait for what clients
// use: the cluster would stop.
func (c *conn) isBrokersRequest(h *protocol.RequestHeader) bool {
	return c.follower || c.claimsBroker(h) && c.isBroker()
}

// claimsBroker reports whether the header is that of a broker's request. Brokers and clients often share a
// listener, so the listener alone does not tell.
func (c *conn) claimsBroker(h *protocol.RequestHeader) bool {
	if route := c.srv.routes.find(int16(h.Key)); route != nil && route.InterBroker {
		return true
	}
	if !c.listener.InterBroker && !c.broker {
		return false // isBroker may ask ZooKeeper, and requests of clients must not wait for that
	}
	switch h.Key {
	case protocol.Fetch:
		return isFetcherID(h.ClientID)
	case protocol.ApiVersions:
		return isFetcherID(h.ClientID) || isBrokerID(h.ClientID) || h.ClientID == protocol.ProbeClientID
	case protocol.ListOffsets, protocol.OffsetForLeaderEpoch:
		return isFetcherID(h.ClientID) || isBrokerID(h.ClientID)
	}
	return ofTransactionsBetweenBrokers(h)
}

// isFetcherID reports whether a client id is that of a follower, such as broker-1-fetcher-0. Kafka's have the same ones.
func isFetcherID(clientID string) bool {
	rest, ok := strings.CutPrefix(clientID, "broker-")
	if !ok {
		return false
	}
	id, _, ok := strings.Cut(rest, "-fetcher-")
	return ok && isBrokerID(id)
}

// isBrokerID reports whether a client id is a number, as in the other requests of our brokers.
func isBrokerID(clientID string) bool {
	return clientID != "" && !strings.ContainsFunc(clientID, func(r rune) bool { return r < '0' || r > '9' })
}

// ofTransactionsBetweenBrokers reports whether a request has the markers or checks that brokers send to each other.
func ofTransactionsBetweenBrokers(h *protocol.RequestHeader) bool {
	return h.Key == protocol.WriteTxnMarkers || h.Key == protocol.AddPartitionsToTxn && h.Version >= 4
}

// FromFollower marks the connection as that of a follower. Its further requests use the budgets of
// brokers, whatever its client id is.
func (r *Request) FromFollower() {
	r.conn.follower = true
	r.usage = usage{} // followers have no quotas
}

// isKnownBroker is Config.FromBroker without a wait.
func (s *Server) isKnownBroker(host string) bool {
	if s.cfg.FromBroker == nil {
		return false
	}
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	return s.cfg.FromBroker(ended, host)
}
