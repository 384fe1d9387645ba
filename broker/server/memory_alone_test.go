//go:build alone

package server

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// A slow client that reads its response stays connected. The test needs real sockets, so it has the real clock. Its client
// must read at least once in stalledAfter, which a busy machine can prevent.
func TestAloneSlowResponsesAreNotShed(t *testing.T) {
	const size = 16 << 20 // more than sockets hold
	large := Route{Key: protocol.Metadata, Max: 4, Handle: func(_ context.Context, r *Request) error {
		p := r.NewResponse()
		p.Buf = append(p.Buf, make([]byte, size)...)
		r.Send(p)
		return nil
	}}
	h := start(t, "tcp", Config{ResponseBytes: 3 * size}, Listener{}, large)
	slow, stopped, other := h.dial(), h.dial(), h.dial()
	write(t, slow, frame(protocol.Metadata, 1, 1, ""))
	budget := h.srv.clients.responses
	patiently.Until(t, "the first response waits", func() bool { return budget.number() >= 1 })
	write(t, stopped, frame(protocol.Metadata, 1, 1, ""))
	patiently.Until(t, "the second response waits", func() bool { return budget.number() >= 2 })
	write(t, other, frame(protocol.Metadata, 1, 1, "")) // has to wait
	responded := make(chan struct{})
	var otherErr error
	go func() {
		defer close(responded)
		_, otherErr = readFrame(other)
	}()
	for got := 0; got < size; { // the oldest, but it reads
		select {
		case <-responded:
		case <-time.After(10 * time.Millisecond): // slow as it is
		}
		n, err := slow.Read(make([]byte, 128<<10))
		if got += n; err != nil {
			t.Fatalf("the slow one was closed after %d bytes: %v", got, err)
		}
	}
	<-responded
	if otherErr != nil {
		t.Fatalf("the client that had to wait got no response: %v", otherErr)
	}
	if n, _ := io.Copy(io.Discard, stopped); n >= size {
		t.Error("the connection of a client that does not read its responses was not closed")
	}
}
