package listener

import (
	"context"
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/broker/internal/hostenv"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// endpointsOf returns the endpoints that the broker advertises, with the ports that the listeners got.
func endpointsOf(ctx context.Context, env hostenv.Env, cfg *config.Broker, all []Bound) []config.Listener {
	ports := map[string]int{}
	for _, b := range all {
		ports[b.Name] = b.Port
	}
	var host string // for the endpoints that are advertised without a host name
	if slices.ContainsFunc(cfg.Advertised, func(l config.Listener) bool { return l.Host == "" }) {
		host = env.Hostname(ctx)
	}
	return cfg.Endpoints(ports, host)
}

// Registered returns endpoints as the broker registers them.
func Registered(endpoints []config.Listener) []zkmeta.Endpoint {
	var out []zkmeta.Endpoint
	for _, e := range endpoints {
		out = append(out, zkmeta.Endpoint{Listener: e.Name, SecurityProtocol: e.SecurityProtocol, Host: e.Host, Port: int32(e.Port)})
	}
	return out
}

// LogAddresses logs the security protocols of the listeners, and the advertised endpoints. Most mistakes in a configuration are
// in these two.
func (s *Set) LogAddresses() {
	open, endpoints := s.Current()
	for _, l := range open {
		if l.SecurityProtocol != "PLAINTEXT" && l.SecurityProtocol != l.Name { // a secure protocol that the name does not show
			s.deps.Env.Logger.Info(fmt.Sprintf("listener %s uses %s on %s", l.Name, l.SecurityProtocol, l.Addr()))
		}
	}
	for _, e := range endpoints {
		s.logEndpoint(s.deps.Settings.Broker(), e)
	}
}

// logEndpoint logs the address that a listener advertises to its clients. The line is a warning if that address is probably a
// mistake, such as 0.0.0.0.
func (s *Set) logEndpoint(cfg *config.Broker, endpoint config.Listener) {
	if sentence, surprising := cfg.DescribeListener(endpoint); surprising {
		s.deps.Env.Logger.Warn(sentence)
	} else {
		s.deps.Env.Logger.Info(sentence)
	}
}
