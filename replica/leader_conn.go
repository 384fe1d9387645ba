package replica

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/sys/nowait"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/authn"
)

const (
	// maxResponse bounds a leader's response. One large batch can exceed
	// replica.fetch.response.max.bytes.
	maxResponse = 1 << 30
	// keptResponse is the largest buffer that is kept while responses are small.
	keptResponse = 64 << 10
	// keepLarge is how long a larger buffer is kept after its last use. Large and small responses often alternate.
	keepLarge = time.Second
)

// leaderConn is a fetcher's connection to its leader. It sends one request at a time and reuses
// its buffers. Only one goroutine uses it.
type leaderConn struct {
	clientID string
	timeout  time.Duration // replica.socket.timeout.ms

	netConn   net.Conn    // nil if not connected
	auth      *authn.Conn // the authentication of this connection, nil if the leader wants none
	id        int32
	out, in   []byte
	lastLarge time.Time // when a response was last larger than keptResponse
}

func (l *leaderConn) open(conn net.Conn) {
	l.auth, _ = conn.(*authn.Conn)
	if l.auth != nil {
		conn = l.auth.Conn
	}
	l.netConn = nowait.Wrap(conn)
}

// reauthenticate authenticates again if the session ends soon.
func (l *leaderConn) reauthenticate(ctx context.Context) error {
	if l.auth == nil || !l.auth.Due(time.Now()) {
		return nil
	}
	return l.auth.Reauthenticate(ctx, func(req kmsg.Request) (kmsg.Response, error) {
		resp := req.ResponseKind()
		resp.SetVersion(req.GetVersion())
		return resp, l.roundTrip(ctx, req, resp, 0)
	})
}

func (l *leaderConn) close() {
	if l.netConn != nil {
		l.netConn.Close()
		l.netConn = nil
	}
	l.out, l.in = nil, nil
}

// roundTrip sends a request and decodes the response into resp. The byte slices of resp are
// valid until the next call. patience is how long the broker may delay the response on purpose.
// After an error the connection is unusable.
func (l *leaderConn) roundTrip(ctx context.Context, req kmsg.Request, resp kmsg.Response, patience time.Duration) error {
	conn := l.netConn
	now := time.Now()
	conn.SetDeadline(now.Add(patience + l.timeout))
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	l.id = (l.id + 1) & 0x7fffffff
	l.out = protocol.EncodeRequest(l.out[:0], l.id, l.clientID, req)
	if _, err := conn.Write(l.out); err != nil {
		return err
	}
	if len(l.in) > keptResponse {
		l.lastLarge = now
	} else if cap(l.in) > keptResponse && now.Sub(l.lastLarge) > keepLarge {
		l.in = nil
	}
	var err error
	l.in, err = protocol.ReadFrame(conn, maxResponse, l.in)
	if err != nil {
		return err
	}
	return l.decode(req, resp)
}

func (l *leaderConn) decode(req kmsg.Request, resp kmsg.Response) error {
	name := protocol.APIKey(req.Key())
	header := 4
	if req.IsFlexible() {
		header++ // no tagged fields
	}
	if len(l.in) < header || int32(binary.BigEndian.Uint32(l.in)) != l.id || req.IsFlexible() && l.in[4] != 0 {
		return fmt.Errorf("the response to %v has a wrong header", name)
	}
	if err := resp.ReadFrom(l.in[header:]); err != nil {
		return fmt.Errorf("the response to %v cannot be read: %w", name, err)
	}
	return nil
}
