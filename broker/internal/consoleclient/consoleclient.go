// Package consoleclient connects the web console to the cluster as a Kafka client, through one of this
// broker's listeners.
package consoleclient

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/gracchus-mq/gracchus/broker/internal/hostenv"
	"github.com/gracchus-mq/gracchus/broker/internal/listener"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/console"
)

// Connector chooses the listener for the console, and connects to it. It is safe for concurrent use.
type Connector struct {
	Settings       *config.Settings
	Env            hostenv.Env
	Listeners      *listener.Set
	Certificates   *listener.Certificates
	Authentication *listener.Authentication
}

// access is the kind of listener that the console needs.
type access int

const (
	withoutSASL  access = iota
	withPassword        // a SASL listener on which clients can authenticate with a password
)

// Configure sets how the console connects to the cluster. If the broker has a listener without authentication, the console
// is "open": it needs no login for the HTTP requests that it trusts. For such requests it calls cfg.Connect with the user "".
func (c *Connector) Configure(cfg *console.Config) {
	cfg.Open = c.choose(withoutSASL) != nil
	cfg.Logins = c.choose(withPassword) != nil
	cfg.Authenticate = func(user, password string) error {
		via := c.choose(withPassword)
		if via == nil || c.Authentication.CheckPasswordOn(via.bound.Name, user, password) != nil {
			return console.ErrLogin
		}
		return nil
	}
	cfg.Address = func() string {
		if via := cmp.Or(c.choose(withPassword), c.choose(withoutSASL)); via != nil {
			return via.address
		}
		return ""
	}
	needsLogin := !cfg.Open
	cfg.Connect = func(ctx context.Context, user, password string, options ...kgo.Opt) (*kgo.Client, error) {
		// Choose the listener again each time, because listeners can change.
		if user == "" {
			via := c.choose(withoutSASL)
			if via == nil || needsLogin { // a listener without SASL that was added after the start does not open the console
				return nil, console.ErrLogin
			}
			return via.connect(ctx, nil, options)
		}
		via := c.choose(withPassword)
		if via == nil {
			return nil, console.ErrLogin
		}
		return via.authenticate(ctx, user, password, options)
	}
}

// choose returns a listener of this kind for the console, or nil if none fits.
func (c *Connector) choose(kind access) *route {
	var found *route
	listeners, advertised := c.Listeners.Current()
	cfg := c.Settings.Broker()
	for _, b := range listeners {
		i := slices.IndexFunc(advertised, func(e config.Listener) bool { return e.Name == b.Name })
		if isAdvertised := i >= 0; !isAdvertised || !c.fits(cfg, b, kind) {
			continue
		}
		// Prefer a listener for clients to the inter-broker listener.
		if found == nil || found.bound.Name == cfg.InterBroker {
			found = &route{connector: c, bound: b, address: advertised[i].Address()}
		}
	}
	return found
}

// fits reports whether the console can use a listener for this kind of access.
func (c *Connector) fits(cfg *config.Broker, b listener.Bound, kind access) bool {
	// The control plane's listener is only for the controller, and the console has no client certificate of its own.
	needsCertificate := cfg.TLS[b.Name].ClientAuth == "required"
	if b.Name == cfg.ControlPlane || needsCertificate {
		return false
	}
	usesSASL := strings.HasPrefix(b.SecurityProtocol, "SASL_")
	if kind == withoutSASL {
		return !usesSASL
	}
	return usesSASL && len(c.passwordMechanisms(b.Name, "", "")) > 0 // only the count matters, so no login is needed
}

// passwordMechanisms returns the mechanisms of the named listener that take a password, set up to log in as this user.
func (c *Connector) passwordMechanisms(name, user, password string) (all []sasl.Mechanism) {
	for _, m := range c.Settings.Broker().SASL[name].Mechanisms {
		switch m.Name {
		case "PLAIN":
			all = append(all, plain.Auth{User: user, Pass: password}.AsMechanism())
		case "SCRAM-SHA-256":
			all = append(all, scram.Auth{User: user, Pass: password}.AsSha256Mechanism())
		case "SCRAM-SHA-512":
			all = append(all, scram.Auth{User: user, Pass: password}.AsSha512Mechanism())
		}
	}
	return all
}
