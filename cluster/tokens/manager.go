package tokens

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/scram"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Manager creates, changes and deletes delegation tokens, and finds them when clients authenticate. It is
// safe for concurrent use. A nil Manager means that there are no tokens in this cluster.
//
// A client authenticates with a token's id and its HMAC, which is the token's password. To renew or expire a token, it names
// the token by the HMAC.
type Manager struct {
	cfg    config.DelegationTokens
	zk     *zkmeta.Tokens
	logger *slog.Logger
	// tokens is the cache. Its method put adds or replaces a token. Its method update only replaces one, so that a token that was
	// deleted meanwhile does not come back. Both take the zxid of the token's last change, and ignore older versions.
	tokens   *store
	listener *zkmeta.Listener // keeps the cache current
	changes  loglimit.Limit   // limits the log lines about tokens that clients create and delete
	expiring async.Group      // deletes expired tokens
}

// maxTokens is how many tokens there can be. All brokers list them in one response of ZooKeeper, and
// ZooKeeper's Java client reads at most 1 MiB by default.
const maxTokens = 35_000

// New returns a manager. cfg must have a secret. The caller must pass the events of the ZooKeeper session to OnSession.
func New(cfg config.DelegationTokens, zk *zkmeta.Tokens, logger *slog.Logger) *Manager {
	m := &Manager{cfg: cfg, zk: zk, logger: logger, tokens: newStore(string(cfg.Secret))}
	m.listener = zkmeta.NewListener(zk.Changes(), zkmeta.ListenerConfig{Load: m.load, Apply: m.apply, Log: logger})
	return m
}

// OnSession tells the manager about ZooKeeper's session. It returns at once.
func (m *Manager) OnSession(e session.Event) { m.listener.OnSession(e) }

// Start loads all tokens, and follows their changes. active reports whether this broker is the controller. While it is, the
// manager deletes expired tokens.
func (m *Manager) Start(ctx context.Context, active func() bool) error {
	if err := m.listener.Start(ctx); err != nil {
		return err
	}
	m.expiring.Go(func(ctx context.Context) {
		async.Every(ctx, m.cfg.ExpiryCheck, func(time.Time) {
			if active() {
				m.deleteExpired(ctx)
			}
		})
	})
	return nil
}

// Stop ends the manager.
func (m *Manager) Stop(ctx context.Context) error {
	m.expiring.Stop()
	return m.listener.Stop(ctx)
}

func (m *Manager) log(what string, t zkmeta.DelegationToken) {
	if m.changes.Allow() {
		m.logger.Info(what, "id", t.ID, "owner", t.Owner, "not_logged_before", m.changes.Suppressed())
	}
}

// Create makes a new token. A lifetime of 0 or less means the longest one.
func (m *Manager) Create(ctx context.Context, owner, requester protocol.Principal, renewers []protocol.Principal,
	lifetimeMS int64,
) (Token, error) {
	if m == nil {
		return Token{}, kerr.DelegationTokenAuthDisabled
	}
	if m.tokens.size() >= maxTokens {
		return Token{}, fmt.Errorf("there are %d delegation tokens, and ZooKeeper cannot list more: %w", maxTokens, kerr.PolicyViolation)
	}
	t := newToken(m.cfg, time.Now(), owner, requester, renewers, lifetimeMS)
	if err := m.zk.Create(ctx, t); err != nil {
		return Token{}, err
	}
	const unknownZxid = 0 // any version that is read from ZooKeeper later replaces this one
	m.tokens.put(t, unknownZxid)
	m.log("created a delegation token", t)
	return m.tokens.newEntry(t, unknownZxid).Token, nil
}

// Renew makes a token expire periodMS from now, and returns the new time of expiry. A negative period means the default.
func (m *Manager) Renew(ctx context.Context, by protocol.Principal, hmac []byte, periodMS int64) (expiresMS int64, err error) {
	if m == nil {
		return -1, kerr.DelegationTokenAuthDisabled
	}
	if periodMS < 0 {
		periodMS = m.cfg.Expiry.Milliseconds()
	}
	return m.setExpiry(ctx, by, hmac, periodMS)
}

// Expire is Renew, but a negative period deletes the token at once.
func (m *Manager) Expire(ctx context.Context, by protocol.Principal, hmac []byte, periodMS int64) (expiresMS int64, err error) {
	if m == nil {
		return -1, kerr.DelegationTokenAuthDisabled
	}
	if periodMS >= 0 {
		return m.setExpiry(ctx, by, hmac, periodMS)
	}
	e, found := m.tokens.findByHMAC(hmac)
	if !found {
		return -1, kerr.DelegationTokenNotFound
	}
	if !mayChange(&e.DelegationToken, by) {
		return -1, kerr.DelegationTokenOwnerMismatch
	}
	if err := m.zk.Delete(ctx, e.ID); err != nil {
		return -1, err
	}
	m.tokens.remove(e.ID)
	m.log("deleted a delegation token", e.DelegationToken)
	return time.Now().UnixMilli(), nil
}

// setExpiry makes a token expire periodMS from now, but not after its maximum lifetime. The principal by must be allowed
// to change the token.
func (m *Manager) setExpiry(ctx context.Context, by protocol.Principal, hmac []byte, periodMS int64) (expiresMS int64, err error) {
	e, found := m.tokens.findByHMAC(hmac)
	if !found {
		return -1, kerr.DelegationTokenNotFound
	}
	t, err := m.zk.Update(ctx, e.ID, func(t *zkmeta.DelegationToken) error { return moveExpiry(t, time.Now(), by, periodMS) })
	if errors.Is(err, session.ErrNoNode) {
		return -1, kerr.DelegationTokenNotFound
	}
	if err != nil {
		return -1, err
	}
	m.tokens.update(t.DelegationToken, t.Changed)
	return t.ExpiresMS, nil
}

// Tokens returns the tokens for which show returns true, sorted by the time of their creation.
func (m *Manager) Tokens(show func(Token) bool) ([]Token, error) {
	if m == nil {
		return nil, kerr.DelegationTokenAuthDisabled
	}
	var list []Token
	for _, e := range m.tokens.all() {
		if show(e.Token) {
			list = append(list, e.Token)
		}
	}
	slices.SortFunc(list, func(a, b Token) int { return cmp.Or(cmp.Compare(a.IssuedMS, b.IssuedMS), cmp.Compare(a.ID, b.ID)) })
	return list, nil
}

// Credential returns the credential of a token that has not expired, for SCRAM.
func (m *Manager) Credential(mechanism scram.Mechanism, id string) (scram.Token, bool) {
	if m == nil {
		return scram.Token{}, false
	}
	e, found := m.tokens.find(id)
	if !found || expired(&e.DelegationToken, time.Now()) {
		return scram.Token{}, false
	}
	c, err := e.credential(mechanism)
	if err != nil {
		m.logger.Error("nobody can authenticate with a delegation token", "id", id, "err", err)
		return scram.Token{}, false
	}
	return scram.Token{Credential: c, Owner: e.Owner, Expires: time.UnixMilli(e.ExpiresMS)}, true
}
