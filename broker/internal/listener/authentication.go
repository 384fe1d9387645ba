package listener

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/broker/internal/hostenv"
	"github.com/gracchus-mq/gracchus/broker/web"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/security/authn"
	"github.com/gracchus-mq/gracchus/security/kerberos"
	"github.com/gracchus-mq/gracchus/security/oauth"
	"github.com/gracchus-mq/gracchus/security/scram"
)

// Authentication holds the SASL state of the listeners: what verifies clients, and the credentials with
// which this broker authenticates with other brokers.
//
// At its start, the broker first opens the accounts for Kerberos and OAuth. Then the set of listeners calls begin, and creates
// the mechanisms (set.go). CheckPassword, which serves the logins of the web server, may be called at any time, by any goroutine.
type Authentication struct {
	env      hostenv.Env
	replays  *kerberos.ReplayCache // detects Kerberos tickets that are replayed; shared by all accounts
	stored   Credentials           // set by begin
	hasBegun atomic.Bool

	mechanisms byListener[*authn.Listener]
	accounts   byListener[*kerberos.Account]
	validators byListener[*validator]   // check the tokens of clients that use OAUTHBEARER
	ownTokens  map[string]*oauth.Source // this broker's tokens by listener; does not change after OpenOAuth
}

// Credentials are the SCRAM credentials in ZooKeeper.
type Credentials struct {
	Users *scram.Users
	Token func(m scram.Mechanism, id string) (scram.Token, bool) // finds a delegation token
}

// NewAuthentication returns an Authentication that knows no listener yet.
func NewAuthentication(env hostenv.Env) *Authentication {
	return &Authentication{env: env, replays: kerberos.NewReplayCache(), ownTokens: map[string]*oauth.Source{}}
}

// OpenKerberos opens the Kerberos accounts of the listeners. An account has the broker's principal and keys. The broker
// uses it both to accept the tickets of clients, and to authenticate with other brokers.
func (a *Authentication) OpenKerberos(cfg *config.Broker) error {
	for name, settings := range cfg.SASL {
		account, err := a.openAccount(name, settings)
		if err != nil {
			return err
		}
		if account != nil {
			a.accounts.set(name, account)
		}
	}
	return nil
}

// begin sets the stored credentials. Until then, CheckPassword says that the broker is starting.
func (a *Authentication) begin(stored Credentials) {
	a.stored = stored
	a.hasBegun.Store(true)
}

// remove drops the state of a listener that was closed.
func (a *Authentication) remove(ctx context.Context, listener string) {
	a.mechanisms.remove(listener)
	a.accounts.remove(listener)
	a.useValidator(ctx, listener, nil)
}

// Mechanisms returns the SASL mechanisms of a listener, or nil if it has none.
func (a *Authentication) Mechanisms(listener string) *authn.Listener {
	return a.mechanisms.get(listener)
}

// openAccount opens the Kerberos account of a listener. It returns nil if the listener does not use Kerberos.
func (a *Authentication) openAccount(listener string, settings config.SASL) (*kerberos.Account, error) {
	m, ok := settings.Mechanism(kerberos.Mechanism)
	if !ok {
		return nil, nil
	}
	env := a.env.Kerberos()
	env.Replays = a.replays
	account, err := kerberos.Open(*m.Kerberos, env)
	if err != nil {
		return nil, fmt.Errorf("authentication with Kerberos on listener %s: %w", listener, err)
	}
	return account, nil
}

// newMechanisms returns the SASL mechanisms of a listener. v is nil if it does not use OAUTHBEARER.
func (a *Authentication) newMechanisms(listener string, settings config.SASL, v *validator) (*authn.Listener, error) {
	cfg := authn.Config{
		Listener: listener,
		SASL:     settings,
		Users:    a.stored.Users,
		Token:    a.stored.Token,
		Kerberos: a.accounts.get(listener),
	}
	if v != nil { // OAuth is an interface, and would not be nil with a nil pointer in it
		cfg.OAuth = v
	}
	if cfg.Kerberos == nil { // the listener does not use Kerberos, or was added after OpenKerberos had run
		var err error
		if cfg.Kerberos, err = a.openAccount(listener, settings); err != nil {
			return nil, err
		}
	}
	return authn.New(cfg)
}

// CheckPasswordOn returns nil if a client could authenticate on a listener with this name and password.
func (a *Authentication) CheckPasswordOn(listener, user, password string) error {
	l := a.mechanisms.get(listener)
	if l == nil {
		return authn.ErrNoPasswords
	}
	return l.CheckPassword(user, password)
}

// CheckPassword returns nil if a client could authenticate on any listener with this name and password.
func (a *Authentication) CheckPassword(_ context.Context, user, password string) error {
	if !a.hasBegun.Load() {
		return web.ErrStarting
	}
	failed := authn.ErrNoPasswords // the result only if no listener has a mechanism with passwords
	for _, l := range a.mechanisms.all() {
		err := l.CheckPassword(user, password)
		if err == nil {
			return nil
		}
		if !errors.Is(err, authn.ErrNoPasswords) {
			failed = err
		}
	}
	return failed
}
