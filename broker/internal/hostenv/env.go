// Package hostenv gives the parts of a broker access to the host: its file system, network and names.
package hostenv

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"time"

	"github.com/gracchus-mq/gracchus/security/kerberos"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
)

// Env is everything outside the process that a broker uses. Tests replace its parts, and run whole
// brokers on a memory file system and in-process connections in one testing/synctest bubble.
type Env struct {
	FS vfs.FS
	// Listen opens a socket at host:port.
	Listen func(ctx context.Context, address string) (net.Listener, error)
	// ListenLocal opens a socket at a path, for commands of this host's administrator. If it is nil, the commands reach a
	// running embedded ZooKeeper only by its TCP address.
	ListenLocal func(path string) (net.Listener, error)
	// Dial connects to another broker or to ZooKeeper at host:port.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Resolve returns the addresses of a host name that stands for a whole ZooKeeper ensemble.
	// If it is nil, Dial gets the name.
	Resolve func(ctx context.Context, host string) ([]string, error)
	// FileID identifies an open file: no other file that is open at the same time, on any host, has the same id. The id
	// must change with each boot. A broker stores the ids of its lock files. If it finds the same ids after a crash, that
	// proves that the previous process is dead, and that the host has not rebooted.
	//
	// If FileID is nil or fails, a broker that starts after a crash waits until the ZooKeeper session of the previous
	// process expires. The broker then also treats its logs as if the host had rebooted.
	FileID func(path string) (string, error)
	// IsInMemory reports whether the file system of a path keeps its files only in memory. It can be nil.
	IsInMemory func(path string) bool
	// Hostname returns the name by which other hosts reach this host.
	Hostname func(ctx context.Context) string
	// OpenZooKeeperStore opens the store of the embedded ZooKeeper, a plain file at path.
	OpenZooKeeperStore func(path string) (zkserver.Store, error)
	Logger             *slog.Logger
	// HeapBytes is the maximum size of the heap, or 0 if it is unknown.
	HeapBytes int64
}

// New returns the environment of this host: its file system and network.
func New(logger *slog.Logger) Env {
	var listen net.ListenConfig
	dial := net.Dialer{Timeout: 10 * time.Second}
	return Env{
		FS: vfs.OS(),
		Listen: func(ctx context.Context, address string) (net.Listener, error) {
			return listen.Listen(ctx, "tcp", address)
		},
		ListenLocal: listenLocal,
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			return dial.DialContext(ctx, "tcp", address)
		},
		Resolve:    net.DefaultResolver.LookupHost,
		FileID:     fileID,
		IsInMemory: isInMemory,
		Hostname:   hostname,
		OpenZooKeeperStore: func(path string) (zkserver.Store, error) {
			return zkserver.OpenBolt(path)
		},
		Logger: logger,
	}
}

// Validate returns an error if a part is missing that must not be nil.
func (e Env) Validate() error {
	hasNetwork := e.Listen != nil && e.Dial != nil && e.Hostname != nil
	hasStorage := e.FS != nil && e.OpenZooKeeperStore != nil
	if !hasNetwork || !hasStorage || e.Logger == nil {
		return errors.New("broker: an Env needs all of its parts")
	}
	return nil
}

// WithLogger returns a copy of e with another logger.
func (e Env) WithLogger(logger *slog.Logger) Env {
	e.Logger = logger
	return e
}

// Kerberos returns the part of e that package kerberos needs.
func (e Env) Kerberos() kerberos.Env {
	return kerberos.Env{Dial: e.Dial, Logger: e.Logger.With("component", "kerberos")}
}
