package server

import (
	"context"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// A large frame that arrives slowly keeps its memory only until other requests need it.
func TestSlowFrameMakesRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start(t, "pipe", Config{InFlightBytes: 100 << 10}, Listener{}, echoRoute())
		slow, other := h.dial(), h.dial()
		body := strings.Repeat("x", 90<<10)
		go slow.Write(frame(protocol.Metadata, 1, 1, body)[:40<<10])
		time.Sleep(20 * time.Second)
		part := h.srv.clients.frames.slow
		if free := part.Size() - part.Used(); free != 0 {
			t.Fatalf("the slow frame leaves %d bytes for frames that cannot wait in a socket, want none", free)
		}
		begin := time.Now()
		go other.Write(frame(protocol.Metadata, 1, 2, body))
		expect(t, other, 2, body)
		if took := time.Since(begin); took != lowMinSpeed.period {
			t.Errorf("the other client got its response after %v, want %v", took, lowMinSpeed.period)
		}
		expectClosed(t, slow)
		h.expectOneLine("arrives too slowly")
	})
}

// If clients use all of their memory, requests of brokers do not wait.
func TestBrokersHaveTheirOwnMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate := make(chan struct{})
		reserve := func(ctx context.Context, r *Request) error {
			if err := r.Reserve(ctx, 100); err != nil {
				return err
			}
			if r.Header.Key == protocol.Metadata {
				<-gate
			}
			return echo(ctx, r)
		}
		fetch := func(ctx context.Context, r *Request) error {
			r.MarkAsFollower()
			return reserve(ctx, r)
		}
		h := start(t, "pipe", Config{InFlightBytes: 100 << 10, WorkBytes: 100}, Listener{InterBroker: true},
			Route{Key: protocol.Metadata, Max: 4, Handle: reserve},
			Route{Key: protocol.Fetch, Max: 4, Handle: fetch},
			Route{Key: protocol.LeaderAndIsr, Max: 3, InterBroker: true, Handle: reserve})
		follower := h.dial()
		write(t, follower, frame(protocol.Fetch, 4, 1, "first"))
		expect(t, follower, 1, "first")
		client, broker := h.dial(), h.dial()
		body := strings.Repeat("x", 90<<10)
		go client.Write(frame(protocol.Metadata, 1, 1, body))
		synctest.Wait()
		begin := time.Now()
		go broker.Write(frame(protocol.LeaderAndIsr, 1, 2, body))
		expect(t, broker, 2, body)
		go follower.Write(frame(protocol.Fetch, 4, 3, body))
		expect(t, follower, 3, body)
		if took := time.Since(begin); took > 0 {
			t.Errorf("the other broker got its response after %v, want at once", took)
		}
		close(gate)
		expect(t, client, 1, body)
	})
}

// Brokers and clients can share a listener. With an authorizer, clients that send requests of brokers
// without the right to do so use the memory of clients.
func TestClientsAreNoBrokers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nobody := acl.NewSnapshot(acl.Policy{})
		h := start(t, "pipe", Config{InFlightBytes: 100 << 10, ACLs: func() *acl.Snapshot { return nobody }}, Listener{InterBroker: true},
			Route{Key: protocol.LeaderAndIsr, Max: 3, InterBroker: true, Handle: echo})
		c := h.dial()
		go c.Write(frame(protocol.LeaderAndIsr, 1, 1, strings.Repeat("x", 90<<10))[:40<<10])
		synctest.Wait()
		if brokers, clients := h.srv.brokers.frames.inUse(), h.srv.clients.frames.inUse(); brokers != 0 || clients == 0 {
			t.Errorf("the frame takes %d bytes of brokers and %d bytes of clients", brokers, clients)
		}
		c = h.dial()
		go c.Write(frame(protocol.LeaderAndIsr, 1, 1, strings.Repeat("x", 2*refusedFrame)))
		expectClosed(t, c)
	})
}

// A request that needs more memory than the whole budget is handled alone. One that needs more than
// the broker has is refused with the reason.
func TestReserveMoreThanAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start(t, "pipe", Config{WorkBytes: 100, MaxWorkBytes: 1 << 20}, Listener{}, Route{Key: protocol.Metadata, Max: 4, Handle: func(ctx context.Context, r *Request) error {
			if err := r.Reserve(ctx, len(r.Body)<<10); err != nil {
				return err
			}
			return echo(ctx, r)
		}})
		c := h.dial()
		write(t, c, frame(protocol.Metadata, 1, 1, strings.Repeat("x", 1024)))
		expect(t, c, 1, strings.Repeat("x", 1024))
		write(t, c, frame(protocol.Metadata, 1, 2, strings.Repeat("x", 2048)))
		expectClosed(t, c)
		h.expectOneLine("takes about 2 MiB", "1 MiB for one request", "more memory")
		if u := h.usage("one_request"); u.Full != 1 {
			t.Errorf("the usage is %+v, want one refusal", u)
		}
	})
}

// A frame that the broker has no memory for is refused before it is read, also if socket.request.max.bytes allows it.
func TestFrameAboveTheMemoryForOneRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start(t, "pipe", Config{WorkBytes: 100, MaxWorkBytes: 2 << 20}, Listener{}, echoRoute())
		c := h.dial()
		write(t, c, frame(protocol.Metadata, 1, 1, strings.Repeat("x", 3<<20))[:100])
		expectClosed(t, c)
		h.expectOneLine("Metadata takes about 3 MiB", "2 MiB for one request", "more memory")
	})
}

// Frames that cannot wait in a socket have each taken a little memory. They all finish, and the memory stays bounded.
func TestHalfReadFramesFinish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit, piece = 2 << 20, 16 << 10
		h := start(t, "pipe", Config{InFlightBytes: limit}, Listener{}, Route{Key: protocol.Produce, Max: 8, Handle: sink})
		request := frame(protocol.Produce, 3, 1, strings.Repeat("x", 400<<10))
		conns := make([]net.Conn, 50)
		for i := range conns {
			conns[i] = h.dial()
			go func() {
				for part := range slices.Chunk(request, piece) {
					conns[i].Write(part) // expect fails after an error
					time.Sleep(10 * time.Millisecond)
				}
			}()
		}
		time.Sleep(time.Second)
		begun := h.srv.conns.matching(func(c *conn) bool {
			return c.frames.deadline.Load() != 0 && c.frames.largeFrame.received.Load() > 128<<10
		})
		if len(begun)*len(request) > limit {
			t.Errorf("%d frames have their whole memory, which is more than the limit", len(begun))
		}
		for _, c := range conns {
			expect(t, c, 1, "\x00\x00\x00\x00")
		}
		time.Sleep(time.Second) // the writers end
	})
}
