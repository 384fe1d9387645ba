package server

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
)

// lentFile lends pieces of an odd size.
type lentFile struct {
	*bytes.Reader
	data     []byte
	released chan struct{}
}

func (f lentFile) Lend(position int64, n int, use func([]byte)) error {
	use(f.data[position:][:min(n, 70_001)])
	return nil
}

var _ Lender = lentFile{}

func (f lentFile) Release() { close(f.released) }

func TestLentRangesAreSentAndReleasedInTurn(t *testing.T) {
	data := make([]byte, 16<<20) // more than the socket takes
	rand.NewChaCha8([32]byte{}).Read(data)
	small, large := lentFile{bytes.NewReader(data), data, make(chan struct{})}, lentFile{bytes.NewReader(data), data, make(chan struct{})}
	h := start(t, "tcp", Config{}, Listener{}, Route{Key: protocol.Metadata, Max: 4, Handle: func(_ context.Context, r *Request) error {
		p := r.NewResponse()
		defer r.Send(p)
		return errors.Join(p.AppendRange(Range{File: small, Len: sendfileThreshold, Owner: small}),
			p.AppendRange(Range{File: large, Offset: sendfileThreshold, Len: len(data) - sendfileThreshold, Owner: large}))
	}})
	c := h.dial()
	write(t, c, frame(protocol.Metadata, 0, 1, ""))
	got := make([]byte, 8+len(data))
	c.SetReadDeadline(time.Now().Add(time.Minute))
	n, err := io.ReadFull(c, got[:2*sendfileThreshold])
	if err != nil || !async.IsClosed(small.released) {
		t.Fatalf("the first range is not released after %d bytes: %v", n, err)
	}
	for piece := range slices.Chunk(got[n:], 1<<10) { // a slow client
		if _, err := io.ReadFull(c, piece); err != nil {
			t.Fatal(err)
		}
	}
	if <-large.released; !bytes.Equal(got[8:], data) {
		t.Error("the response has other bytes")
	}
}
