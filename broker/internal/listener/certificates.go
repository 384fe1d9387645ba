package listener

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/security/tlsconf"
)

// Certificates holds the key stores and trust stores of the listeners with TLS. Each of these listeners has an "endpoint":
// its current TLS configuration, which can be replaced while the broker runs. Certificates is safe for concurrent use.
type Certificates struct {
	settings  *config.Settings
	logger    *slog.Logger
	endpoints byListener[*tlsconf.Endpoint]
	loaded    atomic.Bool
}

// NewCertificates returns an empty Certificates. Load fills it.
func NewCertificates(settings *config.Settings, logger *slog.Logger) *Certificates {
	return &Certificates{settings: settings, logger: logger}
}

// Get returns the TLS endpoint of a listener, or nil if it has none.
func (c *Certificates) Get(listener string) *tlsconf.Endpoint { return c.endpoints.get(listener) }

// All returns the TLS endpoints by listener. The caller must not change the map.
func (c *Certificates) All() map[string]*tlsconf.Endpoint { return c.endpoints.all() }

// Loaded reports whether Load has succeeded.
func (c *Certificates) Loaded() bool { return c.loaded.Load() }

// use sets the endpoint of a listener, and logs what is wrong with its certificates.
func (c *Certificates) use(listener string, endpoint *tlsconf.Endpoint) {
	c.endpoints.set(listener, endpoint)
	c.logWarnings(listener)
}

// Load reads the key stores and trust stores of all listeners with TLS. It reads them again after each change of the broker's
// dynamic configuration. subscribe registers a function that is called after such a change.
func (c *Certificates) Load(subscribe func(func())) error {
	current := c.settings.Broker()
	for _, listener := range slices.Sorted(maps.Keys(current.TLS)) {
		betweenBrokers := listener == current.InterBroker // New then also tests that the broker could connect to itself
		endpoint, err := tlsconf.New(current.TLS[listener], betweenBrokers)
		if err != nil {
			return fmt.Errorf("listener %s: %w", listener, err)
		}
		c.use(listener, endpoint)
	}
	// From now on, refuse dynamic changes that name unusable stores.
	c.settings.AddCheck(func(_, next *config.Broker) error { return c.check(next) })
	subscribe(func() { c.Renew() })
	if c.settings.Broker() != current { // the settings have changed since the start of Load, perhaps before the subscription
		c.Renew()
	}
	c.loaded.Store(true)
	return nil
}

func (c *Certificates) logWarnings(listener string) {
	for _, warning := range c.endpoints.get(listener).Warnings() {
		c.logger.Warn(warning, "listener", listener)
	}
}

// Renewal says what a listener did when the broker read its key store and its trust store again.
type Renewal struct {
	Listener string   `json:"listener"`
	Changed  bool     `json:"changed"`            // new connections get other certificates than before
	Problem  string   `json:"problem,omitempty"`  // why the new stores cannot be used; the old ones stay in use
	Warnings []string `json:"warnings,omitempty"` // what is wrong with the certificates that are in use
}

// Renew reads the stores that are configured now. New connections use them, and existing connections stay open. If a store
// cannot be used, the old one stays in use.
func (c *Certificates) Renew() []Renewal {
	renewals := []Renewal{}
	current := c.settings.Broker()
	endpoints := c.endpoints.all()
	for _, listener := range slices.Sorted(maps.Keys(endpoints)) {
		settings, ok := current.TLS[listener]
		if !ok {
			continue // the listener is about to be closed
		}
		endpoint := endpoints[listener]
		changed, err := endpoint.Reload(settings)
		renewal := Renewal{Listener: listener, Changed: changed, Warnings: endpoint.Warnings()}
		if err != nil {
			c.logger.Error("the new certificates cannot be used; the old ones stay in use", "listener", listener, "err", err)
			renewal.Problem = err.Error()
		}
		if changed {
			c.logger.Info("new certificates are in use", "listener", listener)
			c.logWarnings(listener)
		}
		renewals = append(renewals, renewal)
	}
	return renewals
}

// check returns an error if the stores in the proposed settings cannot be used.
func (c *Certificates) check(next *config.Broker) error {
	for listener, endpoint := range c.endpoints.all() {
		settings, ok := next.TLS[listener]
		if !ok {
			continue // the listener will be closed
		}
		if err := endpoint.Check(settings); err != nil {
			return fmt.Errorf("listener %s: %w", listener, err)
		}
	}
	return nil
}
