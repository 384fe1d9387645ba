package peer

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/nowait"
	"github.com/gracchus-mq/gracchus/protocol"
)

// A probe is an ApiVersions request with an additional tagged field, which a broker that does not know probes ignores.

// ConnectError is the error of Config.Dial if the broker's address has accepted no connection. A failure of TLS or of
// authentication is never a ConnectError, because the broker was reachable. For example, it is no ConnectError if the login
// fails because the server for OAuth tokens refuses a connection.
type ConnectError struct{ Err error }

func (e *ConnectError) Error() string { return e.Err.Error() }
func (e *ConnectError) Unwrap() error { return e.Err }

// ProbeConn is a connection for probes. One goroutine uses it, and closes it before the pool stops.
//
// The connection ends when its SASL session expires. It does not authenticate again, because that could wait for a third
// party such as a token endpoint, and the probed broker would then seem silent.
type ProbeConn struct{ conn *conn }

// DialProbes connects to another broker. The timeout limits the dial, and later each probe.
func (p *Pool) DialProbes(ctx context.Context, e cluster.Endpoint, timeout time.Duration) (*ProbeConn, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	nc, err := p.cfg.Dial(ctx, e)
	if err != nil {
		return nil, err
	}
	nc = nowait.Wrap(nc) // makes reads and writes cheaper for Go's scheduler
	c := newConn(nc, e, Config{RequestTimeout: timeout, MaxResponse: 1 << 20, MaxInFlight: 1})
	p.wg.Go(c.read)
	return &ProbeConn{c}, nil
}

// Probe sends a probe, and returns the content of the response. It is empty if the receiver does not know probes.
func (c *ProbeConn) Probe(ctx context.Context, content []byte) (result []byte, err error) {
	req := NewProbeRequest(content)
	resp, err := c.roundTrip(ctx, req)
	if err != nil {
		return nil, err
	}
	resp.(*kmsg.ApiVersionsResponse).UnknownTags.Each(func(tag uint32, content []byte) {
		if tag == protocol.ProbeTag {
			result = content
		}
	})
	return result, nil
}

func (c *ProbeConn) roundTrip(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	// Take the slot for the one request that may be in flight. The connection's reader frees it after the response.
	select {
	case c.conn.slots <- struct{}{}:
	case <-c.conn.dead:
		return nil, c.conn.err
	}
	k := &call{ctx: ctx, req: req, done: make(chan outcome, 1)}
	c.conn.write(k, protocol.ProbeClientID)
	o, err := async.Receive(ctx, k.done)
	if err != nil {
		return nil, err
	}
	return o.resp, o.err
}

// Closed returns a channel that is closed when the connection ends, also between two probes.
func (c *ProbeConn) Closed() <-chan struct{} { return c.conn.dead }

// Close ends the connection.
func (c *ProbeConn) Close() { c.conn.fail(ErrStopped) }

// NewProbeRequest returns the request of a probe with this content.
func NewProbeRequest(content []byte) *kmsg.ApiVersionsRequest {
	req := &kmsg.ApiVersionsRequest{
		Version:               protocol.ProbeVersion,
		ClientSoftwareName:    protocol.BrokerSoftwareName,
		ClientSoftwareVersion: protocol.BrokerSoftwareVersion,
	}
	req.UnknownTags.Set(protocol.ProbeTag, content)
	return req
}
