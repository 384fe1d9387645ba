package server

import (
	"fmt"
	"runtime/debug"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

func (c *conn) handleFrame(frame []byte) error {
	h, body, err := protocol.ParseRequestHeaderReusing(frame, c.request.Header.ClientID)
	if err != nil {
		return &frameError{err.Error()}
	}
	// A client must authenticate again before its SASL session expires (KIP-368). hasExpiry is false for a nil session.
	if c.peer.session.hasExpiry() {
		switch c.peer.session.classifyRequest(h.Key, time.Now()) {
		case reauthenticate:
			if err := c.responses.waitEmpty(); err != nil {
				return err
			}
			return c.authenticate(frame)
		case sessionEnded:
			c.srv.log.Debug("the client has not re-authenticated in time", "client", c.net.RemoteAddr().String(), "listener", c.listener.Name)
			return errClosed
		}
	}
	// A probe bypasses the limits and waits below.
	if probe := c.srv.cfg.Probe; probe.accepts(c, h, body) {
		err := probe.serve(c, h, body)
		c.countRequest(&h, len(frame)) // afterwards, because it may wait for a lock
		return err
	}
	route := c.srv.routes.find(int16(h.Key))
	if err := c.checkServed(route, &h); err != nil {
		return err
	}
	if h.Key == protocol.Produce && !c.peer.produced.Load() {
		c.peer.produced.Store(true)
	}
	queueEmpty := c.responses.empty()
	if !queueEmpty && !c.mayRunBeforeEarlierResponses(route) {
		if err := c.responses.waitEmpty(); err != nil {
			return err
		}
		queueEmpty = true
	}
	// A client that exceeds its quota must pause. A response that was sent after this frame was read may have started such a pause.
	if err := c.waitThrottled(); err != nil {
		return err
	}
	if err := c.admission.enter(c, route, c.peer.budgetsFor(c.ctx, &h), len(frame)); err != nil {
		return err
	}
	c.countRequest(&h, len(frame))
	c.request = Request{
		Header:     h,
		Body:       body,
		Listener:   c.listener,
		ClientHost: c.peer.host,
		Principal:  c.peer.principal,
		conn:       c,
		route:      route,
		size:       len(frame),
	}
	c.peer.updateRights() // before usageOf, which needs the rights to decide whether the request counts against a quota
	c.request.usage = c.usageOf(&c.request)
	c.request.begin()
	if c.srv.logsRequests() {
		defer c.logRequest(time.Now(), h, len(frame))
	}
	if err := c.handle(&c.request); err != nil {
		return err
	}
	if c.auth != nil { // the client is authenticating, so this is ApiVersions, whose result decides which request may follow
		c.auth.state.noteVersionsResponse(c.request.response)
	}
	return c.respond(&c.request, queueEmpty) // with an empty queue, respond can write directly to the socket
}

// mayRunBeforeEarlierResponses reports whether a request can be handled while responses to earlier ones are outstanding. Its route
// must allow that, and the previous request, which is still in c.request, must have the same API key.
func (c *conn) mayRunBeforeEarlierResponses(route *Route) bool {
	return route != nil && route.Overlap && c.request.Header.Key == route.Key
}

// checkServed returns an error unless this connection serves the request's key and version. route is nil for an unknown key.
func (c *conn) checkServed(route *Route, h *protocol.RequestHeader) error {
	if route == nil {
		return &frameError{fmt.Sprintf("%s (key %d, version %d) is not served", h.Key, int16(h.Key), h.Version)}
	}
	supported := route.Min <= h.Version && h.Version <= route.Max
	if !supported && !route.AnyVersion {
		return &frameError{fmt.Sprintf("%s version %d is not served, only %d to %d", h.Key, h.Version, route.Min, route.Max)}
	}
	if route.InterBroker && !c.peer.servesBrokers(c.ctx) {
		return &frameError{fmt.Sprintf("%s is for brokers and not served on listener %s", h.Key, c.listener.Name)}
	}
	return nil
}

// handle runs the handler. A panic in it ends only this connection.
func (c *conn) handle(r *Request) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = &panicError{value: p, stack: debug.Stack()}
		}
	}()
	return r.route.Handle(c.ctx, r)
}

type panicError struct {
	value any
	stack []byte
}

func (e *panicError) Error() string { return fmt.Sprintf("panic: %v", e.value) }
