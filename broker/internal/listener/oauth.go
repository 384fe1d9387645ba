package listener

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/security/oauth"
	"github.com/gracchus-mq/gracchus/security/tlsconf"
)

// OpenOAuth prepares authentication with OAUTHBEARER. Each listener with that mechanism gets a validator, which checks the tokens
// of clients. The validator fetches the public keys of the tokens' issuer, and refreshes them in the background. The broker starts
// even if the issuer does not respond, because it can still serve the clients that use another mechanism.
func (a *Authentication) OpenOAuth(ctx context.Context, cfg *config.Broker) (err error) {
	defer func() {
		if err != nil {
			_ = a.StopOAuth(ctx) // never fails
		}
	}()
	for name, settings := range cfg.SASL {
		v, err := a.newValidator(name, settings)
		if err != nil {
			return err
		}
		if v == nil {
			continue
		}
		a.useValidator(ctx, name, v)
		if err := a.openOwnTokens(cfg, name, settings); err != nil {
			return fmt.Errorf("%s on listener %s: %w", oauth.Mechanism, name, err)
		}
	}
	return nil
}

// StopOAuth stops refreshing the keys of the issuers.
func (a *Authentication) StopOAuth(ctx context.Context) error {
	for listener := range a.validators.all() {
		a.useValidator(ctx, listener, nil)
	}
	return nil
}

// newValidator returns the validator for a listener's tokens, or nil if the listener does not use OAUTHBEARER. It starts
// no background work. useValidator does that, so an unused validator needs no clean-up.
func (a *Authentication) newValidator(listener string, settings config.SASL) (*validator, error) {
	m, ok := settings.Mechanism(oauth.Mechanism)
	if !ok {
		return nil, nil
	}
	v := &validator{listener: listener, logger: a.env.Logger}
	var err error
	if cfg := *m.OAuth; cfg.KeysURL == "" { // without the issuer's keys, tokens are accepted unsigned
		v.Validator, err = oauth.NewUnsecured(cfg.Options)
	} else {
		var client oauth.Client
		client, err = oauthClient(cfg, cfg.KeysURL)
		v.Validator = oauth.NewSigned(cfg, client, a.env.Logger)
	}
	if err != nil {
		return nil, fmt.Errorf("%s on listener %s: %w", oauth.Mechanism, listener, err)
	}
	return v, nil
}

// useValidator starts the validator of a listener, and stops its previous one. If v is nil, the listener is left without one.
func (a *Authentication) useValidator(ctx context.Context, listener string, v *validator) {
	if old := a.validators.get(listener); old != nil {
		if signed, ok := old.Validator.(*oauth.Signed); ok {
			signed.Stop()
		}
	}
	if v == nil {
		a.validators.remove(listener)
		return
	}
	a.validators.set(listener, v)
	signed, ok := v.Validator.(*oauth.Signed)
	if !ok {
		a.env.Logger.Warn("clients can authenticate as any user, because tokens for OAUTHBEARER need no signature; "+
			"set sasl.server.callback.handler.class, unless this is a test", "listener", listener)
		return
	}
	if err := signed.Start(ctx); err != nil {
		a.env.Logger.Error("the keys for OAUTHBEARER cannot be read", "listener", listener, "err", err)
	}
}

// openOwnTokens prepares the tokens with which this broker logs in at other brokers. It does nothing unless the brokers use
// this listener among themselves, and log in there with OAUTHBEARER.
func (a *Authentication) openOwnTokens(broker *config.Broker, listener string, settings config.SASL) error {
	login, ok := broker.OwnLogin(listener)
	betweenBrokers := listener == broker.InterBroker || listener == broker.ControlPlane
	if !ok || login.Name != oauth.Mechanism || !betweenBrokers {
		return nil
	}
	m, _ := settings.Mechanism(oauth.Mechanism)
	cfg := *m.OAuth
	client, err := oauthClient(cfg, cfg.TokenURL)
	if err != nil {
		return err
	}
	a.ownTokens[listener], err = oauth.NewSource(cfg, cfg.Options, client, a.env.Logger)
	return err
}

// validator checks the tokens of a listener, and logs why it refuses them.
type validator struct {
	oauth.Validator
	listener string
	logger   *slog.Logger
	refusals loglimit.Limit
}

func (v *validator) Validate(token string) (user string, expires time.Time, err error) {
	user, expires, err = v.Validator.Validate(token)
	if err != nil && v.refusals.Allow() {
		v.logger.Warn("a token for OAUTHBEARER is refused",
			"listener", v.listener, "reason", fmt.Sprintf("%.500v", err), "not_logged_before", v.refusals.Suppressed())
	}
	return user, expires, err
}

// oauthClient returns a client for a URL of the issuer. It trusts the certificates that the listener's JAAS configuration names.
func oauthClient(cfg config.OAuth, address string) (c oauth.Client, err error) {
	c.TLS, err = tlsconf.ForURL(cfg.TLS, address)
	return c, err
}
