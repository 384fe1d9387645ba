package api

import (
	"context"

	"github.com/gracchus-mq/gracchus/broker/internal/faults"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/protocol/fault"
)

// faultable is a request that may meet the faults of a test (see package protocol/fault). Its handler asks for a refusal before it
// carries out a part of the request. It notes the parts that it has carried out, and gives the response an interceptor, a function with
// which the server can lose or delay it.
//
// It outlives the handler if the response is delayed. One goroutine uses it at a time.
type faultable struct {
	list     *faults.List
	ctx      context.Context // ends with the connection
	clientID string
	group    string
	stopping <-chan struct{}

	refusedBy  *fault.Fault    // kept for the further parts, so that a request counts as one hit
	carriedOut []fault.Request // the parts of the request; acknowledgements in a ShareFetch count as a ShareAcknowledge
}

// newFaultable returns nil if faults are off, or do not apply to the sender. That check is all that faults cost a usual broker.
func newFaultable(ctx context.Context, list *faults.List, r *server.Request, group string) *faultable {
	if list == nil || r.BetweenBrokers() || protocol.IsConsole(r.Header.ClientID) {
		return nil
	}
	return &faultable{list: list, ctx: ctx, clientID: r.Header.ClientID, group: group, stopping: r.Draining()}
}

// admit decides about the part of the request that concerns these topics. It returns the error of a fault that refuses that part.
// Otherwise it notes that the part is carried out.
func (f *faultable) admit(key protocol.APIKey, topics ...string) error {
	part := f.part(key, topics)
	if f.refusedBy == nil {
		f.refusedBy = f.list.Refusal(f.ctx, part)
	}
	if f.refusedBy != nil && f.refusedBy.Selects(part) {
		return apierror.New(f.refusedBy.Refusal(key), "The fault %s of a test has refused the request.", f.refusedBy.ID)
	}
	f.noteCarriedOut(key, topics...)
	return nil
}

func (f *faultable) noteCarriedOut(key protocol.APIKey, topics ...string) {
	f.carriedOut = append(f.carriedOut, f.part(key, topics))
}

func (f *faultable) part(key protocol.APIKey, topics []string) fault.Request {
	return fault.Request{Key: key, ClientID: f.clientID, Group: f.group, Topics: topics}
}

// interceptor returns what loses or delays the response, or nil if no fault selects it. A response with an error is left alone,
// because its request may not have been carried out.
func (f *faultable) interceptor() server.Interceptor {
	if !f.list.MayDisturb(f.carriedOut) {
		return nil
	}
	return func(errorCode int16) (lose bool) {
		return errorCode == 0 && f.list.Disturb(f.ctx, f.stopping, f.carriedOut)
	}
}
