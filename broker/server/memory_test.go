package server

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// If the responses exceed the limit, the server closes connections that do not read theirs, the
// oldest first, until half of the budget is free. The requests of others are then served.
func TestUnreadResponsesAreShed(t *testing.T) {
	large := Route{Key: protocol.Metadata, Max: 4, Handle: func(_ context.Context, r *Request) error {
		p := r.NewResponse()
		p.Buf = append(p.Buf, make([]byte, 60<<10)...)
		r.Send(p)
		return nil
	}}
	synctest.Test(t, func(t *testing.T) {
		own := large
		own.Key = protocol.ListOffsets
		h := start(t, "pipe", Config{ResponseBytes: 300 << 10}, Listener{}, large, own)
		expectResponse := func(c net.Conn) {
			t.Helper()
			if _, body := read(t, c); len(body) != 60<<10 {
				t.Errorf("a response of %d bytes, want %d", len(body), 60<<10)
			}
		}
		known := h.dial()
		write(t, known, frame(protocol.Metadata, 1, 1, ""))
		expectResponse(known)
		var unread [3]net.Conn
		for i := range unread {
			unread[i] = h.dial()
			write(t, unread[i], frame(protocol.Metadata, 1, 1, ""))
			synctest.Wait()
			time.Sleep(time.Second)
		}
		begin := time.Now()
		write(t, known, frame(protocol.Metadata, 1, 1, ""))
		expectResponse(known)
		if took := time.Since(begin); took > 0 {
			t.Errorf("a client that reads its responses waited %v", took)
		}
		other := h.dial()
		write(t, other, frame(protocol.ListOffsets, 1, 1, ""))
		expectResponse(other)
		if took := time.Since(begin); took > 0 {
			t.Errorf("a request of another key waited %v", took)
		}
		other = h.dial()
		write(t, other, frame(protocol.Metadata, 1, 1, "")) // has to wait
		expectResponse(other)
		if took := time.Since(begin); took < stalledAfter || took > stalledAfter+2*responsePoll {
			t.Errorf("the request waited %v, want about %v", took, stalledAfter)
		}
		expectClosed(t, unread[0])
		expectClosed(t, unread[1])
		expectResponse(unread[2])
		synctest.Wait()
		if n := strings.Count(h.logs.String(), "responses are not read"); n != 2 {
			t.Errorf("%d log lines about unread responses, want 2:\n%s", n, h.logs)
		}
	})
}

// Large responses count while they are made, so that not every connection can make one at the same
// time. If that takes long, others do not wait for it.
func TestLargeResponsesAreMadeInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const atOnce, all = 9, 24
		begun, gate := make(chan struct{}, all), make(chan struct{})
		h := start(t, "pipe", Config{FetchesAtOnce: atOnce}, Listener{}, Route{Key: protocol.Metadata, Max: 4, Records: true,
			Handle: func(ctx context.Context, r *Request) error {
				begun <- struct{}{}
				<-gate
				return echo(ctx, r)
			}})
		expectBegun := func(want int) {
			t.Helper()
			synctest.Wait()
			if len(begun) != want {
				t.Errorf("%d responses have been begun, want %d", len(begun), want)
			}
		}
		var conns [all]net.Conn
		for i := range conns {
			conns[i] = h.dial()
			write(t, conns[i], frame(protocol.Metadata, 1, 1, "a"))
		}
		expectBegun(atOnce)
		gate <- struct{}{} // one is made
		expectBegun(atOnce + 1)
		time.Sleep(stalledAfter + responsePoll)
		expectBegun(2*atOnce + 1)
		close(gate)
		for _, c := range conns {
			expect(t, c, 1, "a")
		}
		if n := h.srv.clients.fetchResponses.fetchLimits.building.Load(); n != 0 {
			t.Errorf("%d responses count as being made, want none", n)
		}
	})
}

// number returns how many connections are sending responses that count.
func (b *responseBudget) number() (n int) {
	for i := range b.senders.shards {
		shard := &b.senders.shards[i]
		shard.mu.Lock()
		n += len(shard.conns)
		shard.mu.Unlock()
	}
	return n
}

// A request that needs more memory than is free waits for other requests. If these do not end, its
// connection is closed.
func TestReserve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate := make(chan struct{}, 1)
		h := start(t, "pipe", Config{WorkBytes: 100}, Listener{}, Route{Key: protocol.Metadata, Max: 4, Handle: func(ctx context.Context, r *Request) error {
			if err := r.Reserve(ctx, 60); err != nil {
				return err
			}
			<-gate
			return echo(ctx, r)
		}})
		defer close(gate)
		a, b := h.dial(), h.dial()
		write(t, a, frame(protocol.Metadata, 1, 1, "a"))
		synctest.Wait()
		write(t, b, frame(protocol.Metadata, 1, 2, "b"))
		time.Sleep(maxReserveWait / 2)
		gate <- struct{}{}
		expect(t, a, 1, "a")
		gate <- struct{}{} // for b, which has its turn now
		expect(t, b, 2, "b")
		write(t, a, frame(protocol.Metadata, 1, 3, "a"))
		synctest.Wait()
		write(t, b, frame(protocol.Metadata, 1, 4, "b"))
		time.Sleep(maxReserveWait + time.Second)
		gate <- struct{}{}
		expect(t, a, 3, "a")
		expectClosed(t, b)
		h.expectOneLine("no memory for the request")
		if used := h.srv.clients.work.Used(); used != 0 {
			t.Errorf("%d bytes are still reserved, want none", used)
		}
	})
}

// MaxConcurrent limits the requests of a key. Requests of other keys do not wait for them.
func TestSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate := make(chan struct{})
		var entered atomic.Int32
		gated := func(ctx context.Context, r *Request) error {
			entered.Add(1)
			<-gate
			return echo(ctx, r)
		}
		other := echoRoute()
		other.Key = protocol.ListOffsets
		h := start(t, "pipe", Config{}, Listener{}, Route{Key: protocol.Metadata, Max: 4, MaxConcurrent: 2, Handle: gated}, other)
		a, b, c, d := h.dial(), h.dial(), h.dial(), h.dial()
		write(t, a, frame(protocol.Metadata, 1, 1, "a"))
		write(t, b, frame(protocol.Metadata, 1, 2, "b"))
		synctest.Wait()
		write(t, c, frame(protocol.Metadata, 1, 3, "c"))
		synctest.Wait()
		if n := h.srv.routes.find(int16(protocol.Metadata)).clients.handling.Used(); n != 2 {
			t.Errorf("%d requests are being handled, want 2", n)
		}
		if n := entered.Load(); n != 2 {
			t.Fatalf("%d requests reached the handler, want 2", n)
		}
		write(t, d, frame(protocol.ListOffsets, 1, 4, "d"))
		expect(t, d, 4, "d")
		gate <- struct{}{}
		gate <- struct{}{}
		expect(t, a, 1, "a")
		expect(t, b, 2, "b")
		close(gate)
		expect(t, c, 3, "c")
		if u := h.srv.slotUsage(); u.Limit != 2 || u.Full != 1 {
			t.Errorf("the usage is %+v, want a limit of 2 and one wait", u)
		}
	})
}
