package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"time"

	"github.com/gracchus-mq/gracchus/security/sasl"
	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// Default values. They are Kafka's, where Kafka has one.
const (
	DefaultSessionTimeout = 18 * time.Second
	DefaultMaxInFlight    = 10
	DefaultPort           = "2181"
	// DefaultMaxPacketBytes is the limit of Kafka's ZooKeeper client (jute.maxbuffer).
	DefaultMaxPacketBytes = 4 << 20
)

// Config contains the addresses and limits of a Client. A field with the zero value gets
// its default.
type Config struct {
	// Servers are the "host:port" addresses of one ensemble. They are tried in random order.
	Servers []string
	// Chroot is a path, such as "/kafka", that is put before all paths. Start creates it.
	// "" means no chroot.
	Chroot string
	// SessionTimeout is the requested timeout. The server may grant another one within its
	// limits.
	SessionTimeout time.Duration
	// ConnectTimeout limits Start. Default: SessionTimeout.
	ConnectTimeout time.Duration
	// MaxInFlight limits the requests that wait for a response
	// (zookeeper.max.in.flight.requests). A Multi counts as one.
	MaxInFlight int
	// MaxPacketBytes limits the size of a request (jute.maxbuffer). It does not limit a response, because the list of a
	// node's children can be of any size.
	MaxPacketBytes int
	// SASL returns the client's side of SASL authentication, which precedes all other requests of a
	// connection. server is one of Servers, and address is the address of it that was dialed.
	// If an error wraps ErrAuthFailed, Start does not try again. Default: no authentication.
	SASL func(ctx context.Context, server, address string) (sasl.Client, error)
	// ACL returns the ACL of a new node. path is relative to the chroot. For the chroot itself and its parents, which Start
	// creates, path is the full path. Default: OpenACL.
	ACL func(path string) []ACL
	// Dial opens a connection to one of Servers, or to one of its resolved addresses if
	// Resolve is set. Default: TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Resolve returns the addresses of a host name. They are tried one after the other.
	// Default: DNS if Dial is not set, otherwise none.
	Resolve func(ctx context.Context, host string) ([]string, error)
	// Secure makes a new connection a TLS connection. server is one of Servers. Default: no TLS.
	Secure func(ctx context.Context, conn net.Conn, server string) (net.Conn, error)
	// Logger logs connects, disconnects and expired sessions. Default: none.
	Logger *slog.Logger
}

func (c *Config) dial(ctx context.Context, to target) (net.Conn, error) {
	conn, err := c.Dial(ctx, to.address)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return nil, refusedError{err}
	}
	if err != nil {
		return conn, err
	}
	if c.Secure == nil {
		return conn, nil
	}
	secured, err := c.Secure(ctx, conn, to.server)
	if err != nil {
		conn.Close()
		return nil, err
	}
	return secured, nil
}

// cleanChroot returns a chroot without a trailing slash. For the root it returns "".
func cleanChroot(chroot string) (string, error) {
	if chroot == "" || chroot == "/" {
		return "", nil
	}
	chroot = strings.TrimSuffix(chroot, "/")
	if err := zkproto.CheckPath(chroot); err != nil {
		return "", fmt.Errorf("chroot: %w", err)
	}
	return chroot, nil
}

func (c Config) withDefaults() (Config, error) {
	var err error
	if len(c.Servers) == 0 {
		return c, errors.New("zookeeper session: no servers")
	}
	if c.Chroot, err = cleanChroot(c.Chroot); err != nil {
		return c, fmt.Errorf("zookeeper session: %w", err)
	}
	if c.SessionTimeout < 0 || c.ConnectTimeout < 0 || c.MaxInFlight < 0 || c.MaxPacketBytes < 0 {
		return c, errors.New("zookeeper session: a negative limit")
	}
	c.SessionTimeout = cmp.Or(c.SessionTimeout, DefaultSessionTimeout)
	c.ConnectTimeout = cmp.Or(c.ConnectTimeout, c.SessionTimeout)
	c.MaxInFlight = cmp.Or(c.MaxInFlight, DefaultMaxInFlight)
	c.MaxPacketBytes = cmp.Or(c.MaxPacketBytes, DefaultMaxPacketBytes)
	if c.Dial == nil {
		var d net.Dialer
		if c.Resolve == nil {
			c.Resolve = net.DefaultResolver.LookupHost
		}
		c.Dial = func(ctx context.Context, addr string) (net.Conn, error) { return d.DialContext(ctx, "tcp", addr) }
	}
	if c.ACL == nil {
		c.ACL = func(string) []ACL { return OpenACL() }
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return c, nil
}
