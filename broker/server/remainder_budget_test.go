package server

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// A frame that has waited for one period closes as many connections as it needs, of those that do not keep the minimum speed.
func TestOnlyLateFramesAreClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const part, piece = 8 << 20, 64 << 10
		h := start(t, "pipe", Config{InFlightBytes: part / 2 * 7}, Listener{}, Route{Key: protocol.Produce, Max: 8, Handle: sink})
		early := h.srv.clients.frames.early
		early.TryAcquire(early.Size())
		request := func(size int) []byte { return frame(protocol.Produce, 3, 1, strings.Repeat("x", size-100)) }
		small, large, steady := request(1<<20), request(3<<20), request(4<<20)
		stalledSmall, stalledLarge, punctual := h.send(small[:piece]), h.send(large[:piece]), h.send(steady[:piece])
		waiter := h.send(request(2 << 20))
		for sent := piece; sent < len(steady); sent += piece { // 640 KiB a second
			write(t, punctual, steady[sent:min(sent+piece, len(steady))])
			time.Sleep(100 * time.Millisecond)
		}
		expectClosed(t, stalledLarge)
		write(t, stalledSmall, small[piece:])
		expect(t, stalledSmall, 1, "\x00\x00\x00\x00")
		expect(t, punctual, 1, "\x00\x00\x00\x00")
		expect(t, waiter, 1, "\x00\x00\x00\x00")
		if u := h.usage("client_requests"); u.Full != 1 || u.Waited != lowMinSpeed.period {
			t.Errorf("the usage is %+v, want one wait of %v", u, lowMinSpeed.period)
		}
	})
}
