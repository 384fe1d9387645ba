package server

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Ten times as many slow producers as the memory has room for are in the middle of their requests. A near producer waits
// for none of them, and they all finish afterwards.
func TestSlowProducersHoldUpNobody(t *testing.T) {
	const size, fit = 1 << 20, 7
	for _, network := range []string{"tcp", "tls"} {
		t.Run(network, func(t *testing.T) {
			h := start(t, network, Config{InFlightBytes: fit * size}, Listener{}, Route{Key: protocol.Produce, Max: 8, Handle: sink})
			request := frame(protocol.Produce, 3, 1, strings.Repeat("x", size-100))
			// With TLS, the missing bytes are fewer than crypto/tls may have read ahead.
			begin, end := request[:len(request)-10_000], request[len(request)-10_000:]
			slow := make([]net.Conn, 10*fit)
			for i := range slow {
				slow[i] = h.dial()
				write(t, slow[i], begin)
			}
			h.awaitLargeFrames(len(slow))

			near := h.dial()
			for range 10 {
				write(t, near, request)
				expect(t, near, 1, "\x00\x00\x00\x00")
			}
			if waits := h.usage("client_requests").Full; waits != 0 {
				t.Errorf("%d requests have waited for memory, want none", waits)
			}

			for _, c := range slow {
				write(t, c, end)
			}
			for _, c := range slow {
				expect(t, c, 1, "\x00\x00\x00\x00")
			}
			h.stop()
			if used := h.usage("client_requests").Used; used != 0 {
				t.Errorf("%d bytes are in use at the end, want none", used)
			}
		})
	}
}

// Slow producers have all memory that they can get for requests that no socket holds. A near producer of such requests
// waits for none of them. If one begins fast and stops, it loses its connection.
func TestFastLargeFramesPassSlowOnes(t *testing.T) {
	const size = 2 << 20
	for _, network := range []string{"tcp", "tls"} {
		t.Run(network, func(t *testing.T) {
			t.Parallel()
			h := start(t, network, Config{InFlightBytes: 7 * size}, Listener{}, Route{Key: protocol.Produce, Max: 8, Handle: sink})
			frames := h.srv.clients.frames
			frames.early.TryAcquire(frames.early.Size())
			request := frame(protocol.Produce, 3, 1, strings.Repeat("x", size-100))
			head, middle, end := request[:1000], request[1000:size*3/4], request[size*3/4:]
			slow := []net.Conn{h.dial(), h.dial()}
			for _, c := range slow {
				write(t, c, head)
			}
			patiently.Until(t, "the frames wait in their sockets", func() bool { return len(h.srv.conns.matching(collectsFrame)) == len(slow) })
			time.Sleep(2 * fastFill) // this makes them slow
			for _, c := range slow {
				write(t, c, middle)
			}
			patiently.Until(t, "the slow frames have their memory", func() bool { return frames.slow.Used() > size })

			frames.fastFillNanos.Store(int64(testWait)) // a busy host must not make the others slow
			near := h.dial()
			for range 3 {
				write(t, near, request)
				expect(t, near, 1, "\x00\x00\x00\x00")
			}
			if waits := h.usage("client_requests").Full; waits != 0 {
				t.Errorf("%d requests have waited for memory, want none", waits)
			}

			stopped := h.dial()
			write(t, stopped, request[:len(request)-len(end)])
			patiently.Until(t, "the frame that stops has its memory", func() bool { return frames.fast.Used() > 0 })
			write(t, near, request)
			expect(t, near, 1, "\x00\x00\x00\x00")
			expectClosed(t, stopped)
			for _, c := range slow {
				write(t, c, end)
				expect(t, c, 1, "\x00\x00\x00\x00")
			}
		})
	}
}

// collectsFrame reports whether the reader has left a frame in the socket.
func collectsFrame(c *conn) bool { return lowWaterOf(c) == maxInSocket }

// awaitLargeFrames waits until n connections have begun to read a large frame.
func (h *harness) awaitLargeFrames(n int) {
	h.t.Helper()
	reads := func(c *conn) bool { return c.frames.deadline.Load() != 0 }
	patiently.Until(h.t, fmt.Sprintf("%d connections read a large frame", n), func() bool { return len(h.srv.conns.matching(reads)) == n })
}

// Frames of all sizes are complete after their wait in the socket, also with further frames behind them.
func TestFramesThatWaitInTheSocket(t *testing.T) {
	for _, network := range []string{"tcp", "tls"} {
		h := start(t, network, Config{}, Listener{}, Route{Key: protocol.Produce, Max: 8, Handle: echo})
		early := h.srv.clients.frames.early
		early.TryAcquire(early.Size())
		c := h.dial()
		var bodies []string
		for size := chunkSize; size < 3*maxInSocket; size += size / 3 {
			bodies = append(bodies, strings.Repeat(string(rune('a'+len(bodies))), size))
		}
		for i, body := range bodies {
			write(t, c, frame(protocol.Produce, 3, int32(i), body))
			expect(t, c, int32(i), body)
		}
		var writer sync.WaitGroup
		writer.Go(func() {
			for i, body := range bodies {
				c.Write(frame(protocol.Produce, 3, int32(i), body)) // expect fails after an error
			}
		})
		for i, body := range bodies {
			expect(t, c, int32(i), body)
		}
		writer.Wait()
	}
}

// A frame that waits in its socket ends with its connection, and when the server drains.
func TestEndOfAFrameInTheSocket(t *testing.T) {
	for _, network := range []string{"tcp", "tls"} {
		h := start(t, network, Config{}, Listener{}, Route{Key: protocol.Produce, Max: 8, Handle: echo})
		frames := h.srv.clients.frames
		frames.early.TryAcquire(frames.early.Size())
		frames.slow.TryAcquire(frames.slow.Size())
		closed, open := h.dial(), h.dial()
		half := frame(protocol.Produce, 3, 1, strings.Repeat("x", 200<<10))[:100<<10]
		write(t, closed, half)
		write(t, open, half)
		h.awaitLargeFrames(2)
		if encrypted, ok := closed.(*tls.Conn); ok {
			closed = encrypted.NetConn()
		}
		closed.(*net.TCPConn).CloseWrite()
		h.awaitConnections(2, 1)
		ctx, cancel := context.WithTimeout(t.Context(), testWait)
		defer cancel()
		if err := h.srv.Drain(ctx); err != nil {
			t.Error(err)
		}
		if waits := h.usage("client_requests").Full; waits != 0 {
			t.Errorf("%s: %d frames have waited for memory, want none", network, waits)
		}
	}
}
