package server

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/security/audit"
	"github.com/gracchus-mq/gracchus/security/quota"
)

// Config configures a server. A field with 0 gets the default given here. Most sizes in bytes limit the memory for one purpose, and
// apply twice: once to all clients, and once to all brokers.
type Config struct {
	MaxFrameBytes           int32         // socket.request.max.bytes; default 100 MiB
	InFlightBytes           int64         // for all frames larger than 8 KiB; default 112 MiB
	ConnectionInFlightBytes int64         // for requests of one connection that wait for their response; default 64 MiB
	WorkBytes               int64         // for what handlers allocate (Request.Reserve); default 64 MiB
	MaxWorkBytes            int64         // for one request, which is handled alone if it needs more than WorkBytes; default 1 GiB
	ResponseBytes           int64         // for responses without records that are being sent; default 64 MiB
	FetchResponseBytes      int64         // for responses with records; default 128 MiB
	FetchResponseFiles      int           // how many files the responses with records may keep open; default 1,024
	FetchesAtOnce           int           // how many responses with records are built at the same time; default 32
	LargeFetchesAtOnce      int           // how many fetches of clients with many partitions run at the same time; default 1
	LoginBytes              int64         // for large Kerberos and OAuth tokens of unauthenticated connections; default 8 MiB
	PendingHandshakes       int           // how many TLS handshakes may wait for their clients; default 1,000
	HandshakesAtOnce        int           // how many TLS handshakes may use a processor at a time; default 1
	MaxIdle                 time.Duration // connections.max.idle.ms; ≤ 0 means no limit
	FailedAuthDelay         time.Duration // connection.failed.authentication.delay.ms
	Limits                  Limits        // on the number of connections
	Descriptors             Descriptors   // lends file descriptors to connections; nil: only the process's limit applies

	// OverflowConnections is how many connections to the InterBroker listener may be open beyond Limits, ConnectionRates and
	// Descriptors. Only brokers are served on them. With 0, brokers wait in the kernel's queue, as clients do.
	OverflowConnections int

	// BrokersOnly makes the server serve only brokers until Open is called.
	BrokersOnly bool
	// FromBroker reports whether another broker runs at an address. This recognizes brokers even on the listeners for clients.
	// The function may wait, for example for a DNS lookup, but only until ctx ends. If it is nil, no address counts as a broker's.
	FromBroker func(ctx context.Context, host string) bool
	Probe      ProbeHandler // responds to probes; nil treats them as any other request
	// The server remembers the topics that each client application uses, but only those for which TopicExists returns true.
	// The function must not wait. If it is nil, the server remembers none.
	TopicExists func(topic string) bool

	ACLs            func() *acl.Snapshot // the current ACLs; nil allows everything
	Audit           *audit.Log           // nil: no audit log
	Quotas          *quota.Clients       // nil: clients have no quotas
	ConnectionRates *quota.Connections   // nil: connections are accepted as fast as they come
	Producers       *pacing.Producers    // lets fetches of old records give way to active producers; nil: they never do
	Log             *slog.Logger
	RequestLog      *slog.Logger // logs each request if its level is DEBUG; may be nil
}

func (cfg *Config) setDefaults() {
	cfg.MaxFrameBytes = cmp.Or(cfg.MaxFrameBytes, 100<<20)
	cfg.InFlightBytes = cmp.Or(cfg.InFlightBytes, 112<<20)
	cfg.ConnectionInFlightBytes = cmp.Or(cfg.ConnectionInFlightBytes, 64<<20)
	cfg.WorkBytes = cmp.Or(cfg.WorkBytes, 64<<20)
	cfg.MaxWorkBytes = max(cmp.Or(cfg.MaxWorkBytes, 1<<30), cfg.WorkBytes)
	cfg.ResponseBytes = cmp.Or(cfg.ResponseBytes, 64<<20)
	cfg.FetchResponseBytes = cmp.Or(cfg.FetchResponseBytes, 128<<20)
	cfg.FetchResponseFiles = cmp.Or(cfg.FetchResponseFiles, 1024)
	cfg.FetchesAtOnce = cmp.Or(cfg.FetchesAtOnce, 32)
	cfg.LargeFetchesAtOnce = cmp.Or(cfg.LargeFetchesAtOnce, 1)
	cfg.LoginBytes = cmp.Or(cfg.LoginBytes, 8<<20)
	cfg.PendingHandshakes = cmp.Or(cfg.PendingHandshakes, 1000)
	cfg.HandshakesAtOnce = cmp.Or(cfg.HandshakesAtOnce, 1)
	if cfg.TopicExists == nil {
		cfg.TopicExists = func(string) bool { return false }
	}
}
