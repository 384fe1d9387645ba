package api

import (
	"context"
	"log/slog"
	"net/netip"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/security/audit"
)

// The files audit*.go write the changes of requests to the audit log. Each API that changes something has a "describer". It reads
// the old state, runs the handler, and describes what the response says has happened. It never changes the response.

// auditor has the describers as its methods. It is safe for concurrent use.
type auditor struct{ *Deps }

// describer is the type of the describers. It calls run exactly once, and returns its error.
type describer[Q kmsg.Request, S kmsg.Response] func(ctx context.Context, r *server.Request, req Q, resp S, run runHandler) error

// runHandler runs the handler of a request, which fills in the response. After an error, the response is incomplete.
type runHandler func(context.Context) error

// audited wraps a handler whose request changes something. Without an audit log, it returns the handler itself.
func audited[Q kmsg.Request, S kmsg.Response](
	h *handlerSet, describe describer[Q, S], handle func(context.Context, *server.Request, Q, S) error,
) func(context.Context, *server.Request, Q, S) error {
	if h.audit.Audit == nil {
		return handle
	}
	return func(ctx context.Context, r *server.Request, req Q, resp S) error {
		if isUsualWork(r, req) {
			return handle(ctx, r, req, resp)
		}
		return describe(ctx, r, req, resp, func(ctx context.Context) error { return handle(ctx, r, req, resp) })
	}
}

// isUsualWork reports whether a request is a member's commit or a coordinator's markers. These are too frequent for the audit log.
func isUsualWork(r *server.Request, req kmsg.Request) bool {
	switch req := req.(type) {
	case *kmsg.OffsetCommitRequest:
		return req.Generation >= 0
	case *kmsg.WriteTxnMarkersRequest:
		return isFromTxnCoordinator(r)
	}
	return false
}

// record writes a change that the sender of a request has made.
func (a auditor) record(r *server.Request, c audit.Change) {
	if a.Audit == nil {
		return
	}
	a.Audit.RecordChange(&audit.Author{
		Principal: r.Principal,
		Host:      r.ClientHost,
		Browser:   browserOf(r),
		ClientID:  r.Header.ClientID,
		Listener:  r.Listener.Name,
		API:       r.Header.Key,
	}, &c)
}

// browserOf returns the address of the console's user, or "" if the request does not come from a console. Any client can
// use the console's client id, so it counts only on the hosts of brokers.
func browserOf(r *server.Request) string {
	address, claimsConsole := strings.CutPrefix(r.Header.ClientID, protocol.ConsoleActionClientPrefix)
	if !claimsConsole {
		return ""
	}
	if _, err := netip.ParseAddr(address); err != nil || !r.FromBrokerHost() {
		return ""
	}
	return address
}

func newChange(resource string, code int16, message *string, values ...audit.Value) audit.Change {
	c := audit.Change{Resource: resource, Values: values, Result: audit.Done}
	if code == 0 {
		return c
	}
	c.Error = kerr.TypedErrorForCode(code).Message
	c.Reason = text.OrEmpty(message)
	c.Result = audit.Refused
	switch code {
	case kerr.RequestTimedOut.Code, kerr.UnknownServerError.Code, kerr.BrokerNotAvailable.Code, kerr.KafkaStorageError.Code,
		kerr.CoordinatorNotAvailable.Code, kerr.NotEnoughReplicasAfterAppend.Code: // these can come after the write
		c.Result = audit.Unconfirmed
	}
	return c
}

// codeAndMessage is like errorCodes.withMessage, but does not log an unknown error, which the handler does.
func codeAndMessage(err error) (int16, *string) {
	return errorCodes{log: slog.New(slog.DiscardHandler)}.withMessage(err)
}

// These texts stand in for values.
const (
	hiddenValue = "[hidden]"
	noValue     = "(none)"
)

func oldValue(name, value string) audit.Value { return audit.Value{Name: name, Old: &value} }
func newValue(name, value string) audit.Value { return audit.Value{Name: name, New: &value} }

func decimal[N int | int16 | int32 | int64](n N) string { return strconv.FormatInt(int64(n), 10) }

func resourceName(t acl.ResourceType, name string) string { return t.String() + ":" + name }

func partitionResource(tp protocol.TopicPartition) string { return "Partition:" + tp.String() }
