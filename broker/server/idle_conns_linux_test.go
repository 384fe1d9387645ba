package server

import (
	"context"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
)

// onSockets runs a test on a server that treats even one connection as many.
func onSockets(t *testing.T, l Listener, f func(t *testing.T, h *harness), routes ...Route) {
	for _, network := range []string{"tcp", "tls"} {
		t.Run(network, func(t *testing.T) {
			h := start(t, network, Config{}, l, routes...)
			h.srv.idle.endReadersAbove.Store(0)
			f(t, h)
			h.stop()
			if logs := h.logs.String(); logs != "" {
				t.Errorf("the server has logged %s", logs)
			}
		})
	}
}

func (h *harness) idleCount() int {
	h.srv.idle.mu.Lock()
	defer h.srv.idle.mu.Unlock()
	return len(h.srv.idle.conns)
}

// passIdleTime does what a sweep does after idleAfter.
func (h *harness) passIdleTime() { h.srv.endIdleReaders(time.Now().Add(2 * idleAfter)) }

// makeIdle waits until the only connection has no reader.
func (h *harness) makeIdle() {
	h.t.Helper()
	patiently.Until(h.t, "the connection is idle", func() bool {
		h.passIdleTime()
		return h.idleCount() == 1
	})
}

func (h *harness) expectNoConnections() {
	h.t.Helper()
	patiently.Until(h.t, "no connection is left", func() bool { return len(h.srv.conns.all()) == 0 && h.idleCount() == 0 })
}

func expectEcho(t *testing.T, c net.Conn, body string) {
	t.Helper()
	write(t, c, frame(protocol.Metadata, 1, 1, body))
	expect(t, c, 1, body)
}

func TestManyIdleConnectionsNeedNoGoroutines(t *testing.T) {
	h := start(t, "tcp", Config{}, Listener{}, echoRoute())
	var conns []net.Conn
	for range manyConns {
		conns = append(conns, h.dial())
		expectEcho(t, conns[len(conns)-1], "first")
	}
	h.passIdleTime()
	for _, c := range conns {
		expectEcho(t, c, "second")
		expectEcho(t, c, "third")
	}
	h.srv.idle.mu.Lock()
	if h.srv.idle.poller != nil {
		t.Error("a server with few connections has ended a reader")
	}
	h.srv.idle.mu.Unlock()

	conns = append(conns, h.dial())
	expectEcho(t, conns[manyConns], "first")
	patiently.Until(t, "the new connection is idle at once", func() bool { return h.idleCount() >= 1 })
	patiently.Until(t, "only the acceptor, the sweep and the poller run", func() bool {
		h.passIdleTime()
		return h.srv.running.Load() == 3+1 // one more counts until Stop
	})
	for _, c := range conns { // more than the poller takes at once
		write(t, c, frame(protocol.Metadata, 1, 2, "again"))
	}
	for _, c := range conns {
		expect(t, c, 2, "again")
	}
}

func TestIdleConnectionGoesOn(t *testing.T) {
	onSockets(t, Listener{SASL: plainMechanisms()}, func(t *testing.T, h *harness) {
		c := h.dial()
		authenticateAlice(t, c)
		for _, size := range []int{0, 100, chunkSize, 1 << 20, 0} {
			h.makeIdle()
			write(t, c, append(frame(protocol.Metadata, 1, 1, strings.Repeat("x", size)), frame(protocol.Metadata, 1, 2, "")...))
			expect(t, c, 1, "User:alice")
			expect(t, c, 2, "User:alice")
		}
	}, whoRoute())
}

