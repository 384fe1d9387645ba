package peer

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/sys/nowait"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/authn"
)

const (
	// maxResponse bounds a leader's response. It is far above replica.fetch.response.max.bytes, because one large batch can
	// exceed that setting.
	maxResponse = 1 << 30
	// keptResponse is the largest buffer that is kept while responses are small.
	keptResponse = 64 << 10
	// keepLarge is how long a larger buffer is kept after the last large response, because large and small ones often alternate.
	keepLarge = time.Second
)

// FetchConn is a fetcher's connection to its leader. It sends one request at a time and reuses
// its buffers. Only one goroutine uses it.
type FetchConn struct {
	ClientID    string
	Timeout     time.Duration // for a request and its response
	MaxResponse int32         // bytes; 0 means maxResponse

	netConn   net.Conn    // nil if not connected
	auth      *authn.Conn // the authentication of this connection, nil if the leader wants none
	id        int32
	out, in   []byte    // the last request and the last response
	lastLarge time.Time // when a response was last larger than keptResponse
}

// Open takes over a new connection.
func (l *FetchConn) Open(conn net.Conn) {
	l.auth, _ = conn.(*authn.Conn)
	if l.auth != nil {
		conn = l.auth.Conn // nowait.Wrap needs the TCP connection itself
	}
	l.netConn = nowait.Wrap(conn) // makes reads and writes cheaper for Go's scheduler
}

// Reauthenticate authenticates again if the SASL session ends soon (KIP-368).
func (l *FetchConn) Reauthenticate(ctx context.Context) error {
	if l.auth == nil || !l.auth.Due(time.Now()) {
		return nil
	}
	return l.auth.Reauthenticate(ctx, func(req kmsg.Request) (kmsg.Response, error) {
		resp := req.ResponseKind()
		resp.SetVersion(req.GetVersion())
		const noExtraTime = 0
		return resp, l.RoundTrip(ctx, req, resp, noExtraTime)
	})
}

// IsClosed reports whether the next request needs Open.
func (l *FetchConn) IsClosed() bool { return l.netConn == nil }

// Close closes the connection, if there is one, and frees the buffers.
func (l *FetchConn) Close() {
	if l.netConn != nil {
		l.netConn.Close()
		l.netConn = nil
	}
	l.out = nil
	l.in = nil
}

// KeepResponse lets the caller send further requests while it still uses the last response, whose byte slices point into the read
// buffer. It sets that buffer aside while roundTrips sends the requests.
func (l *FetchConn) KeepResponse(roundTrips func()) {
	kept := l.in
	l.in = nil
	roundTrips()
	l.in = kept
}

// RoundTrip sends a request and decodes the response into resp. The byte slices of resp are
// valid until the next call. patience is how long the broker may delay the response on purpose, as with the maximum wait of a
// fetch. After an error the connection is unusable.
func (l *FetchConn) RoundTrip(ctx context.Context, req kmsg.Request, resp kmsg.Response, patience time.Duration) error {
	conn := l.netConn
	now := time.Now()
	conn.SetDeadline(now.Add(patience + l.Timeout))
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	l.id = (l.id + 1) & math.MaxInt32 // wraps around to 0, and never becomes negative
	var err error
	if l.out, err = protocol.AppendRequest(l.out[:0], l.id, l.ClientID, req); err != nil {
		return err
	}
	if _, err := conn.Write(l.out); err != nil {
		return err
	}
	// l.in still holds the previous response. Free a large buffer that has not been needed for a while.
	if len(l.in) > keptResponse {
		l.lastLarge = now
	} else if cap(l.in) > keptResponse && now.Sub(l.lastLarge) > keepLarge {
		l.in = nil
	}
	l.in, err = protocol.ReadFrame(conn, cmp.Or(l.MaxResponse, maxResponse), l.in)
	if err != nil {
		return err
	}
	return l.decode(req, resp)
}

func (l *FetchConn) decode(req kmsg.Request, resp kmsg.Response) error {
	name := protocol.APIKey(req.Key())
	id, body, err := protocol.CheckResponse(l.in, name, req.GetVersion())
	if err != nil {
		return err
	}
	if id != l.id {
		return fmt.Errorf("the response to %v has a wrong header", name)
	}
	if err := resp.ReadFrom(body); err != nil {
		return fmt.Errorf("the response to %v cannot be read: %w", name, err)
	}
	return nil
}
