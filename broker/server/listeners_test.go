package server

import (
	"context"
	"net"
	"testing"

	"github.com/gracchus-mq/gracchus/internal/sys/inproc"
	"github.com/gracchus-mq/gracchus/protocol"
)

// Listeners come and go while others serve. A client of a removed one gets the response to the request that
// was read.
func TestListenersChange(t *testing.T) {
	onEach(t, func(t *testing.T, network string) {
		hold, queued := holdRoute()
		h := start(t, network, Config{}, Listener{}, hold, echoRoute())
		stays := h.dial()
		extra := inproc.Listen("extra")
		if err := h.srv.Add(Listener{Listener: extra, Name: "EXTRA"}); err != nil {
			t.Fatal(err)
		}
		dial := func() net.Conn {
			c, err := extra.Dial(context.Background())
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { c.Close() })
			return c
		}
		busy, idle := dial(), dial()
		write(t, idle, frame(protocol.Metadata, 1, 1, "x"))
		expect(t, idle, 1, "x")
		write(t, busy, frame(protocol.Produce, 3, 2, "y"))
		s := <-queued

		h.srv.Remove(extra)
		expectClosed(t, idle)
		if c, err := extra.Dial(context.Background()); err == nil {
			expectClosed(t, c)
		}
		s.Release()
		expect(t, busy, 2, "y")
		expectClosed(t, busy)
		write(t, stays, frame(protocol.Metadata, 1, 3, "z"))
		expect(t, stays, 3, "z")
		h.srv.Remove(extra) // is gone already

		h.stop()
		if err := h.srv.Add(Listener{Listener: extra, Name: "EXTRA"}); err == nil {
			t.Error("a server that has stopped takes a listener")
		}
	})
}
