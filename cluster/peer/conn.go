package peer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/wire"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A call first waits in the queue of a link. Once written, the call waits in conn.inFlight. Whichever goroutine takes a call out of one
// of these lists either passes it on or completes it, so each call is completed once.
type call struct {
	ctx      context.Context
	req      kmsg.Request
	target   Target
	endpoint cluster.Endpoint
	done     chan outcome
}

type outcome struct {
	resp kmsg.Response
	err  error
}

func (c *call) complete(resp kmsg.Response, err error) { c.done <- outcome{resp, err} }

// conn is one connection. The link's goroutine writes, and another goroutine reads. They
// share the list of requests in flight. mu guards it, and is never held while reading or
// writing. The method fail ends the connection, and closes the channel dead.
type conn struct {
	nc             net.Conn
	endpoint       cluster.Endpoint
	timeout        time.Duration
	maxFrame       int32
	brokerVersions map[int16]versionRange // versions that the broker supports; nil before ApiVersions; used by the link only
	slots          chan struct{}          // limits the requests in flight: the link puts a token in, and conn.read takes it out
	dead           chan struct{}

	mu       sync.Mutex
	inFlight []inFlightCall // in the order of writing
	err      error
	nextID   int32 // the next correlation id
}

type inFlightCall struct {
	*call
	id       int32
	deadline time.Time
}

func newConn(nc net.Conn, e cluster.Endpoint, cfg Config) *conn {
	return &conn{
		nc:       nc,
		endpoint: e,
		timeout:  cfg.RequestTimeout,
		maxFrame: cfg.MaxResponse,
		slots:    make(chan struct{}, cfg.MaxInFlight),
		dead:     make(chan struct{}),
	}
}

// write sends one request, whose version is set. The call completes when its response
// arrives or the connection fails. The caller has put a token into slots.
func (c *conn) write(cl *call, clientID string) {
	c.mu.Lock()
	if c.err != nil {
		err := c.err
		c.mu.Unlock()
		cl.complete(nil, err)
		return
	}
	f := inFlightCall{call: cl, id: c.nextID, deadline: time.Now().Add(c.timeout)}
	c.nextID = (c.nextID + 1) & 0x7fffffff // wraps around to 0, and is never negative
	c.inFlight = append(c.inFlight, f)
	if len(c.inFlight) == 1 { // responses arrive in order, so the read deadline is always that of the oldest request
		c.nc.SetReadDeadline(f.deadline)
	}
	c.mu.Unlock()

	if err := c.writeFrame(f, clientID); err != nil {
		c.fail(err)
	}
}

// writeFrame writes a request to the socket. An Encoded request has its body ready in pieces, and may be huge.
func (c *conn) writeFrame(f inFlightCall, clientID string) error {
	if encoded, ok := f.req.(*Encoded); ok {
		return encoded.writeTo(longWrite{c, f.id}, f.id, clientID)
	}
	c.nc.SetWriteDeadline(f.deadline)
	return protocol.WriteRequest(c.nc, f.id, clientID, f.req)
}

// longWrite writes a request in pieces, and restarts the request's timeout with each piece. A new controller may send
// gigabytes to Kafka's brokers. With a fixed timeout, requests that share the bandwidth of the network would all time out,
// again and again.
type longWrite struct {
	conn *conn
	id   int32
}

func (w longWrite) Write(piece []byte) (int, error) {
	c := w.conn
	deadline := time.Now().Add(c.timeout)
	c.mu.Lock()
	// The request that is being written is the newest one in flight, unless it has been completed meanwhile.
	if n := len(c.inFlight); n > 0 && c.inFlight[n-1].id == w.id {
		c.inFlight[n-1].deadline = deadline
		c.nc.SetReadDeadline(c.inFlight[0].deadline)
	}
	c.mu.Unlock()
	c.nc.SetWriteDeadline(deadline)
	return c.nc.Write(piece)
}

// read reads responses until the connection is dead. It always has a read pending, so it
// notices at once if the broker closes an idle connection.
func (c *conn) read() {
	for {
		frame, err := protocol.ReadFrame(c.nc, c.maxFrame, nil)
		if err != nil {
			c.fail(err)
			return
		}
		f, err := c.pop()
		if err != nil {
			c.fail(err)
			return
		}
		resp, err := decode(frame, f)
		f.complete(resp, err)
		if err != nil {
			c.fail(err)
			return
		}
		<-c.slots
	}
}

// pop removes the oldest request and sets the read deadline for the next one.
func (c *conn) pop() (inFlightCall, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.inFlight) == 0 {
		return inFlightCall{}, errors.New("received a response without a request")
	}
	f := c.inFlight[0]
	c.inFlight = c.inFlight[1:]
	if len(c.inFlight) > 0 {
		c.nc.SetReadDeadline(c.inFlight[0].deadline)
	} else {
		c.inFlight = nil
		c.nc.SetReadDeadline(time.Time{})
	}
	return f, nil
}

// fail closes the connection and fails all requests in flight. It does nothing if the connection has failed before.
func (c *conn) fail(cause error) {
	c.mu.Lock()
	if c.err != nil {
		c.mu.Unlock()
		return
	}
	if !errors.Is(cause, ErrStopped) { // a deliberate stop is not reported as a lost connection
		cause = fmt.Errorf("%w: %w", ErrDisconnected, cause)
	}
	c.err = cause
	failed := c.inFlight
	c.inFlight = nil
	c.mu.Unlock()
	c.nc.Close()
	close(c.dead)
	for _, f := range failed {
		f.complete(nil, cause)
	}
}

// decode parses frame as the response to the request f. The frame does not include its size prefix.
func decode(frame []byte, f inFlightCall) (kmsg.Response, error) {
	id, body, err := protocol.ParseResponseHeader(frame, protocol.APIKey(f.req.Key()), f.req.GetVersion())
	if err != nil {
		return nil, err
	}
	if id != f.id {
		return nil, fmt.Errorf("response to %s has correlation id %d, not %d", kmsg.NameForKey(f.req.Key()), id, f.id)
	}
	resp := f.req.ResponseKind()
	resp.SetVersion(f.req.GetVersion())
	if f.req.Key() == int16(kmsg.ApiVersions) && len(body) >= 2 && wire.Int16(body) == kerr.UnsupportedVersion.Code {
		resp.SetVersion(0) // brokers respond to an unsupported version in version 0 (KIP-511)
	}
	if err := protocol.DecodeResponse(resp, body); err != nil {
		return nil, err
	}
	return resp, nil
}
