package api

import (
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/share/state"
)

// shareState handles the five requests that brokers send to a share coordinator: they initialize,
// read, write and delete the states of share-partitions, and read their summaries.
//
// The coordinator writes the states to its topic. The handler does not wait until they are replicated: a shareStateWait sends
// the response later. The connection's next request can therefore begin meanwhile. It is usually for another group.
func (h *shareGroupHandlers) shareState(ctx context.Context, r *server.Request) error {
	req, err := decode(ctx, r, maxElementsIn(len(r.Body)))
	if err != nil {
		return err
	}
	requests := state.DecodeRequest(req) // one for each share-partition
	results := make([]state.Result, len(requests))
	refusal := clusterError(r, acl.ClusterAction)
	// There is nothing to wait for if the sender lacks the right, or if the request names no share-partition.
	if refusal != nil || len(requests) == 0 {
		for i := range results {
			results[i].Err = refusal
			results[i].CompleteCount = -1 // the number of finished records in a summary; −1 means unknown
		}
		r.Respond(state.EncodeResponse(req, results, h.codes.withDescription))
		return nil
	}
	w := &shareStateWait{request: req, codes: h.codes, results: results, left: len(requests)}
	for i := range results {
		results[i].Err = kerr.NotCoordinator // stays if the wait is ended before the real result comes
	}
	for i, request := range requests {
		request.Respond = func(result state.Result) { w.complete(i, result) }
		h.states.Serve(request)
	}
	response := r.Delay(w.end) // the server calls w.end if the connection closes or the broker stops
	w.begin(response)
	return nil
}

// shareStateWait sends the response to one request. It does so when complete has been called for each share-partition, and
// begin has supplied the DelayedResponse. These calls can come in any order, and from different goroutines.
type shareStateWait struct {
	request kmsg.Request
	codes   errorCodes

	mu       sync.Mutex
	results  []state.Result // nil when the response is being sent
	left     int            // the number of results that are missing
	response *server.DelayedResponse
}

func (w *shareStateWait) complete(i int, result state.Result) {
	w.update(func() {
		w.results[i] = result
		w.left--
	})
}

func (w *shareStateWait) begin(response *server.DelayedResponse) {
	w.update(func() { w.response = response })
}

// end stops waiting for the missing results.
func (w *shareStateWait) end() { w.update(func() { w.left = 0 }) }

// update calls change under the lock, and sends the response if it is complete afterwards. It does nothing once the
// response is being sent.
func (w *shareStateWait) update(change func()) {
	w.mu.Lock()
	results := w.results
	if results == nil {
		w.mu.Unlock()
		return
	}
	change()
	ready := w.left <= 0 && w.response != nil
	if ready {
		w.results = nil
	}
	w.mu.Unlock()
	if ready {
		p := w.response.NewResponse()
		p.Buf = state.EncodeResponse(w.request, results, w.describe(p)).AppendTo(p.Buf)
		w.response.Send(p)
	}
}

// describe returns a function that converts an error to its code and message. That function also records the first error
// code in p, for the metrics.
func (w *shareStateWait) describe(p *server.Response) func(error) (int16, *string) {
	return func(err error) (int16, *string) {
		code, text := w.codes.withDescription(err)
		if p.ErrorCode == 0 {
			p.ErrorCode = code
		}
		return code, text
	}
}
