package server

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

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
		time.Sleep(longestTurn)
		expectBegun("after one turn", 2*atOnce)
		close(disk)
		expectBegun("when the disk responds", consumers)
		if u := h.usage("large_fetches"); u.Used != 0 || u.Full != consumers-atOnce {
			t.Errorf("the usage is %+v, want no turn in use and %d waits", u, consumers-atOnce)
		}
	})
}
