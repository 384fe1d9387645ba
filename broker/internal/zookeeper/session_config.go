package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"path/filepath"

	"github.com/gracchus-mq/gracchus/broker/internal/hostenv"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/security/tlsconf"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
)

// SessionConfig returns how to connect to ZooKeeper. e is the embedded ZooKeeper to connect to, or nil for the one in cfg.
func SessionConfig(env hostenv.Env, cfg config.ZooKeeper, e *Embedded) (c session.Config, err error) {
	c = session.Config{
		Servers:        cfg.Servers,
		Chroot:         cfg.Chroot,
		SessionTimeout: cfg.SessionTimeout,
		ConnectTimeout: cfg.ConnectTimeout,
		MaxInFlight:    cfg.MaxInFlight,
		MaxPacketBytes: maxRequestBytes(cfg),
		Dial:           env.Dial,
		Resolve:        env.Resolve,
		Logger:         env.Logger.With("component", "zookeeper session"),
	}
	if cfg.SetACL {
		c.ACL = zkmeta.OwnerACL
	}
	if c.SASL, err = saslClient(env, cfg.Login); err != nil {
		return c, err
	}
	if cfg.TLS != nil && !cfg.Embedded { // the embedded ZooKeeper has no TLS
		if c.Secure, err = tlsHandshake(*cfg.TLS, env.Logger); err != nil {
			return c, err
		}
	}
	if e != nil {
		// The connection stays inside the process. The address is only a placeholder, which Dial ignores.
		c.Servers = []string{net.JoinHostPort(embeddedAddress, session.DefaultPort)}
		c.MaxInFlight = max(c.MaxInFlight, embeddedInFlight) // many requests at once can share one write to the disk
		c.Resolve = nil
		c.Dial = func(ctx context.Context, _ string) (net.Conn, error) { return e.inside.Dial(ctx) }
	}
	return c, nil
}

// maxRequestBytes returns the limit of a request to ZooKeeper. It is never below ZooKeeper's default,
// because the controller combines many writes in one request, and relies on that much room.
func maxRequestBytes(cfg config.ZooKeeper) int {
	limit := max(cfg.MaxPacketBytes, zkproto.DefaultMaxFrame)
	switch {
	case cfg.Embedded:
		return min(limit, zkserver.LargestRequest)
	case cfg.MaxPacketBytes == 0:
		return session.DefaultMaxPacketBytes
	}
	return limit
}

// tlsHandshake returns how to make a connection to ZooKeeper a TLS connection.
func tlsHandshake(settings config.TLS, logger *slog.Logger) (func(context.Context, net.Conn, string) (net.Conn, error), error) {
	const betweenBrokers = false
	endpoint, err := tlsconf.New(settings, betweenBrokers)
	if err != nil {
		return nil, err
	}
	for _, warning := range endpoint.Warnings() {
		logger.Warn(warning)
	}
	return func(ctx context.Context, conn net.Conn, server string) (net.Conn, error) {
		// The server's certificate may have either the configured name, or the IP address of the connection.
		names := make([]string, 0, 2)
		for _, address := range []string{server, conn.RemoteAddr().String()} {
			if host, _, err := net.SplitHostPort(address); err == nil {
				names = append(names, host)
			}
		}
		return hostenv.Handshake(ctx, conn, endpoint.Client(names...))
	}, nil
}

// UseRunning points cfg to the embedded ZooKeeper of a broker that runs with these log directories. Such a broker listens on a
// Unix socket in the directory that has ZooKeeper's data. UseRunning returns that directory, or "" if no broker runs there.
func UseRunning(ctx context.Context, cfg *session.Config, dirs []string) (string, error) {
	for _, dir := range dirs {
		socket := filepath.Join(dir, embeddedSocket)
		c, err := hostenv.DialLocal(ctx, socket)
		if errors.Is(err, fs.ErrPermission) {
			return "", fmt.Errorf("connect to the running broker: %w; run this command as the broker's user, or as root", err)
		}
		if err != nil {
			continue // no broker listens in this directory
		}
		c.Close()
		cfg.Servers = []string{net.JoinHostPort(embeddedAddress, session.DefaultPort)} // only a placeholder, which Dial ignores
		cfg.Resolve = nil
		cfg.Dial = func(ctx context.Context, _ string) (net.Conn, error) { return hostenv.DialLocal(ctx, socket) }
		return dir, nil
	}
	return "", nil
}
