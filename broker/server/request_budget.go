package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Some requests take much more memory while they are handled than their frames do. Their handlers reserve this memory from the "work"
// budget before they allocate it, and wait if other requests use it.
//
// The budget has WorkBytes, by default 64 MiB. A request that needs more takes the whole budget, and so is handled alone. A request
// for the committed offsets of 30,000 topics must succeed, but not many such requests at the same time. Only a request above a second,
// higher limit is refused: MaxWorkBytes, by default 1 GiB.
//
// Frames have a separate budget. With a shared one, frames could fill it, and their handlers would then wait for ever for
// memory.

// maxReserveWait bounds how long a request waits for memory.
const maxReserveWait = 10 * time.Second

// errNoMemory closes the connection of a request that has waited for too long.
var errNoMemory = errors.New("no memory for the request: other large requests use it")

// Reserve waits until n bytes are free for what the handler is about to allocate. They are released
// when the response has been encoded. If Reserve fails, the handler must return that error, which closes the connection.
func (r *Request) Reserve(ctx context.Context, n int) error {
	if r.Listener.Internal {
		return nil
	}
	if err := r.conn.srv.checkOneRequest(r.Header.Key, n); err != nil {
		return err
	}
	bounded, cancel := context.WithTimeout(ctx, maxReserveWait)
	defer cancel()
	got, err := r.conn.admission.budgets.work.Acquire(bounded, int64(n))
	if errors.Is(err, context.DeadlineExceeded) {
		err = errNoMemory
	}
	r.conn.admission.reserved += got // admission records what the request holds; got is 0 after an error
	return err
}

// checkOneRequest refuses a request whose frame or handler needs n bytes, if that is more than MaxWorkBytes.
func (s *Server) checkOneRequest(key protocol.APIKey, n int) error {
	most := s.cfg.MaxWorkBytes
	if int64(n) <= most {
		return nil
	}
	s.oversizedRequests.CountRefusal()
	return &frameError{fmt.Sprintf("%s takes about %d MiB to handle, and the broker has %d MiB for one request: "+
		"send smaller requests, or give the broker more memory", key, n>>20, most>>20)}
}

// ReleaseReserved releases the bytes of Reserve before the handler returns, for handlers that wait
// for long and need little memory meanwhile.
func (r *Request) ReleaseReserved() { r.conn.admission.releaseReserved() }

// Yield calls wait, and lets other requests run meanwhile. Yield releases the request's slot (Route.MaxConcurrent), and waits
// for one again afterwards. The request keeps its memory during the wait, and a drain of the server does not interrupt it.
func (r *Request) Yield(wait func()) {
	r.Pause() // the wait does not count for the quota request_percentage
	defer r.Resume()
	a := &r.conn.admission
	// An expensive fetch holds a second slot, from fetchQueues. That one covers only the beginning of the fetch, so it is not taken again.
	a.releaseFetchSlot()
	if a.hasSlot {
		a.releaseSlot()
		defer a.acquireSlot(r.conn) // if it fails, the connection is closing and gets no further request
	}
	wait()
}
