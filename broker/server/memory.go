package server

import (
	"strings"

	sysbudget "github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol"
)

// budgets are the budgets of all clients, of all brokers, or of all connections that are not
// authenticated.
type budgets struct {
	frames frameBudgets
	work   *budget // for requests that are being handled

	responses      *responseBudget // for responses without records
	fetchResponses *responseBudget
}

func newBudgets(cfg *Config) budgets {
	return budgets{
		frames:         newFrameBudgets(cfg.InFlightBytes),
		work:           newBudget(cfg.WorkBytes),
		responses:      newResponseBudget(cfg.ResponseBytes, nil),
		fetchResponses: newResponseBudget(cfg.FetchResponseBytes, &fetchLimits{files: int64(cfg.FetchResponseFiles), atOnce: int64(cfg.FetchesAtOnce)}),
	}
}

// Budgets returns the usage of the server's budgets.
func (s *Server) Budgets() []sysbudget.Usage {
	all := []sysbudget.Usage{s.unauthenticated.frames.usage("login_packets"), s.slotUsage()}
	all = append(all, s.oversized.Usage("one_request", s.cfg.MaxWorkBytes, 0)) // no request keeps a part of it
	all = append(all, s.pendingHandshakes.usages()...)
	all = append(all, s.brokerHandshakes.usages()...)
	all = append(all, s.largeFetches.usage("large_fetches"))
	all = append(all, s.clients.usages("client")...)
	return append(all, s.brokers.usages("broker")...)
}

// slotUsage returns the largest Route.MaxConcurrent, the most requests that count for one, and the waits for all.
func (s *Server) slotUsage() sysbudget.Usage {
	limit, used := 0, 0
	for _, r := range s.routes {
		if r != nil {
			limit = max(limit, r.MaxConcurrent)
			used = max(used, len(r.clients.handling), len(r.brokers.handling))
		}
	}
	return s.slotWaits.Usage("handlers", int64(limit), int64(used))
}

func (b *budgets) usages(of string) []sysbudget.Usage {
	fetches, limits := b.fetchResponses, b.fetchResponses.fetches
	return []sysbudget.Usage{
		b.frames.usage(of + "_requests"),
		b.work.usage(of + "_work"),
		b.responses.usage(of + "_responses"),
		fetches.usage(of + "_fetch_responses"),
		limits.fewFiles.Usage(of+"_fetch_files", limits.files, fetches.files.Load()),
		limits.busy.Usage(of+"_fetches_at_once", limits.atOnce, limits.making.Load()),
	}
}

// budgetsFor returns the budgets for a request. Requests of brokers must not wait for what clients
// use: the cluster would stop.
func (c *conn) budgetsFor(h *protocol.RequestHeader) *budgets {
	if c.listener.SASL != nil && c.session == nil {
		return &c.srv.unauthenticated
	}
	if c.follower || c.claimsBroker(h) && c.isBroker() {
		return &c.srv.brokers
	}
	return &c.srv.clients
}

// frameBudgetsFor returns the budgets for the large frame that begins with these bytes.
func (c *conn) frameBudgetsFor(head []byte) *frameBudgets {
	h, _, _ := protocol.ParseRequestHeaderReusing(head, c.request.Header.ClientID) // handleFrame reports the errors
	return &c.budgetsFor(&h).frames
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
	case protocol.ApiVersions, protocol.ListOffsets, protocol.OffsetForLeaderEpoch:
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
