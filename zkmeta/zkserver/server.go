// Package zkserver is an embedded ZooKeeper server with one node. It has the znodes, sessions, watches and errors of Apache
// ZooKeeper 3.8, and ZooKeeper's client protocol. Its data is in one file or in memory.
//
// A broker without a configured ZooKeeper runs this server inside its own process, and connects to it with the same client as
// to any ZooKeeper. So there is only one way to store metadata, and the same tests run on both servers. ZooKeeper's tools can
// read the data if the broker's property gracchus.zookeeper.listen is set.
//
// One goroutine, the loop, owns all state and serves one request after the other (loop.go). It serves all waiting requests from
// memory, and stages their responses and watch events: it appends them to their connections, but does not send them yet. It
// stores the changes with one commit, and only then sends the staged output. So a client never sees a change that a crash could
// undo, and a hundred waiting writers share one fsync. Each connection has a goroutine that reads and one that writes
// (conn.go), so a slow client delays no other client.
//
// A connection is internal if it comes from the process that embeds the server, and external otherwise. A container is a node that
// is deleted once its last child is gone. Points in time are time.Durations since the start of the server. Package zkproto defines
// multis and zxids.
package zkserver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
)

// ErrStopped is returned by Serve after the server was stopped.
var ErrStopped = errors.New("zkserver: stopped")

// Server is the embedded ZooKeeper. Its methods are safe for concurrent use.
//
// mu guards the connections, the listeners, and whether the server is started or stopped.
// The inbox has its own lock. Start holds mu while it loads the store. Apart from that,
// no goroutine holds two locks of this package at once, or holds one while it waits.
type Server struct {
	cfg   Config
	loop  *loop
	inbox inbox

	mu            sync.Mutex
	started       bool
	stopped       bool
	conns         map[*conn]struct{}
	externalConns int // the number of connections in conns that come from Serve, and not from ServeInternal
	listeners     map[net.Listener]struct{}

	refusals loglimit.Limit // limits the log lines about refused connections

	stop    chan struct{} // closed by Stop
	done    chan struct{} // closed when the loop has ended
	failure error         // why the loop ended by itself; read it after done is closed
	wg      sync.WaitGroup
}

// New returns a server with the state in store. The server uses the store from Start to
// Stop. The caller closes it after that.
func New(cfg Config, store Store) (*Server, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	if store == nil {
		return nil, errors.New("zkserver: no store")
	}
	s := &Server{
		cfg:       cfg,
		inbox:     inbox{wake: make(chan struct{}, 1)},
		conns:     map[*conn]struct{}{},
		listeners: map[net.Listener]struct{}{},
		stop:      make(chan struct{}),
		done:      make(chan struct{}),
	}
	s.loop = newLoop(cfg, store, &s.inbox)
	return s, nil
}

// Start loads the store. Listeners can be served after it has returned. Sessions of an
// earlier run get their full timeout again.
func (s *Server) Start(context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.started || s.stopped {
		return errors.New("zkserver: started twice, or after Stop")
	}
	if err := s.loop.load(); err != nil {
		return fmt.Errorf("zkserver: load: %w", err)
	}
	s.started = true
	s.wg.Go(func() {
		s.failure = s.loop.run(s.stop)
		close(s.done)
		s.closeAll()
	})
	return nil
}

func (s *Server) closeAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = true
	for l := range s.listeners {
		_ = l.Close()
	}
	for c := range s.conns {
		c.close()
	}
}

// Stop ends the server. It closes all connections. Sessions remain in the store. Stop
// returns when all goroutines have ended, or returns ctx's error.
func (s *Server) Stop(ctx context.Context) error {
	s.mu.Lock()
	stillOpen := !s.stopped
	if !async.IsClosed(s.stop) {
		close(s.stop)
		if !s.started {
			close(s.done) // there is no loop that would close it
		}
	}
	s.mu.Unlock()
	if stillOpen {
		s.closeAll()
	}
	if err := async.WaitGroup(ctx, &s.wg); err != nil {
		return fmt.Errorf("zkserver: stop: %w", err)
	}
	return nil
}

// Done returns a channel that is closed when the server has ended: after Stop, or because
// the store failed. Err returns which.
func (s *Server) Done() <-chan struct{} { return s.done }

// Err returns why the server has ended. It returns nil until Done is closed.
func (s *Server) Err() error {
	switch {
	case !async.IsClosed(s.done):
		return nil
	case s.failure != nil:
		return s.failure
	}
	return ErrStopped
}
