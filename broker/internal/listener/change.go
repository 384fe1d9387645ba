package listener

import (
	"context"
	"slices"

	"github.com/gracchus-mq/gracchus/broker/internal/zookeeper"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// This file opens and closes listeners while the broker runs, when listeners, advertised.listeners or
// listener.security.protocol.map change in its dynamic configuration.

// Follow enables Change, which from now on applies new settings to srv and to the broker's registration in ZooKeeper.
func (s *Set) Follow(srv *server.Server, registration *zookeeper.Registration) {
	s.server = srv
	s.registration = registration
	s.deps.Settings.AddCheck(s.check)

	s.changeToken <- struct{}{}
}

// StopFollowing waits for a running Change, and disables further ones. Call it before the server closes all listeners.
func (s *Set) StopFollowing(ctx context.Context) error {
	return async.Wait(ctx, s.changeToken) // takes the token for good
}

// listenerPlan says which listeners stay, close and open for new settings.
type listenerPlan struct {
	stay, close []Bound // with their open sockets
	open        []config.Listener
}

// planListeners compares the open listeners with the wanted ones. A listener with another address or
// protocol is closed and opened again. This differs from Kafka, which would advertise the new address but keep listening
// at the old one.
func planListeners(now []Bound, wanted []config.Listener) (plan listenerPlan) {
	for _, b := range now {
		if slices.ContainsFunc(wanted, b.matches) {
			plan.stay = append(plan.stay, b)
		} else {
			plan.close = append(plan.close, b)
		}
	}
	for _, l := range wanted {
		if !slices.ContainsFunc(now, func(b Bound) bool { return b.matches(l) }) {
			plan.open = append(plan.open, l)
		}
	}
	return plan
}

// indexOfReplaced returns the index in plan.close of the old listener that has the port of l, or −1. Hosts are not compared, because
// a listener on all addresses conflicts with any other on its port. Port 0 means any free port, and never conflicts.
func (plan *listenerPlan) indexOfReplaced(l config.Listener) int {
	return slices.IndexFunc(plan.close, func(b Bound) bool { return l.Port != 0 && b.Port == l.Port })
}

// Change opens and closes listeners as the settings say, and registers the advertised ones in ZooKeeper. It returns an error only
// if that registration fails, and the caller then calls it again later. A listener that cannot be opened is only logged.
func (s *Set) Change(ctx context.Context) error {
	select {
	case <-s.changeToken:
		defer func() { s.changeToken <- struct{}{} }()
	default:
		return nil // there is no token, because the broker is starting or stopping
	}
	cfg := s.deps.Settings.Broker()
	now, advertised := s.Current()
	plan := planListeners(now, cfg.Listeners)
	opened, err := s.openListeners(ctx, cfg, plan)
	if err != nil {
		s.deps.Env.Logger.Error("the new listeners cannot be opened; the old ones stay", "err", err)
		return nil
	}
	all := slices.Concat(plan.stay, opened)
	for _, b := range opened {
		s.publishSecurity(ctx, b)
		s.deps.Env.Logger.Info("opened a listener", "listener", b.Name, "address", b.socket.Addr().String())
	}
	for _, b := range plan.close {
		s.closeListener(ctx, b, all)
	}
	endpoints := s.recordBound(ctx, cfg, all)
	return s.advertise(ctx, cfg, advertised, endpoints)
}

// advertise announces endpoints that differ from the previous ones. It also repeats a registration that has failed earlier.
func (s *Set) advertise(ctx context.Context, cfg *config.Broker, previous, endpoints []config.Listener) error {
	if !slices.Equal(endpoints, previous) {
		s.deps.OnAdvertise(endpoints)
		for _, e := range endpoints {
			s.logEndpoint(cfg, e)
		}
		s.registrationDue = true
	}
	if !s.registrationDue {
		return nil
	}
	if err := s.registration.Update(ctx, Registered(endpoints)); err != nil {
		return err
	}
	s.registrationDue = false
	return nil
}

// closeListener closes a listener. It also drops its SASL state and its certificates, unless one of the remaining
// listeners has the same name. Certificates that the HTTP port uses stay.
func (s *Set) closeListener(ctx context.Context, b Bound, remaining []Bound) {
	s.server.Remove(b.socket)
	if !slices.ContainsFunc(remaining, func(o Bound) bool { return o.Name == b.Name }) {
		s.deps.Authentication.remove(ctx, b.Name)
		if b.Name != s.initial.Web.TLS {
			s.deps.Certificates.endpoints.remove(b.Name)
		}
	}
	s.deps.Env.Logger.Info("closed a listener", "listener", b.Name, "address", b.socket.Addr().String())
}
