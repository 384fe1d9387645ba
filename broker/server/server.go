package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/broker/internal/clienttable"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
)

// Server accepts connections on listeners and handles their requests. To end it, call Drain, which lets clients finish their
// requests, and then Stop. It is safe for concurrent use.
type Server struct {
	cfg    Config
	log    *slog.Logger
	routes routeTable
	pool   *bufferPool

	// Each kind of peer has its own limits on memory and on TLS handshakes, so that it cannot use up those of the others.
	clients, brokers, unauthenticated  budgets
	clientHandshakes, brokerHandshakes pendingHandshakes
	claims                             loginClaims // the logins that claim to be those of brokers
	fetchQueues                        fetchQueues // limits how many expensive fetches run at a time

	conns    *connSet
	overflow overflow  // the connections beyond the limits; see Config.OverflowConnections
	idle     idleConns // the idle connections whose reader goroutines have ended, to save their stacks
	refused  refusedConns

	applications *clienttable.Table // the client applications that use this broker, for reports
	failureLog   *failureLog
	waitLog      loglimit.Limit // for new connections that wait because of a limit

	lastConnNumber    atomic.Uint64    // see conn.number
	oversizedRequests budget.Shortages // counts the requests above Config.MaxWorkBytes
	rates             rates

	mu         sync.Mutex
	listeners  []*Listener
	started    bool
	stopCalled bool // set by Stop after it has closed everything; listeners can no longer change

	running atomic.Int64 // number of goroutines, plus one until Stop, so that it cannot reach 0 earlier
	endOnce sync.Once
	ended   chan struct{} // closed when all goroutines have ended after Stop

	// opened points to a channel that the method Open closes, to signal that clients are served. The method Withdraw goes back to
	// serving only brokers, and stores a new channel. Both methods hold mu.
	opened           atomic.Pointer[chan struct{}]
	drainOnce        sync.Once
	draining         chan struct{} // closed by Drain
	drainExpiredOnce sync.Once
	drainExpired     chan struct{} // closed maxDrainWrite after the start of a drain: requests that still wait for memory end
	stopOnce         sync.Once
	stopped          chan struct{} // closed by Stop
}

// New returns a server. The server owns the listeners from then on.
func New(cfg Config, routes []Route, listeners []Listener) (*Server, error) {
	if len(listeners) == 0 {
		return nil, errors.New("server: no listeners")
	}
	own := make([]*Listener, len(listeners))
	for i := range listeners {
		own[i] = &listeners[i]
		if err := own[i].init(); err != nil {
			return nil, err
		}
	}
	cfg.setDefaults()
	log := cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	s := &Server{
		waitLog:         loglimit.Limit{Max: 1},
		cfg:             cfg,
		log:             log,
		listeners:       own,
		pool:            new(bufferPool),
		clients:         newBudgets(&cfg),
		brokers:         newBudgets(&cfg),
		unauthenticated: budgets{frames: newFrameBudgets(cfg.LoginBytes), work: budget.NewWeighted(cfg.LoginBytes)},
		conns:           newConnSet(cfg.Limits, own),
		failureLog:      newFailureLog(log),
		ended:           make(chan struct{}),
		draining:        make(chan struct{}),
		drainExpired:    make(chan struct{}),
		stopped:         make(chan struct{}),
	}
	var err error
	s.routes, err = newRouteTable(routes, &s.clients, &s.brokers)
	if err != nil {
		return nil, err
	}
	s.fetchQueues.init(cfg.LargeFetchesAtOnce)
	s.applications = clienttable.New(cfg.TopicExists, time.Now())
	s.overflow.srv = s
	s.opened.Store(new(make(chan struct{})))
	s.running.Store(1)
	s.clientHandshakes.init(&cfg)
	s.brokerHandshakes.init(&cfg)
	s.idle.spawn = s.spawn
	s.idle.endReadersAbove.Store(manyConns)
	if !cfg.BrokersOnly {
		s.Open()
	}
	return s, nil
}

