package listener

import (
	"context"
	"strings"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/security/authn"
	"github.com/gracchus-mq/gracchus/security/tlsconf"
)

// security is what a listener needs for TLS and SASL.
type security struct {
	tls       *tlsconf.Endpoint
	sasl      *authn.Listener
	validator *validator // checks OAuth tokens; set only for a listener that is added while the broker runs
}

// Secure gives the listeners their certificates and SASL mechanisms, and returns them for the server. stored has the
// SCRAM users and delegation tokens from ZooKeeper.
func (s *Set) Secure(ctx context.Context, stored Credentials) (listeners []server.Listener, err error) {
	auth := s.deps.Authentication
	auth.begin(stored)
	open, _ := s.Current()
	for i := range open {
		b := &open[i] // the set's own entry; it can be changed in place, because Secure runs during the start, before Follow
		b.security.tls = s.deps.Certificates.Get(b.Name)
		if settings, ok := s.initial.SASL[b.Name]; ok {
			oauthValidator := auth.validators.get(b.Name)
			if b.security.sasl, err = auth.newMechanisms(b.Name, settings, oauthValidator); err != nil {
				return nil, err
			}
			auth.mechanisms.set(b.Name, b.security.sasl)
		}
		listeners = append(listeners, s.forServer(*b))
	}
	return listeners, nil
}

// secure prepares TLS and SASL of a listener that is added while the broker runs.
func (s *Set) secure(cfg *config.Broker, l config.Listener) (sec security, err error) {
	if settings, ok := cfg.TLS[l.Name]; ok && strings.HasSuffix(l.SecurityProtocol, "SSL") {
		if sec.tls, err = tlsconf.New(settings, l.Name == cfg.InterBroker); err != nil {
			return sec, err
		}
	}
	if settings, ok := cfg.SASL[l.Name]; ok {
		if sec.validator, err = s.deps.Authentication.newValidator(l.Name, settings); err != nil {
			return sec, err
		}
		sec.sasl, err = s.deps.Authentication.newMechanisms(l.Name, settings, sec.validator)
	}
	return sec, err
}

// publishSecurity enters the certificates, SASL mechanisms and token validator of a new listener into the broker's tables, where
// other parts of the broker look them up by the listener's name.
func (s *Set) publishSecurity(ctx context.Context, b Bound) {
	if b.security.tls != nil && s.deps.Certificates.Get(b.Name) != b.security.tls {
		s.deps.Certificates.use(b.Name, b.security.tls)
	}
	if b.security.sasl != nil {
		s.deps.Authentication.mechanisms.set(b.Name, b.security.sasl)
	}
	s.deps.Authentication.useValidator(ctx, b.Name, b.security.validator)
}
