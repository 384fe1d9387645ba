package api

import (
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/share"
)

// shareWait is a ShareFetch or ShareAcknowledge request that waits for records, or until its acknowledgements are stored.
type shareWait struct {
	encoder  shareEncoder
	call     *share.Call
	draining <-chan struct{}                        // closed when the broker begins to stop
	later    atomic.Pointer[server.DelayedResponse] // nil once the response has been sent
}

// respondWhenReady returns at once. It sends the response when the call has its result.
func respondWhenReady(r *server.Request, call *share.Call, encoder shareEncoder) {
	r.ReleaseBody()
	w := &shareWait{encoder: encoder, call: call, draining: r.Draining()}
	later := r.Delay(w.end) // the server calls w.end if the client disconnects or the broker stops
	w.later.Store(later)
	// w.send runs when the call has its result, possibly in another connection's goroutine. Protect ensures that a panic there
	// closes only this connection.
	call.Start(w.send, later.Protect)
}

// shareDrainGrace is how long a stopping broker waits for acknowledgements to be stored. Without this limit, an unavailable share
// coordinator would keep requests waiting beyond the time that the broker has to finish them.
const shareDrainGrace = 2 * time.Second

// end ends the wait for records. If the broker is stopping, the acknowledgements get only shareDrainGrace more to be stored. After
// that the client gets ShareSessionNotFound, so that it opens a new session.
func (w *shareWait) end() {
	w.call.End()
	if async.IsClosed(w.draining) {
		time.AfterFunc(shareDrainGrace, func() { w.send(share.Response{Err: kerr.ShareSessionNotFound}) })
	}
}

// send sends the response, unless one was sent. It runs in the goroutine that ends the wait.
func (w *shareWait) send(resp share.Response) {
	later := w.later.Swap(nil)
	if later == nil {
		releaseShareResults(&resp)
		return
	}
	if later.Context().Err() != nil { // the client has disconnected
		releaseShareResults(&resp)
		later.Drop()
		return
	}
	pause := countShareBytes(later.Quota(), &resp)
	later.Throttle(pause)
	frame := later.NewResponse()
	w.encoder.encode(frame, &resp)
	later.Send(frame)
}

// releaseShareResults releases the records of a response that nobody will get.
func releaseShareResults(resp *share.Response) {
	for i := range resp.Results {
		resp.Results[i].Release()
	}
}
