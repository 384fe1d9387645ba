package console

import (
	"context"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// avoidSilentFor is how long the console avoids a broker that has accepted a connection and then not responded.
// Otherwise each request of a page would wait for that broker, one after the other.
const avoidSilentFor = 10 * time.Second

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// Dialer wraps dial for the clients of the console. The result fails at once for a broker that was silent a moment ago.
func Dialer(dial dialFunc) dialFunc {
	var silent sync.Map // maps an address to the time.Time until which it is avoided
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if until, ok := silent.Load(address); ok && time.Now().Before(until.(time.Time)) {
			return nil, fmt.Errorf("%s has not responded before: %w", address, os.ErrDeadlineExceeded)
		}
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		avoid := func() { silent.Store(address, time.Now().Add(avoidSilentFor)) }
		return &watchedConn{Conn: conn, silent: avoid}, nil
	}
}

// watchedConn calls silent if a read times out before the broker has sent its first byte.
type watchedConn struct {
	net.Conn
	silent    func()
	responded atomic.Bool
}

func (c *watchedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.responded.Store(true)
	} else if netErr, ok := err.(net.Error); ok && netErr.Timeout() && !c.responded.Load() {
		c.silent()
	}
	return n, err
}
