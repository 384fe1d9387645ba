package zkserver

import (
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
)

// Serve accepts connections from l until the server is stopped or l is closed. It closes l.
// Several listeners can be served at the same time, each with its own call. It returns
// ErrStopped after Stop, or the store's error if the store has failed.
func (s *Server) Serve(l net.Listener) error {
	const internal = false
	return s.serve(l, internal)
}

// ServeInternal is Serve for the process that embeds the server. MaxConnections,
// MaxSessions and MaxWatchBytes do not apply to these connections, so external clients cannot
// lock that process out. Their requests, responses and events are also allowed more memory.
func (s *Server) ServeInternal(l net.Listener) error {
	const internal = true
	return s.serve(l, internal)
}

func (s *Server) serve(l net.Listener, internal bool) error {
	s.mu.Lock()
	if !s.started || s.stopped {
		s.mu.Unlock()
		return errors.Join(ErrStopped, l.Close())
	}
	s.listeners[l] = struct{}{}
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		delete(s.listeners, l)
		s.mu.Unlock()
		_ = l.Close()
	}()
	return s.acceptAll(l, internal)
}

// acceptAll accepts connections until l is closed, Stop is called (s.stop), or the server's loop has ended (s.done).
func (s *Server) acceptAll(l net.Listener, internal bool) error {
	pause := time.Duration(0)
	for {
		nc, err := l.Accept()
		if err != nil {
			select {
			case <-s.stop:
				return ErrStopped
			case <-s.done:
				return s.Err()
			default:
			}
			if errors.Is(err, net.ErrClosed) {
				return fmt.Errorf("zkserver: accept: %w", err)
			}
			// The process has probably run out of file descriptors. Try again after a
			// pause.
			pause = backoff.Policy{First: 10 * time.Millisecond, Max: time.Second}.Next(pause)
			s.cfg.Logger.Warn("zkserver: cannot accept a connection", "listener", l.Addr().String(), "err", err, "retry_in", pause)
			select {
			case <-time.After(pause):
			case <-s.stop:
				return ErrStopped
			case <-s.done:
				return s.Err()
			}
			continue
		}
		pause = 0
		s.accept(nc, internal)
	}
}

func (s *Server) accept(nc net.Conn, internal bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		_ = nc.Close()
		return
	}
	if !internal && s.externalConns >= s.cfg.MaxConnections {
		if s.refusals.Allow() {
			s.cfg.Logger.Warn("zkserver: too many connections", "limit", s.cfg.MaxConnections,
				"refused", nc.RemoteAddr().String(), "others_refused", s.refusals.Suppressed())
		}
		_ = nc.Close()
		return
	}
	if async.IsClosed(s.done) { // the loop has failed, and closeAll has not set stopped yet
		_ = nc.Close()
		return
	}
	c := newConn(nc, &s.cfg, &s.inbox, s.loop.clock)
	c.internal = internal
	s.conns[c] = struct{}{}
	if !internal {
		s.externalConns++
	}
	s.wg.Go(func() { s.runConn(c) })
}

// runConn runs a connection's reader and writer. When both have ended, it tells the server's loop.
func (s *Server) runConn(c *conn) {
	var both sync.WaitGroup
	both.Go(c.write)
	both.Go(c.read)
	both.Wait()
	s.mu.Lock()
	delete(s.conns, c)
	if !c.internal {
		s.externalConns--
	}
	s.mu.Unlock()
	s.inbox.putDisconnected(c)
}
