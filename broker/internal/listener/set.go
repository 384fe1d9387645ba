// Package listener manages a broker's listeners: their sockets, certificates, SASL authentication and
// connection limits, and their changes while the broker runs. It also dials other brokers, which takes
// the same certificates and credentials.
package listener

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"syscall"

	"github.com/gracchus-mq/gracchus/broker/internal/hostenv"
	"github.com/gracchus-mq/gracchus/broker/internal/zookeeper"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/config"
)

// Config is what a Set needs.
type Config struct {
	Settings       *config.Settings
	Env            hostenv.Env
	Certificates   *Certificates
	Authentication *Authentication
	// OnAdvertise is called with the advertised endpoints after Bind, and whenever they change.
	OnAdvertise func([]config.Listener)
}

// Bound is a listener with its socket.
type Bound struct {
	config.Listener                 // with the port that it got
	configured      config.Listener // its port may be 0
	socket          *socket
	security        security // its certificates and SASL mechanisms
}

// Addr returns the address of the socket.
func (b *Bound) Addr() net.Addr { return b.socket.Addr() }

// matches reports whether l describes b. If b was configured with port 0, l can have either 0 or the port that the system has chosen.
func (b *Bound) matches(l config.Listener) bool { return l == b.configured || l == b.Listener }

// listen opens the socket of a listener.
func listen(ctx context.Context, env hostenv.Env, l config.Listener) (Bound, error) {
	b := Bound{Listener: l, configured: l}
	open, err := env.Listen(ctx, l.Address())
	if err != nil {
		return b, err
	}
	b.socket = newSocket(open)
	if tcp, ok := b.socket.Addr().(*net.TCPAddr); ok {
		b.Port = tcp.Port
	}
	return b, nil
}

// Set is the open listeners of a broker. At its start, the broker calls Bind, Secure and Follow in this order. From Follow on, the
// set follows the dynamic settings: Change opens and closes listeners as they say (change.go). At its shutdown, the broker calls
// StopFollowing and Close. Current and Change may be called at any time, by any goroutine.
type Set struct {
	deps    Config
	initial *config.Broker // the settings of Bind

	// Follow sets these.
	server       *server.Server
	registration *zookeeper.Registration
	// changeToken is a lock: Change takes the channel's only token when it begins, and puts the token back when it ends. The channel
	// is empty until Follow, and after StopFollowing, so no Change runs then.
	changeToken chan struct{}
	// registrationDue is set while ZooKeeper may lack the advertised endpoints. changeToken guards it.
	registrationDue bool

	mu        sync.Mutex
	bound     []Bound
	endpoints []config.Listener // the advertised endpoints
}

// NewSet returns a set without listeners.
func NewSet(cfg Config) *Set { return &Set{deps: cfg, changeToken: make(chan struct{}, 1)} }

// Bind opens the sockets of all configured listeners. After an error, none is open.
func (s *Set) Bind(ctx context.Context, cfg *config.Broker) error {
	s.initial = cfg
	var all []Bound
	for _, l := range cfg.Listeners {
		b, err := listen(ctx, s.deps.Env, l)
		if err != nil {
			closeSockets(all)
			if op, ok := errors.AsType[*net.OpError](err); ok {
				err = op.Err // the message below names the address already
			}
			hint := ""
			if errors.Is(err, syscall.EADDRINUSE) {
				hint = " (is another broker running there?)"
			}
			return fmt.Errorf("listener %s cannot listen on %s%s: %w", l.Name, l.Address(), hint, err)
		}
		all = append(all, b)
	}
	endpoints := s.recordBound(ctx, cfg, all)
	s.deps.OnAdvertise(endpoints)
	return nil
}

// Close closes the sockets. It is needed if the server, which normally closes them, has never started.
func (s *Set) Close(context.Context) error {
	all, _ := s.Current()
	closeSockets(all)
	return nil
}

func closeSockets(all []Bound) {
	for _, b := range all {
		b.socket.Close()
	}
}

// recordBound records which sockets are open, and returns the endpoints that the broker advertises for them.
func (s *Set) recordBound(ctx context.Context, cfg *config.Broker, all []Bound) []config.Listener {
	endpoints := endpointsOf(ctx, s.deps.Env, cfg, all)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bound = all
	s.endpoints = endpoints
	return endpoints
}

// Current returns the open listeners, and the advertised endpoints. Callers other than Secure must not modify the returned slices.
func (s *Set) Current() ([]Bound, []config.Listener) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.bound, s.endpoints
}

// forServer returns a listener as the server needs it.
func (s *Set) forServer(b Bound) server.Listener {
	l := server.Listener{
		Listener:    b.socket,
		Name:        b.Name,
		Protocol:    b.SecurityProtocol,
		TLS:         b.security.tls,
		InterBroker: b.Name == s.initial.InterBroker || b.Name == s.initial.ControlPlane,
	}
	if b.security.sasl != nil { // a nil pointer would make an interface value that is not nil
		l.SASL = b.security.sasl
	}
	return l
}

// replaceSocket records that a listener has another socket at the same address.
func (s *Set) replaceSocket(old, now *socket) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bound = slices.Clone(s.bound) // callers of Current may still read the old slice
	for i := range s.bound {
		if s.bound[i].socket == old {
			s.bound[i].socket = now
		}
	}
}
