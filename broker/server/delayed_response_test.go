package server

import (
	"bytes"
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// waiter is a handler like that of Fetch: it responds later, and passes the delayed response to the
// test.
type waiter struct {
	delayed chan *DelayedResponse
	ends    atomic.Int32
}

func laterRoute() (Route, *waiter) {
	w := &waiter{delayed: make(chan *DelayedResponse, 100)}
	return Route{Key: protocol.Fetch, Max: 4, Handle: func(_ context.Context, r *Request) error {
		r.ReleaseBody()
		w.delayed <- r.Delay(func() { w.ends.Add(1) })
		return nil
	}}, w
}

func deliver(l *DelayedResponse, body string) {
	p := l.NewResponse()
	p.Buf = append(p.Buf, body...)
	l.Send(p)
}

func TestDelayedResponse(t *testing.T) {
	onEach(t, func(t *testing.T, network string) {
		route, w := laterRoute()
		h := start(t, network, Config{}, Listener{}, route, echoRoute())
		c := h.dial()
		for i := range int32(3) {
			write(t, c, frame(protocol.Fetch, 4, i, "8 bytes."))
			deliver(<-w.delayed, "now")
			expect(t, c, i, "now")
		}
		// Other requests wait until the response was sent.
		write(t, c, frame(protocol.Fetch, 4, 3, "8 bytes."))
		write(t, c, frame(protocol.Metadata, 1, 4, "next"))
		deliver(<-w.delayed, "now")
		expect(t, c, 3, "now")
		expect(t, c, 4, "next")
		if n := w.ends.Load(); n != 0 {
			t.Errorf("%d responses were requested, want none", n)
		}
	})
}

// Sending a delayed response does not block on a client that does not read. The rest is sent when the
// client reads again.
func TestDelayedResponseToSlowReader(t *testing.T) {
	route, w := laterRoute()
	h := start(t, "tcp", Config{}, Listener{}, route, echoRoute())
	c := h.dial()
	write(t, c, append(frame(protocol.Fetch, 4, 1, ""), frame(protocol.Metadata, 1, 2, "next")...))
	l := <-w.delayed
	p := l.NewResponse()
	body := bytes.Repeat([]byte("0123456789abcdef"), 20<<20/16) // more than the socket buffers take
	p.Buf = append(p.Buf, body...)
	l.Send(p)
	if _, got := read(t, c); got != string(body) {
		t.Errorf("%d bytes arrived, want the %d that were sent", len(got), len(body))
	}
	expect(t, c, 2, "next")
}

// The server ends the wait when the client closes its side, the broker drains, or the connection is
// closed.
func TestLaterIsAskedFor(t *testing.T) {
	for name, end := range map[string]func(h *harness, c net.Conn){
		"the client closes":     func(_ *harness, c net.Conn) { c.Close() },
		"the broker drains":     func(h *harness, _ net.Conn) { go h.srv.Drain(context.Background()) },
		"the broker stops":      func(h *harness, _ net.Conn) { go h.srv.Stop(context.Background()) },
		"the client closes, in": func(_ *harness, c net.Conn) { c.(*net.TCPConn).CloseWrite() },
	} {
		t.Run(name, func(t *testing.T) {
			ended, delayed := make(chan struct{}, 10), make(chan *DelayedResponse, 1)
			h := start(t, "tcp", Config{}, Listener{}, Route{Key: protocol.Fetch, Max: 4, Handle: func(_ context.Context, r *Request) error {
				delayed <- r.Delay(func() { ended <- struct{}{} })
				return nil
			}})
			c := h.dial()
			write(t, c, frame(protocol.Fetch, 4, 1, ""))
			l := <-delayed
			end(h, c)
			<-ended
			if l.Context().Err() != nil {
				l.Drop()
				return
			}
			deliver(l, "in time")
			if name == "the client closes, in" || name == "the broker drains" {
				expect(t, c, 1, "in time")
				expectClosed(t, c)
			}
		})
	}
}

// A delayed response that begins during a drain is ended at once.
func TestLaterWhileDraining(t *testing.T) {
	gate, came := make(chan struct{}), make(chan struct{})
	h := start(t, "tcp", Config{}, Listener{}, Route{Key: protocol.Fetch, Max: 4, Handle: func(_ context.Context, r *Request) error {
		close(came)
		<-gate
		var ended atomic.Bool // Delay and the drain may both end it
		l := r.Delay(func() { ended.Store(true) })
		if !ended.Load() {
			t.Error("nobody has requested the delayed response")
		}
		deliver(l, "bye")
		return nil
	}})
	c := h.dial()
	write(t, c, frame(protocol.Fetch, 4, 1, ""))
	<-came
	drained := make(chan error, 1)
	go func() { drained <- h.srv.Drain(t.Context()) }()
	<-h.srv.draining
	close(gate)
	expect(t, c, 1, "bye")
	if err := <-drained; err != nil {
		t.Error(err)
	}
}

// A large frame behind a delayed response takes no memory of others.
func TestLargeFrameWaitsForItsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		route, w := laterRoute()
		echo := echoRoute()
		const budget = 1 << 20
		h := start(t, "pipe", Config{InFlightBytes: budget}, Listener{}, route, echo)
		c := h.dial()
		large := strings.Repeat("x", budget/2)
		go func() {
			write(t, c, append(frame(protocol.Fetch, 4, 1, ""), frame(protocol.Metadata, 1, 2, large)...))
		}()
		l := <-w.delayed
		synctest.Wait()
		if h.srv.clients.frames.inUse() != 0 {
			t.Error("a frame that waits for memory already holds some")
		}
		deliver(l, "now")
		expect(t, c, 1, "now")
		expect(t, c, 2, large)
	})
}

