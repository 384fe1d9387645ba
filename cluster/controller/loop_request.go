package controller

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Goroutines other than the loop see only an activeTerm, whose context ends with the term. This file lets such goroutines have a
// request handled in the loop.

// loopRequest is an API request that the loop handles.
type loopRequest struct {
	term *activeTerm // the term that was active when the request arrived
	// handle computes the response and sends it to the caller. If it fails, the term ends,
	// and the caller gets kerr.NotController.
	handle func(t *term) error
}

// runInLoop runs handle in the loop and waits for its response. It returns
// kerr.NotController if this broker is not the controller, or if the term ends before the
// response. In the latter case handle may have finished its work all the same.
func runInLoop[A any](ctx context.Context, c *Controller, handle func(t *term) (A, error)) (response A, err error) {
	active := c.activeTerm()
	if active == nil {
		return response, kerr.NotController
	}
	responses := make(chan A, 1)
	request := &loopRequest{term: active}
	request.handle = func(t *term) error {
		if ctx.Err() != nil { // the caller has given up
			return nil
		}
		response, err := handle(t)
		if err == nil {
			responses <- response
		}
		return err
	}
	c.inbox.put(func(e *events) { e.requests = append(e.requests, request) })
	return awaitResponse(ctx, active, responses)
}

func awaitResponse[A any](ctx context.Context, active *activeTerm, responses <-chan A) (response A, err error) {
	select {
	case response = <-responses:
		return response, nil
	case <-active.ctx.Done():
		return response, kerr.NotController
	case <-ctx.Done():
		return response, context.Cause(ctx)
	}
}

func (a *activeTerm) isActive() bool { return a.ctx.Err() == nil }

// handleRequests handles requests in order of arrival. It skips requests that were made in
// an earlier term.
func (t *term) handleRequests(requests []*loopRequest) error {
	for _, r := range requests {
		if !r.term.isActive() {
			continue
		}
		if err := r.handle(t); err != nil {
			return err
		}
	}
	return nil
}
