package server

import (
	"context"
	"fmt"
	"runtime/debug"

	"github.com/gracchus-mq/gracchus/protocol"
)

// responseHeader has the data that is needed to create a response to a request, also after its handler has returned.
type responseHeader struct {
	pool        *bufferPool
	lane        *lane // has the API key's memory budget; a large response counts against it while it is sent
	key         protocol.APIKey
	version     int16
	correlation int32
}

// newResponse returns a response that has its header already.
func (h *responseHeader) newResponse() *Response {
	p := newResponse(h.pool)
	p.lane = h.lane
	p.Buf = protocol.AppendResponseHeader(p.Buf, h.key, h.version, h.correlation)
	return p
}

func (r *Request) responseHeader() responseHeader {
	return responseHeader{
		pool:        r.conn.srv.pool,
		lane:        r.conn.admission.lane,
		key:         r.Header.Key,
		version:     r.Header.Version,
		correlation: r.Header.CorrelationID,
	}
}

// DelayedResponse is a place in the response queue for a response that does not exist yet. It outlives the
// handler. Meanwhile the reader goroutine continues to read from the connection.
type DelayedResponse struct {
	usage // what the request has used of its client's quotas

	header responseHeader
	conn   *conn
	slot   *QueuedResponse // the place in the queue
}

// Delay reserves a place in the response queue for a response that does not exist yet. The handler has to bound
// the memory that it keeps meanwhile.
//
// stopWaiting is called when the wait should end: the client has closed its side, the server drains, or the connection is
// closed. It may be called several times, and before Delay returns. The caller must then call Send or Drop soon, because the
// connection cannot end until one of them is called.
func (r *Request) Delay(stopWaiting func()) *DelayedResponse {
	c := r.conn
	r.Pause() // the wait does not count against the client's quota for request time
	l := &DelayedResponse{usage: r.usage, header: r.responseHeader(), conn: c}
	r.outcome = outcomeQueued
	l.slot = c.responses.pushDelayed(stopWaiting, r.timingAfterHandler())
	if c.srv.isDraining() || c.listener.isRemoved() || c.ctx.Err() != nil {
		stopWaiting() // a drain or a close may have gone through the queue before this push, and so have missed this response
	}
	return l
}

// Context returns a context that ends when the connection is closed.
func (l *DelayedResponse) Context() context.Context { return l.conn.ctx }

// NewResponse returns a response that has its header already.
func (l *DelayedResponse) NewResponse() *Response { return l.header.newResponse() }

// Send sends a response. It does not block: it writes at most what the socket takes at once, and leaves the rest in the queue.
// The caller calls either Send or Drop, and only once.
func (l *DelayedResponse) Send(p *Response) {
	l.conn.throttle(&l.usage, p) // if a quota is exceeded, this delays the next request and writes the throttle time into p
	l.slot.timing.throttleTime = l.throttleTime
	l.slot.send(p)
}

// Drop gives up the response. Call it only when the connection is closed.
func (l *DelayedResponse) Drop() { l.slot.abandon() }

// Protect wraps a function that works on the response, possibly in a goroutine of another connection.
// A panic in it ends only this connection.
func (l *DelayedResponse) Protect(f func()) func() {
	return func() {
		defer func() {
			if panicValue := recover(); panicValue != nil {
				l.conn.srv.log.Error("connection closed: handler failed",
					"client", l.conn.net.RemoteAddr().String(), "listener", l.conn.listener.Name,
					"api", l.header.key.String(), "version", l.header.version,
					"panic", fmt.Sprint(panicValue), "stack", string(debug.Stack()))
				l.conn.close()
				l.Drop()
			}
		}()
		f()
	}
}