func TestIdleConnectionReauthenticates(t *testing.T) {
	mechanisms := plainMechanisms()
	mechanisms.maxSession = time.Hour
	onSockets(t, Listener{SASL: mechanisms}, func(t *testing.T, h *harness) {
		c := h.dial()
		authenticateAlice(t, c)
		h.makeIdle()
		// The reader may end after the first request, but not in the middle of the exchange that follows it.
		write(t, c, append(frame(protocol.Metadata, 1, 1, "first"), sized(shakeHands(1, "PLAIN"))...))
		expect(t, c, 1, "first")
		responseOf(t, c, 1, kmsg.NewPtrSASLHandshakeResponse())
		h.passIdleTime()
		write(t, c, sized(authenticate(1, "\x00alice\x00alice1")))
		if got := responseOf(t, c, 1, kmsg.NewPtrSASLAuthenticateResponse()); got.ErrorCode != 0 {
			t.Fatalf("authenticate: %+v", got)
		}
		h.makeIdle()
		expectEcho(t, c, "still there")
	}, echoRoute())
}

func TestIdleConnectionSendsQueuedResponse(t *testing.T) {
	hold, queued := holdRoute()
	onSockets(t, Listener{}, func(t *testing.T, h *harness) {
		c := h.dial()
		write(t, c, frame(protocol.Produce, 3, 1, "late"))
		held := <-queued
		h.makeIdle()
		held.Release()
		expect(t, c, 1, "late")
	}, hold)
}

func TestIdleConnectionEnds(t *testing.T) {
	for name, end := range map[string]func(*testing.T, *harness, net.Conn){
		"by the client": func(_ *testing.T, _ *harness, c net.Conn) { c.Close() },
		"right after a request": func(t *testing.T, _ *harness, c net.Conn) {
			write(t, c, frame(protocol.Metadata, 1, 2, "last"))
			c.(interface{ CloseWrite() error }).CloseWrite()
			expect(t, c, 2, "last")
			expectClosed(t, c)
		},
		"by a limit": func(t *testing.T, h *harness, c net.Conn) {
			h.srv.conns.closeIdlest()
			expectClosed(t, c)
		},
		"with its listener": func(t *testing.T, h *harness, c net.Conn) {
			h.srv.Remove(h.srv.allListeners()[0].Listener)
			expectClosed(t, c)
		},
		"by a drain": func(t *testing.T, h *harness, c net.Conn) {
			ctx, cancel := context.WithTimeout(context.Background(), testWait)
			defer cancel()
			if err := h.srv.Drain(ctx); err != nil {
				t.Error(err)
			}
			expectClosed(t, c)
		},
		"by a stop": func(t *testing.T, h *harness, c net.Conn) {
			h.stop()
			expectClosed(t, c)
		},
	} {
		t.Run(name, func(t *testing.T) {
			onSockets(t, Listener{}, func(t *testing.T, h *harness) {
				c := h.dial()
				expectEcho(t, c, "first")
				h.makeIdle()
				end(t, h, c)
				h.expectNoConnections()
			}, echoRoute())
		})
	}
}

// A sweep can interrupt a reader at any point: in a frame, in a handler, or while the server drains.
func TestInterruptedReadersLoseNothing(t *testing.T) {
	onSockets(t, Listener{}, func(t *testing.T, h *harness) {
		done := make(chan struct{})
		var sweeps sync.WaitGroup
		defer sweeps.Wait()
		defer close(done)
		sweeps.Go(func() {
			for {
				select {
				case <-done:
					return
				case <-time.After(20 * time.Microsecond):
					h.passIdleTime()
				}
			}
		})
		c := h.dial()
		for i := range 200 {
			body := strings.Repeat("x", i*i)
			request := frame(protocol.Metadata, 1, int32(i), body)
			cut := 1 + i*i*i%(len(request)-1)
			write(t, c, request[:cut])
			h.passIdleTime()
			write(t, c, request[cut:])
			expect(t, c, int32(i), body)
		}
		ctx, cancel := context.WithTimeout(context.Background(), testWait)
		defer cancel()
		if err := h.srv.Drain(ctx); err != nil {
			t.Error(err)
		}
		expectClosed(t, c)
	}, echoRoute())
}
