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

// silence is how long a broker is not asked again after it has taken a connection without a response.
// Otherwise each request of a page would wait for it, one after the other.
const silence = 10 * time.Second

// Dialer returns a dialer for clients of the console. dial connects to a broker at host:port.
func Dialer(dial func(ctx context.Context, network, address string) (net.Conn, error)) func(ctx context.Context, network, address string) (net.Conn, error) {
	var silent sync.Map // from an address to the time.Time until which it is left alone
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if until, ok := silent.Load(address); ok && time.Now().Before(until.(time.Time)) {
			return nil, fmt.Errorf("%s has not responded before: %w", address, os.ErrDeadlineExceeded)
		}
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &watchedConn{Conn: conn, silent: func() { silent.Store(address, time.Now().Add(silence)) }}, nil
	}
}

// watchedConn reports a broker that has never responded.
type watchedConn struct {
	net.Conn
	silent    func()
	responded atomic.Bool
}

func (c *watchedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.responded.Store(true)
	} else if network, ok := err.(net.Error); ok && network.Timeout() && !c.responded.Load() {
		c.silent()
	}
	return n, err
}
