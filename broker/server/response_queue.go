package server

import (
	"errors"
	"sync"

	"github.com/gracchus-mq/gracchus/internal/sys/growstack"
)

// errClosed is returned by all waits on a closed connection.
var errClosed = errors.New("connection is closed")

// flushBatch is the maximum number of responses in one writev.
const flushBatch = 64

// responseQueue keeps the responses of one connection in the order of their requests.
//
// Only the reader adds responses. Any goroutine may "release" a response, which allows it to be sent. If it is the only response in
// the queue, the releasing goroutine writes as much of it as the socket takes without blocking. The other queued responses are written
// by a "flusher": a goroutine that writes the released responses at the front of the queue. At most one flusher runs at a time.
//
// The reader may bypass the queue and write a response itself, but only while the queue is empty. So no two goroutines write at once.
type responseQueue struct {
	write func([]*Response) error
	// writeNow writes as much of a response as the socket takes at once, and reports whether that was
	// all of it.
	writeNow func(*Response) (all bool, err error)
	// spawn runs the flusher in a goroutine for which Server.Stop waits. It is called with mu held.
	spawn func(func())

	mu           sync.Mutex
	changed      sync.Cond         // signals that responses were removed, or the queue was closed
	responses    []*QueuedResponse // oldest first
	requestBytes int64             // size of the requests whose responses are in the queue
	numDelayed   int32             // number of delayed responses that do not exist yet
	flushing     bool              // a goroutine is writing responses of the queue
	closed       bool
}

// QueuedResponse is a response in the response queue that is sent after its release, see [Request.Queue].
type QueuedResponse struct {
	queue        *responseQueue
	response     *Response
	requestBytes int64 // the size of the request
	released     bool  // Release has been called
	// stopWaiting is set only while the response is delayed: it has its place in the queue, but does not exist yet. The function
	// asks the owner of the response to send or drop it soon.
	stopWaiting func()
	// timing has the request's times for the metrics. Only a sample of the requests is timed: those with timing.weight > 0.
	timing timing
}

func (q *responseQueue) init(write func([]*Response) error, writeNow func(*Response) (bool, error), spawn func(func())) {
	q.write = write
	q.writeNow = writeNow
	q.spawn = spawn
	q.changed.L = &q.mu
}

// push adds a response to the end of the queue.
func (q *responseQueue) push(response *Response, requestBytes int64, t timing) *QueuedResponse {
	qr := &QueuedResponse{queue: q, response: response, requestBytes: requestBytes, timing: t}
	q.add(qr)
	return qr
}

func (q *responseQueue) add(qr *QueuedResponse) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.responses = append(q.responses, qr)
	q.requestBytes += qr.requestBytes
	if qr.stopWaiting != nil {
		q.numDelayed++
	}
}

// Release lets the response be sent as soon as all earlier ones have been sent. It is called once,
// from any goroutine, and never blocks on the socket.
func (qr *QueuedResponse) Release() {
	q := qr.queue
	if qr.response.Interceptor != nil && q.intercept(qr) {
		return
	}
	releasedAt := int64(0) // only the metrics use it, and they ignore it unless the request is timed
	if qr.timing.weight > 0 {
		releasedAt = unixNano()
	}
	if callerWrites := q.markReleased(qr, releasedAt); callerWrites {
		q.writeWithoutBlocking(qr, releasedAt)
	}
}

// markReleased decides who writes a released response. It returns true if the caller must, and has then set q.flushing.
func (q *responseQueue) markReleased(qr *QueuedResponse, releasedAt int64) (callerWrites bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	qr.released = true
	qr.timing.readyAt = releasedAt
	switch {
	case q.closed:
		q.dropReleased()
	case q.flushing: // the goroutine that is writing will find it
	case !q.responses[0].released: // it has to wait for an earlier response
	case len(q.responses) > 1: // further responses may be ready soon and be sent together
		q.flushing = true
		q.spawn(q.flush)
	default:
		q.flushing = true
		return true
	}
	return false
}

