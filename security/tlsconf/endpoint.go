// Package tlsconf makes configurations of crypto/tls from the settings of a listener: one for the
// connections that the listener accepts, and one for connections to the same listener of other
// brokers. It also derives the principal of a client from its certificate, exactly as Kafka does.
package tlsconf

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/internal/pki"
)

// Endpoint has the current TLS configuration of a listener. It is safe for concurrent use. New
// connections get the latest configuration, and existing ones keep theirs.
type Endpoint struct {
	betweenBrokers bool
	rules          rules // ssl.principal.mapping.rules

	current   atomic.Pointer[state]
	reloading sync.Mutex // serializes Check and Reload
}

// New reads the key store and the trust store. betweenBrokers means that brokers connect to each other through this listener. As in
// Kafka, New then tests that a broker with these settings could connect to itself.
func New(settings config.TLS, betweenBrokers bool) (*Endpoint, error) {
	rules, err := parseRules(settings.MappingRules)
	if err != nil {
		return nil, fmt.Errorf("ssl.principal.mapping.rules: %w", err)
	}
	content, err := readStores(settings)
	if err != nil {
		return nil, err
	}
	s, err := newState(settings, content)
	if err != nil {
		return nil, err
	}
	if betweenBrokers {
		if err := connect(s, s); err != nil {
			return nil, fmt.Errorf("brokers with these settings could not connect to each other: %w", err)
		}
	}
	e := &Endpoint{betweenBrokers: betweenBrokers, rules: rules}
	e.current.Store(s)
	return e, nil
}

// Server returns the configuration for a connection that the listener has accepted. It must not be
// changed.
//
// Each reload makes a new configuration. Its keys for session tickets are new, too, so that no
// client continues a session that only the old trust store allowed.
func (e *Endpoint) Server() *tls.Config { return e.current.Load().server }

// Client returns a configuration for one connection to another broker. If the settings ask for a check of host names, the server's
// certificate must have one of the given names.
func (e *Endpoint) Client(names ...string) *tls.Config { return e.current.Load().client(names) }

// Warnings returns the problems of the certificates that do not prevent their use.
func (e *Endpoint) Warnings() []string { return e.current.Load().warnings() }

// Principal returns who the client of an accepted connection is.
func (e *Endpoint) Principal(c tls.ConnectionState) (protocol.Principal, error) {
	if len(c.PeerCertificates) == 0 {
		return protocol.Anonymous, nil
	}
	subject, err := pki.Name(c.PeerCertificates[0].RawSubject)
	if err != nil {
		return protocol.Principal{}, fmt.Errorf("the subject of the client's certificate cannot be read: %w", err)
	}
	name, ok := e.rules.apply(subject)
	if !ok {
		return protocol.Principal{}, fmt.Errorf(
			"no rule of ssl.principal.mapping.rules applies to the client's certificate, which is for %q", subject)
	}
	return protocol.User(name), nil
}

// Check returns why Reload would refuse the settings, or nil. There is one exception: if the settings name the same stores as before,
// a missing file is no error here, because it must not block changes of other settings.
func (e *Endpoint) Check(settings config.TLS) error {
	e.reloading.Lock()
	defer e.reloading.Unlock()
	_, err := e.next(settings)
	if errors.Is(err, fs.ErrNotExist) && e.current.Load().hasStoresOf(settings) {
		return nil
	}
	return err
}

// Reload switches to the key store and the trust store that settings name. It always reads the files again. After an error, the
// old stores stay in use. changed reports whether the stores' settings or contents differ from the old ones.
func (e *Endpoint) Reload(settings config.TLS) (changed bool, err error) {
	e.reloading.Lock()
	defer e.reloading.Unlock()
	s, err := e.next(settings)
	if err != nil {
		return false, err
	}
	if s == nil {
		return false, nil
	}
	e.current.Store(s)
	return true, nil
}

// next reads the stores that settings name, and returns the new state, or nil if nothing has changed. It ignores all other settings.
// The change must satisfy Kafka's rules, which keep a running listener reachable.
func (e *Endpoint) next(settings config.TLS) (*state, error) {
	old := e.current.Load()
	wanted := old.settings
	wanted.KeyStore = settings.KeyStore
	wanted.TrustStore = settings.TrustStore
	if err := checkStoresPresent(old.settings, wanted); err != nil {
		return nil, err
	}
	content, err := readStores(wanted)
	if err != nil {
		return nil, err
	}
	if old.hasStoresOf(wanted) && old.content == content.digests() {
		return nil, nil
	}
	s, err := newState(wanted, content)
	if err != nil {
		return nil, err
	}
	// New certificates must be valid now, and must keep the subjects and host names of the old ones unless the settings allow a change.
	if err := checkNewDates(old, s); err != nil {
		return nil, fmt.Errorf("%s: %w", wanted.KeyStore.Properties, err)
	}
	if err := checkRenewal(old.keys, s.keys, wanted.AllowDNChanges, wanted.AllowSANChanges); err != nil {
		return nil, fmt.Errorf("%s: %w", wanted.KeyStore.Properties, err)
	}
	if e.betweenBrokers {
		if err := checkRollingChange(old, s); err != nil {
			return nil, err
		}
	}
	return s, nil
}
