package source

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// checkedConn validates each response before the kgo client reads it, because kgo's decoder trusts the array lengths in a
// response. The other end is a broker of the source, and a false length could exhaust this broker's memory. One goroutine may
// read while another one writes.
type checkedConn struct {
	net.Conn
	sent   sync.Map    // the protocol.RequestHeader of each correlation id without a response
	unread net.Buffers // the part of the last checked response that kgo has not read yet
}

type dial = func(ctx context.Context, address string) (net.Conn, error)

// checked returns a dial function whose connections are checkedConns.
func checked(open dial) dial {
	return func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := open(ctx, address)
		if err != nil {
			return nil, err
		}
		return &checkedConn{Conn: conn}, nil
	}
}

// checkedVersions limits the client to the request versions whose responses protocol.CheckResponse can validate.
func checkedVersions() *kversion.Versions {
	limits := kversion.Stable()
	kversion.Stable().EachMaxKeyVersion(func(key, version int16) {
		limits.SetMaxKeyVersion(key, min(version, protocol.LastResponseVersion(protocol.APIKey(key))))
	})
	limits.SetMaxKeyVersion(kmsg.OffsetFetch.Int16(), lastOffsetFetchByName) // later versions have topic ids in place of names
	// A broker may answer a later version of ApiVersions in version 0, so the response could not be validated.
	limits.SetMaxKeyVersion(kmsg.ApiVersions.Int16(), 0)
	return limits
}

// Write sends a request, and remembers its header, because the response can be validated only with the request's key and version.
// Each call must have one whole request, beginning with its four bytes of size. kgo writes requests in that way.
func (c *checkedConn) Write(request []byte) (int, error) {
	h, _, err := protocol.ParseRequestHeader(request[4:])
	if err != nil {
		// Data without a header is a raw SASL token, which kgo sends only to a very old broker. err is not returned, because its
		// text could contain a part of that token.
		return 0, errors.New("the source lacks the requests of Kafka 2.8; upgrade it first")
	}
	c.sent.Store(h.CorrelationID, h)
	return c.Conn.Write(request)
}

// Read passes on a response only after all of it has arrived and is valid. It puts back the size that readFrame has removed.
func (c *checkedConn) Read(p []byte) (int, error) {
	if len(c.unread) == 0 {
		frame, err := c.readFrame()
		if err != nil {
			return 0, err
		}
		c.unread = net.Buffers{wire.AppendInt32(nil, int32(len(frame))), frame}
	}
	n, _ := c.unread.Read(p) // io.EOF only ends this frame
	return n, nil
}

func (c *checkedConn) readFrame() ([]byte, error) {
	frame, err := protocol.ReadFrame(c.Conn, maxResponse, nil)
	if err != nil {
		return nil, err
	}
	const flexible = false // makes no difference for the correlation id
	r := wire.NewReader(frame, flexible)
	correlationID := r.Int32()
	sent, _ := c.sent.LoadAndDelete(correlationID)
	h, asked := sent.(protocol.RequestHeader)
	if !asked {
		return nil, fmt.Errorf("a response belongs to no request: %w", protocol.ErrMalformed)
	}
	_, _, err = protocol.CheckResponse(frame, h.Key, h.Version)
	return frame, err
}