// A panic while a delayed response is made ends only this connection.
func TestPanicLater(t *testing.T) {
	route, w := laterRoute()
	h := start(t, "tcp", Config{}, Listener{}, route, echoRoute())
	c, other := h.dial(), h.dial()
	write(t, c, frame(protocol.Fetch, 4, 1, ""))
	(<-w.delayed).Protect(func() { panic("no such luck") })()
	expectClosed(t, c)
	write(t, other, frame(protocol.Metadata, 1, 2, "still here"))
	expect(t, other, 2, "still here")
	h.expectOneLine("no such luck", "api=Fetch", "stack=")
}

// Stop waits for goroutines that work on delayed responses, which still use the logs.
func TestStopWaitsForResponses(t *testing.T) {
	ended, delayed := make(chan struct{}), make(chan *DelayedResponse, 1)
	end := sync.OnceFunc(func() { close(ended) }) // it may be called again
	h := start(t, "tcp", Config{}, Listener{}, Route{Key: protocol.Fetch, Max: 4, Handle: func(_ context.Context, r *Request) error {
		delayed <- r.Delay(end)
		return nil
	}})
	c := h.dial()
	write(t, c, frame(protocol.Fetch, 4, 1, ""))
	l := <-delayed
	stopped := make(chan error, 1)
	go func() { stopped <- h.srv.Stop(context.Background()) }()
	<-ended
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if err := h.srv.Stop(ctx); err == nil { // what must not happen has no event to wait for
		t.Error("Stop returned before the last response")
	}
	l.Drop()
	if err := <-stopped; err != nil {
		t.Error(err)
	}
}

// More reports bytes that were read together with the request.
func TestMore(t *testing.T) {
	more := make(chan bool, 3)
	h := start(t, "tcp", Config{}, Listener{}, Route{Key: protocol.Metadata, Max: 4, Handle: func(ctx context.Context, r *Request) error {
		more <- r.More()
		return echo(ctx, r)
	}})
	c := h.dial()
	write(t, c, append(frame(protocol.Metadata, 1, 1, "a"), frame(protocol.Metadata, 1, 2, "b")...))
	expect(t, c, 1, "a")
	expect(t, c, 2, "b")
	write(t, c, frame(protocol.Metadata, 1, 3, strings.Repeat("c", 100<<10)))
	read(t, c)
	if a, b, large := <-more, <-more, <-more; !a || b || large {
		t.Errorf("More returned %v, %v, and %v after a large frame; want true, false and false", a, b, large)
	}
}
