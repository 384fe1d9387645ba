package zkserver

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/gracchus-mq/gracchus/security/sasl"
	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// Config is the configuration of a Server. A field with the zero value gets its default.
type Config struct {
	// TickTime is ZooKeeper's time unit. It only sets the defaults of the session timeout
	// limits. Default: 2 s.
	TickTime time.Duration
	// MinSessionTimeout and MaxSessionTimeout limit the session timeout that a client gets.
	// Defaults: 2 and 20 ticks.
	MinSessionTimeout time.Duration
	MaxSessionTimeout time.Duration
	// MaxRequestBytes limits a request's frame, as jute.maxbuffer does. Default: 1 MiB - 1.
	// Maximum: LargestRequest. It applies only to external clients.
	MaxRequestBytes int
	// MaxConnections limits the open connections. Further ones are closed at once. Default:
	// 64.
	MaxConnections int
	// MaxOutstanding limits the outstanding requests of one connection. The server reads no
	// more from the connection until some have a response. Default: 1000.
	MaxOutstanding int
	// MaxSessions limits the sessions, connected or not. Further clients are rejected.
	// Default: 10,000.
	MaxSessions int
	// MaxWatchBytes limits the memory for the watches of all connections. A watch takes
	// about 300 bytes and its path. Above the limit, the client with the most watches is
	// disconnected. Default: 32 MiB.
	MaxWatchBytes int
	// SASL returns the server's side of SASL authentication. A client that has authenticated has the
	// identity sasl:<name>. Default: nobody can authenticate.
	SASL func() sasl.Server
	// RequireSASL refuses all requests of external clients that have not authenticated.
	RequireSASL bool
	// Logger is optional. Default: none.
	Logger *slog.Logger
}

// LargestRequest is the size of the largest request that a server can accept. It is the limit for internal connections,
// because the restore of a backup must be able to write nodes that were created under a higher MaxRequestBytes.
const LargestRequest = 64 << 20

// maxPathBytes limits the length of a znode's path. The path is the node's key on the disk, and a key has at most
// 32 KiB. ZooKeeper has no such limit except the frame size.
const maxPathBytes = 16 << 10

const handshakeTimeout = 10 * time.Second // how long a connection may take to send its first request

const containerInterval = time.Minute // the time between two searches for containers to delete

func (c Config) withDefaults() (Config, error) {
	c.TickTime = cmp.Or(c.TickTime, 2*time.Second)
	c.MinSessionTimeout = cmp.Or(c.MinSessionTimeout, 2*c.TickTime)
	c.MaxSessionTimeout = cmp.Or(c.MaxSessionTimeout, 20*c.TickTime)
	c.MaxRequestBytes = cmp.Or(c.MaxRequestBytes, zkproto.DefaultMaxFrame)
	c.MaxConnections = cmp.Or(c.MaxConnections, 64)
	c.MaxOutstanding = cmp.Or(c.MaxOutstanding, 1000)
	c.MaxSessions = cmp.Or(c.MaxSessions, 10_000)
	c.MaxWatchBytes = cmp.Or(c.MaxWatchBytes, 32<<20)
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf("zkserver: "+format, args...)) }
	if c.TickTime < time.Millisecond {
		bad("TickTime %v: want at least 1 ms", c.TickTime)
	}
	if c.MinSessionTimeout < time.Millisecond || c.MinSessionTimeout > c.MaxSessionTimeout {
		bad("MinSessionTimeout %v: want 1 ms up to MaxSessionTimeout, %v", c.MinSessionTimeout, c.MaxSessionTimeout)
	}
	if c.MaxSessionTimeout > 24*time.Hour {
		bad("MaxSessionTimeout %v: want at most 24 h", c.MaxSessionTimeout)
	}
	if c.MaxRequestBytes < 1024 || c.MaxRequestBytes > LargestRequest {
		bad("MaxRequestBytes %d: want 1024 to 64 MiB", c.MaxRequestBytes)
	}
	if c.RequireSASL && c.SASL == nil {
		bad("RequireSASL without SASL")
	}
	limits := map[string]int{
		"MaxConnections": c.MaxConnections,
		"MaxOutstanding": c.MaxOutstanding,
		"MaxSessions":    c.MaxSessions,
		"MaxWatchBytes":  c.MaxWatchBytes,
	}
	for name, n := range limits {
		if n < 1 {
			bad("%s %d: want at least 1", name, n)
		}
	}
	return c, errors.Join(errs...)
}
