package server

import (
	"context"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol"
)

// This file groups the budgets for memory, and chooses those of a request.

// budgets is the memory for one kind of connection. A server has three such sets: for clients, for brokers, and for connections
// that are not authenticated yet. They are separate so that one kind cannot take the memory of another.
type budgets struct {
	frames frameBudgets
	work   *budget.Weighted // for requests that are being handled

	// These two are nil for unauthenticated connections. Responses to such connections count against the clients' budgets.
	responses      *responseBudget // for responses without records
	fetchResponses *responseBudget // for responses with records
}

func newBudgets(cfg *Config) budgets {
	// Responses with records have two further limits: the files that they keep open, and how many are built at the same time.
	limits := &fetchLimits{maxFiles: int64(cfg.FetchResponseFiles), maxBuilding: int64(cfg.FetchesAtOnce)}
	return budgets{
		frames:         newFrameBudgets(cfg.InFlightBytes),
		work:           budget.NewWeighted(cfg.WorkBytes),
		responses:      newResponseBudget(cfg.ResponseBytes, nil),
		fetchResponses: newResponseBudget(cfg.FetchResponseBytes, limits),
	}
}

// budgetsFor returns the budgets for a request.
func (p *peer) budgetsFor(ctx context.Context, h *protocol.RequestHeader) *budgets {
	if p.listener.SASL != nil && p.session == nil { // the SASL login is not complete
		return &p.srv.unauthenticated
	}
	if p.isBrokersRequest(ctx, h) {
		return &p.srv.brokers
	}
	return &p.srv.clients
}

// frameBudgetsFor returns the budgets for the large frame that begins with the given bytes.
func (c *conn) frameBudgetsFor(firstBytes []byte) *frameBudgets {
	header := c.headerOf(firstBytes)
	return &c.peer.budgetsFor(c.ctx, &header).frames
}
