package server

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/inproc"
	"github.com/gracchus-mq/gracchus/protocol"
)

// fewDescriptors lends a fixed number of descriptors.
type fewDescriptors struct {
	limit int64
	lent  atomic.Int64
}

func (d *fewDescriptors) Borrow() bool {
	if d.lent.Add(1) > d.limit {
		d.lent.Add(-1)
		return false
	}
	return true
}
func (d *fewDescriptors) Return()         { d.lent.Add(-1) }
func (d *fewDescriptors) CloseIdle() bool { return false }

// Without a descriptor a client waits, and another broker takes the place of the idlest client.
func TestConnectionsWaitForDescriptors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		descriptors, logs := &fewDescriptors{limit: 2}, &logBuffer{}
		clients, brokers := inproc.Listen("clients"), inproc.Listen("brokers")
		srv, err := New(Config{Descriptors: descriptors, Log: slog.New(slog.NewTextHandler(logs, nil))}, []Route{echoRoute()},
			[]Listener{{Listener: clients, Name: "CLIENTS"}, {Listener: brokers, Name: "BROKERS", InterBroker: true}})
		if err != nil {
			t.Fatal(err)
		}
		if err := srv.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		dial := func(l *inproc.Listener) net.Conn {
			c, err := l.Dial(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { c.Close() })
			return c
		}
		use := func(c net.Conn) net.Conn {
			write(t, c, frame(protocol.Metadata, 1, 1, "x"))
			expect(t, c, 1, "x")
			time.Sleep(time.Second)
			return c
		}
		first, second := use(dial(clients)), use(dial(clients))
		third := dial(clients)
		time.Sleep(5 * time.Second)
		if open, lines := len(srv.conns.all()), strings.Count(logs.String(), "new connections wait"); open != 2 || lines != 1 {
			t.Errorf("%d connections are served and %d lines were logged, want 2 and 1", open, lines)
		}
		first.Close()
		use(third)

		use(dial(brokers))
		expectClosed(t, second)
		use(third)

		dial(clients) // still waits at the stop
		synctest.Wait()
		if err := srv.Stop(context.Background()); err != nil || descriptors.lent.Load() != 0 {
			t.Errorf("after the stop: error %v, %d descriptors were not returned", err, descriptors.lent.Load())
		}
	})
}

// Connections that are refused return their descriptor, at once or when they are closed.
func TestRefusedConnectionsReturnDescriptors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		descriptors := &fewDescriptors{limit: 1}
		h := start(t, "pipe", Config{Descriptors: descriptors, Limits: Limits{MaxPerIP: -1}}, Listener{}, echoRoute())
		for range 3 {
			expectClosed(t, h.dial())
		}
		synctest.Wait()
		if !descriptors.Borrow() {
			t.Fatal("a refused connection has kept its descriptor")
		}
		c, other := net.Pipe()
		defer other.Close()
		refused := &refusedConn{Conn: c, descriptors: descriptors}
		h.srv.refused.closeAfter(refused, time.Second)
		time.Sleep(2 * time.Second)
		if refused.Close(); descriptors.lent.Load() != 0 {
			t.Errorf("%d descriptors are lent after two calls of Close, want 0", descriptors.lent.Load())
		}
	})
}