// Start starts to accept connections. With BrokersOnly, it accepts clients only after Open.
func (s *Server) Start(context.Context) error {
	s.mu.Lock()
	if s.started || s.stopCalled {
		s.mu.Unlock()
		return errors.New("server: started twice, or after its end")
	}
	s.started = true
	listeners := s.listeners
	s.mu.Unlock()
	for _, l := range listeners {
		s.spawn(func() { s.accept(l) })
	}
	s.spawn(s.sweep)
	return nil
}

// SetLimits replaces the connection limits. Open connections stay open.
func (s *Server) SetLimits(l Limits) { s.conns.setLimits(l) }

// spawn runs f in a goroutine for which Stop waits.
func (s *Server) spawn(f func()) {
	s.running.Add(1)
	go func() {
		defer s.exited()
		f()
	}()
}

func (s *Server) exited() {
	if s.running.Add(-1) == 0 {
		s.endOnce.Do(func() { close(s.ended) })
	}
}

func (s *Server) isDraining() bool {
	return async.IsClosed(s.draining)
}

// maxDrainWrite is how long clients may take to read their last responses when the broker stops.
const maxDrainWrite = 3 * time.Second

// Drain ends the connections of clients. It closes all listeners but those for the broker's requests to itself, responds
// to the requests that have been read, and closes each connection after its last response was written, or
// could not be written in time. It returns when all connections have ended. If ctx ends first, the
// error has the number of remaining connections, and names one of them.
func (s *Server) Drain(ctx context.Context) error {
	s.drainOnce.Do(func() {
		close(s.draining)
		for _, l := range s.allListeners() {
			if !l.Internal {
				l.Close()
			}
		}
	})
	for _, c := range s.conns.all() {
		c.responses.hurryDelayed() // requests that wait, such as fetches without records, respond now
	}
	deadline := time.Now().Add(maxDrainWrite)
	expiry := time.AfterFunc(maxDrainWrite, s.expireDrain)
	defer expiry.Stop()
	for {
		// A connection that is accepted later closes itself when it sees that the server drains.
		left := s.conns.external()
		if len(left) == 0 {
			return nil
		}
		for _, c := range left {
			c.drain(deadline)
		}
		if err := async.Wait(ctx, s.conns.removed); err != nil {
			return fmt.Errorf("server: %d connections are not done, such as that of %s: %w", len(left), left[0].describe(), err)
		}
	}
}

// expireDrain closes the connections that are left. No response can be written any more, so no handler needs to wait for one.
func (s *Server) expireDrain() {
	s.drainExpiredOnce.Do(func() { close(s.drainExpired) })
	for _, c := range s.conns.external() {
		c.close()
	}
}

// Stop closes everything and waits until all goroutines have ended. If ctx ends first, the error
// has the number of running goroutines. That happens if a handler does not return.
func (s *Server) Stop(ctx context.Context) error {
	s.stopOnce.Do(func() {
		s.drainOnce.Do(func() { close(s.draining) })
		close(s.stopped)
		s.conns.close()
		s.idle.close()
		s.refused.close()
		for _, l := range s.allListeners() {
			l.Close()
		}
		for _, c := range s.conns.all() {
			c.close()
		}
		s.failureLog.logAllCounts()
		s.mu.Lock()
		s.stopCalled = true
		s.mu.Unlock()
		s.exited() // s.running began at 1 in New, and can now reach 0
	})
	if err := async.Wait(ctx, s.ended); err != nil {
		return fmt.Errorf("server: %d goroutines are still running: %w", s.running.Load(), err)
	}
	return nil
}

// sleep waits for d, or until the server drains. It returns errClosed if the connection's context ends first.
func (s *Server) sleep(conn context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-s.draining:
	case <-conn.Done():
		return errClosed
	}
	return nil
}
