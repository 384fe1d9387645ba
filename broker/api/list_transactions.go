package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/namepattern"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/txn"
)

func (h *txnHandlers) listTransactions(
	ctx context.Context, r *server.Request, req *kmsg.ListTransactionsRequest, resp *kmsg.ListTransactionsResponse,
) error {
	const anyDuration = -1
	filter := txn.ListFilter{ProducerIDs: req.ProducerIDFilters, AnyState: len(req.StateFilters) == 0, LongerMS: anyDuration}
	if r.Header.Version >= 1 { // version 1 has added the filter for transactions that run longer than some time
		filter.LongerMS = req.DurationFilterMillis
	}
	for _, name := range req.StateFilters {
		if s, known := txn.ParseState(name); known {
			filter.States = append(filter.States, s)
		} else {
			resp.UnknownStateFilters = append(resp.UnknownStateFilters, name)
		}
	}
	matches, err := compileIDPattern(req.TransactionalIDPattern)
	if err != nil {
		*resp = kmsg.ListTransactionsResponse{ErrorCode: h.codes.of(err)}
		return nil
	}
	list, err := h.txns.List(filter)
	if err == nil {
		// If this broker was elected for a partition of the transaction log and has not taken it over yet, the list lacks that
		// partition's ids. The error tells the client so. The ids that were found are sent with it.
		err = checkNoElection(h.replicas, protocol.TransactionStateTopic)
	}
	resp.ErrorCode = h.codes.of(err)
	visible := authorizeAll(r, acl.Describe, acl.TransactionalID, list, func(t *txn.ListedTransaction) string { return t.ID })
	for _, t := range allowedOf(list, visible) {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if !matches(t.ID) {
			continue
		}
		resp.TransactionStates = append(resp.TransactionStates, kmsg.ListTransactionsResponseTransactionState{
			TransactionalID: t.ID, ProducerID: t.ProducerID, TransactionState: t.State.String(),
		})
	}
	return nil
}

// compileIDPattern returns a function that reports whether a whole id matches an RE2 pattern. All ids
// match a pattern that is null or empty. The error is kerr.InvalidRegularExpression.
func compileIDPattern(pattern *string) (func(id string) bool, error) {
	if pattern == nil || *pattern == "" {
		return func(string) bool { return true }, nil
	}
	whole, err := namepattern.Compile(*pattern)
	if err != nil {
		return nil, kerr.InvalidRegularExpression
	}
	return whole.MatchString, nil
}