// writeWithoutBlocking writes as much of the oldest response as the socket takes at once.
func (q *responseQueue) writeWithoutBlocking(qr *QueuedResponse, releasedAt int64) {
	all, err := q.writeNow(qr.response) // closes the connection when it fails

	q.mu.Lock()
	defer q.mu.Unlock()
	if all || err != nil {
		q.removeWritten(1, err, releasedAt) // the write began at the release
	}
	// A flusher writes the rest of a partly written response, and the responses that were released meanwhile.
	if !q.closed && len(q.responses) > 0 && q.responses[0].released {
		q.spawn(q.flush)
		return
	}
	q.endFlush()
}

// Response returns the response. The goroutine that will call Release is allowed to change its bytes before that call.
func (qr *QueuedResponse) Response() *Response { return qr.response }

// flush writes released responses until the oldest one is not released yet.
func (q *responseQueue) flush() {
	growstack.ForAppend() // grows the stack in one step; sending a file needs as much as an append to a log
	var batch []*Response
	for {
		batch = q.nextBatch(batch[:0])
		if len(batch) == 0 {
			return
		}
		writeBeganAt := unixNano()
		err := q.write(batch) // closes the connection when it fails

		q.mu.Lock()
		q.removeWritten(len(batch), err, writeBeganAt)
		q.mu.Unlock()
	}
}

// nextBatch appends the released responses at the front of the queue to the empty slice batch. If there is nothing to write, it ends
// the flushing, and returns nil.
func (q *responseQueue) nextBatch(batch []*Response) []*Response {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, qr := range q.responses {
		if !qr.released || len(batch) == flushBatch {
			break
		}
		batch = append(batch, qr.response)
	}
	if len(batch) == 0 || q.closed {
		q.endFlush()
		return nil
	}
	return batch
}

// removeWritten removes the first n responses after they were written, or after the write has failed. writeBeganAt is in Unix
// nanoseconds. The caller holds mu.
func (q *responseQueue) removeWritten(n int, err error, writeBeganAt int64) {
	writeEndedAt := int64(0) // the clock is read once, and only if one of the requests is timed
	for _, qr := range q.responses[:n] {
		if qr.timing.weight > 0 && writeEndedAt == 0 {
			writeEndedAt = unixNano()
		}
		qr.timing.record(writeBeganAt, writeEndedAt, qr.response.ErrorCode)
		q.requestBytes -= qr.requestBytes
		qr.response.recycle()
		qr.response = nil
	}
	clear(q.responses[:n])
	q.responses = q.responses[n:]
	if len(q.responses) == 0 {
		q.responses = nil
	}
	if err != nil {
		q.closed = true
	}
	q.changed.Broadcast()
}

// endFlush ends the flushing. The caller holds mu.
func (q *responseQueue) endFlush() {
	q.flushing = false
	if q.closed {
		q.dropReleased()
	}
	q.changed.Broadcast()
}

// dropReleased gives up the released responses of a closed connection. The others are given up when they are
// released. The caller holds mu.
func (q *responseQueue) dropReleased() {
	if q.flushing { // the writing goroutine still uses the responses, and drops them in endFlush
		return
	}
	kept := q.responses[:0]
	for _, qr := range q.responses {
		if qr.released {
			q.requestBytes -= qr.requestBytes
			qr.response.recycle()
			qr.response = nil
		} else {
			kept = append(kept, qr)
		}
	}
	clear(q.responses[len(kept):])
	q.responses = kept
}

func (q *responseQueue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.dropReleased()
	q.changed.Broadcast()
}

// waitEmpty waits until every response has been written.
func (q *responseQueue) waitEmpty() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	for !q.closed && (len(q.responses) > 0 || q.flushing) {
		q.changed.Wait()
	}
	if q.closed {
		return errClosed
	}
	return nil
}

// waitRoom waits until the queue has fewer than maxQueued responses, and their requests have fewer than
// limit bytes.
func (q *responseQueue) waitRoom(limit int64) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	for !q.closed && (q.requestBytes >= limit || len(q.responses) >= maxQueued) {
		q.changed.Wait()
	}
	if q.closed {
		return errClosed
	}
	return nil
}

// maxQueued bounds the outstanding responses of one connection. A Java producer has up to five.
const maxQueued = 1024

// empty reports whether the queue is empty, so that the reader may write to the socket.
func (q *responseQueue) empty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.responses) == 0 && !q.flushing
}
