package server

import (
	"errors"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Request is the request that a handler processes. The Request and its Body must not be used after the
// handler has returned.
type Request struct {
	Header protocol.RequestHeader
	// Body is the request after its header. The server owns it.
	Body []byte
	// Listener is the one that received the request. Responses give the endpoints of brokers on this
	// listener.
	Listener   *Listener
	ClientHost string // address without port
	Principal  protocol.Principal

	usage // what the request uses of its client's quotas

	conn     *conn
	route    *Route
	size     int // the size of the frame
	response kmsg.Response
	version  int16 // the version in which response is encoded
	outcome  outcome
	expected int32 // size of response in bytes, 0 if unknown
	encoded  *Response

	interceptor Interceptor // for the response of Respond; nil unless a test causes a fault

	// The metrics time only a sample of the requests.
	weight             uint64 // how many requests this one stands for; 0 if it is not timed
	arrivedAt, begunAt int64  // when its last byte was read, and when its handler began, in Unix nanoseconds
}

// outcome is what the handler has decided about the response.
type outcome int8

const (
	outcomeUndecided outcome = iota
	outcomeUnencoded         // the server must encode Request.response, and send it
	outcomeEncoded           // the server must send Request.encoded
	outcomeQueued            // the response is in the response queue
	outcomeSilent            // nothing is to be sent
)

// errUndecided means that a handler has returned without choosing an outcome, which is a bug.
var errUndecided = errors.New("handler returned without a response")

// Connection returns the number of the connection. Later connections of this server have higher
// numbers.
func (r *Request) Connection() uint64 { return r.conn.number }

// KeepOpen returns a function that restarts the idle time of the connection. Any goroutine may call it,
// also after the handler has returned.
func (r *Request) KeepOpen() func() { return r.conn.frames.touch }

// Conn returns the connection of the request.
func (r *Request) Conn() ConnRef { return ConnRef{r.conn} }

// ConnRef refers to a connection. Any goroutine may use it, also after the handler has returned.
type ConnRef struct{ c *conn }

// IsIdleNonProducer reports whether the connection has been silent for d, and has never had a Produce request. Closing such a
// connection cannot leave the client unsure whether its records were written.
func (r ConnRef) IsIdleNonProducer(d time.Duration) bool {
	return !r.c.peer.produced.Load() && time.Now().UnixNano()-r.c.lastActive.Load() >= int64(d)
}

// Close closes the connection in the same way as an idle one.
func (r ConnRef) Close() { r.c.close() }

// Size returns the number of bytes of the request with its header.
func (r *Request) Size() int { return r.size }

// NewResponse returns a response that has its header already.
func (r *Request) NewResponse() *Response {
	h := r.responseHeader()
	return h.newResponse()
}

// Respond sends resp in the version of the request.
func (r *Request) Respond(resp kmsg.Response) { r.RespondVersion(resp, r.Header.Version) }

// RespondVersion sends resp in another version. ApiVersions does this for versions that it
// does not know.
func (r *Request) RespondVersion(resp kmsg.Response, version int16) {
	r.outcome = outcomeUnencoded
	r.response = resp
	r.version = version
}

// Expect sets the approximate size of a large response, so that encoding allocates only once.
func (r *Request) Expect(bytes int) { r.expected = int32(min(bytes, math.MaxInt32)) }

// Send sends an encoded response. The server owns the response from then on.
func (r *Request) Send(p *Response) {
	r.outcome = outcomeEncoded
	r.encoded = p
}

// NoResponse ends a request without a response (Produce with acks=0).
func (r *Request) NoResponse() { r.outcome = outcomeSilent }

// Queue puts p into the connection's response queue. p is not sent until [QueuedResponse.Release] is called on the result, from any
// goroutine. The bytes of p may still be changed before that call.
func (r *Request) Queue(p *Response) *QueuedResponse {
	r.outcome = outcomeQueued
	r.conn.throttle(&r.usage, p)
	return r.conn.responses.push(p, int64(len(r.Body)), r.timingAfterHandler())
}

// More reports whether bytes of the next request have already arrived, which shows that the client sends requests without waiting
// for their responses.
func (r *Request) More() bool { return r.conn.frames.hasBuffered() }

// ReleaseBody frees the memory of the frame before the handler returns, for handlers that wait.
// Body is nil afterwards, and slices of it must not be used.
func (r *Request) ReleaseBody() {
	r.Body = nil
	r.conn.frames.release()
}

// Draining returns a channel that is closed when the broker starts to stop. Handlers that wait for
// data respond then.
func (r *Request) Draining() <-chan struct{} { return r.conn.srv.draining }
