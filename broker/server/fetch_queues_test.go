package server

import (
	"bytes"
	"context"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol"
)

// Large fetches run a few at a time. A small one passes them, and one that waits for a disk gives up its turn.
func TestLargeFetchesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const consumers, atOnce = 10, 2
		var begun atomic.Int32
		disk := make(chan struct{})
		route := Route{Key: protocol.Fetch, Max: 4, Records: true, Handle: func(_ context.Context, r *Request) error {
			if len(r.Body) > 0 {
				begun.Add(1)
				<-disk
			}
			r.Send(r.NewResponse())
			return nil
		}}
		h := start(t, "pipe", Config{LargeFetchesAtOnce: atOnce}, Listener{}, route)
		expectBegun := func(when string, want int32) {
			t.Helper()
			synctest.Wait()
			if n := begun.Load(); n != want {
				t.Errorf("%s, %d large fetches have begun, want %d", when, n, want)
			}
		}
		for range consumers {
			write(t, h.dial(), frame(protocol.Fetch, 4, 1, strings.Repeat("p", largeFetchBytes)))
		}
		small := h.dial()
		write(t, small, frame(protocol.Fetch, 4, 1, ""))
		expect(t, small, 1, "")
		expectBegun("at first", atOnce)
		time.Sleep(budget.LongestTurn)
		expectBegun("after one turn", 2*atOnce)
		close(disk)
		expectBegun("when the disk responds", consumers)
		if u := h.usage("large_fetches"); u.Used != 0 || u.Full != consumers-atOnce {
			t.Errorf("the usage is %+v, want no turn in use and %d waits", u, consumers-atOnce)
		}
	})
}

// While responses are cut, clients that may not read theirs fetch one after the other. A consumer does not wait for them.
func TestFetchesWithoutReadersTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const delay = 10 * time.Millisecond
		var made atomic.Int32
		h := start(t, "pipe", Config{FetchResponseFiles: 4}, Listener{}, echoRoute(), recordsRoute(func(int) []Range {
			made.Add(1)
			return []Range{{File: coldDisk{delay}, Len: 1000}}
		}))
		fetch := frame(protocol.Fetch, 4, 1, "")
		consumer, ahead := h.dial(), h.dial()
		for _, c := range []net.Conn{consumer, ahead} {
			write(t, c, frame(protocol.Metadata, 1, 1, "x"))
			expect(t, c, 1, "x")
		}
		write(t, h.dial(), fetch)
		write(t, h.dial(), fetch)
		write(t, ahead, bytes.Repeat(fetch, 2))
		write(t, consumer, fetch)
		synctest.Wait()
		if n := made.Load(); n != 2 {
			t.Errorf("%d responses are being made, want the consumer's and one more", n)
		}
		time.Sleep(3 * delay)
		if n := made.Load(); n != 4 {
			t.Errorf("%d responses were made in the end, want 4", n)
		}
	})
}

// A large fetch that waits behind clients that may not read takes no turn from consumers. Nor does a disk that hangs stop these
// clients for more than a turn.
func TestQueuesOfFetchesAreSeparate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := make(chan struct{})
		defer close(disk)
		h := start(t, "pipe", Config{}, Listener{}, Route{Key: protocol.Fetch, Max: 4, Records: true, Handle: func(ctx context.Context, r *Request) error {
			if string(r.Body) == "cold" {
				<-disk
			}
			return echo(ctx, r)
		}})
		many := strings.Repeat("p", largeFetchBytes)
		large, small := frame(protocol.Fetch, 4, 1, many), frame(protocol.Fetch, 4, 1, "")
		h.send(slices.Concat(frame(protocol.Fetch, 4, 1, "cold"), small))
		begin := time.Now()
		ahead := h.send(slices.Concat(large, small))
		expectAtOnce(t, h.dial(), large)
		expect(t, ahead, 1, many)
		if waited := time.Since(begin); waited != budget.LongestTurn || h.usage("handlers").Full != 1 {
			t.Errorf("the fetch has waited %v, and the usage is %+v; want one wait of %v", waited, h.usage("handlers"), budget.LongestTurn)
		}
	})
}
