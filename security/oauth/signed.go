package oauth

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/gracchus-mq/gracchus/config"
)

// algorithms are the accepted signature algorithms. Those with a shared secret (HS256 and others) are left out, because the
// issuer's keys are public: anybody could sign with them.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// Signed accepts tokens that their issuer has signed.
type Signed struct {
	cfg  config.OAuth
	keys *keySet
}

// NewSigned returns the validator for a listener whose KeysURL is set. It does not read the keys yet.
func NewSigned(cfg config.OAuth, client Client, logger *slog.Logger) *Signed {
	return &Signed{cfg: cfg, keys: newKeySet(cfg, client.get(cfg.KeysURL), logger)}
}

// Start reads the issuer's keys, and goes on reading them at intervals in the background. If the first reading fails, Start
// returns an error, but the background reading runs nevertheless. So Stop must always be called.
func (s *Signed) Start(ctx context.Context) error {
	if err := s.keys.start(ctx); err != nil {
		return fmt.Errorf("nobody can authenticate with %s until the keys of the issuer can be read: %w", Mechanism, err)
	}
	return nil
}

// Stop ends the reading of keys. Validate goes on with the last ones.
func (s *Signed) Stop() { s.keys.stop() }

// Validate implements [Validator].
func (s *Signed) Validate(token string) (user string, expires time.Time, err error) {
	fail := func(err error) (string, time.Time, error) { return "", time.Time{}, err }
	if strings.Count(token, ".") != 2 || strings.HasSuffix(token, ".") {
		return fail(errors.New("the token has no signature: it needs three parts with dots between them"))
	}
	signed, err := jose.ParseSignedCompact(token, algorithms)
	if err != nil {
		return fail(fmt.Errorf("the token cannot be read: %w", err))
	}
	payload, err := s.verify(signed)
	if err != nil {
		return fail(err)
	}
	c, err := parseClaims(payload)
	if err != nil {
		return fail(err)
	}
	if expires, err = s.check(c, time.Now()); err != nil {
		return fail(err)
	}
	user, err = c.text(s.cfg.SubjectClaim)
	return user, expires, err
}

// verify returns the payload of a token if the issuer has signed it.
func (s *Signed) verify(signed *jose.JSONWebSignature) ([]byte, error) {
	header := signed.Signatures[0].Header
	keys, err := s.keys.find(header.KeyID)
	if err != nil {
		return nil, err
	}
	// keys is not empty. It has the keys with the token's key id, or all keys if the token names none. A key that names an
	// algorithm verifies only tokens with that algorithm. If this rules out the only key, the error says so.
	if k := keys[0]; len(keys) == 1 && k.Algorithm != "" && k.Algorithm != header.Algorithm {
		return nil, fmt.Errorf("the token is signed with %s, but the issuer's key is for %s", header.Algorithm, k.Algorithm)
	}
	for _, k := range keys {
		if k.Algorithm != "" && k.Algorithm != header.Algorithm {
			continue
		}
		if payload, err := signed.Verify(k.Key); err == nil {
			return payload, nil
		}
	}
	return nil, fmt.Errorf("the token is not signed with any of the issuer's keys that fit it (%d do)", len(keys))
}

// check checks the claims that limit the use of a token: its times, its issuer and its audience.
func (s *Signed) check(c claims, now time.Time) (expires time.Time, err error) {
	skew := s.cfg.ClockSkew
	issued, expires, err := c.lifetime(now, skew)
	if err != nil {
		return expires, err
	}
	begins, _, err := c.time("nbf") // "not before"; zero if the token has no such claim
	if err != nil {
		return expires, err
	}
	audience, err := c.list("aud")
	if err != nil {
		return expires, err
	}
	issuer, _ := c["iss"].(string)
	switch {
	case issued.IsZero():
		return expires, errors.New("the token does not say when it was issued")
	case begins.After(now.Add(skew)):
		return expires, fmt.Errorf("the token is not valid before %v", begins.UTC())
	case s.cfg.Issuer != "" && issuer != s.cfg.Issuer:
		return expires, fmt.Errorf("the token is from %q, and sasl.oauthbearer.expected.issuer is %q", issuer, s.cfg.Issuer)
	case len(s.cfg.Audience) == 0 && len(audience) > 0 && !s.cfg.AnyAudience:
		// The token may be meant for another service, and that service must not be able to log in here with the tokens that it
		// receives. Kafka refuses such a token too.
		return expires, fmt.Errorf("the token is for %q, and sasl.oauthbearer.expected.audience is not set", audience)
	case len(s.cfg.Audience) > 0 && !hasAny(audience, s.cfg.Audience):
		return expires, fmt.Errorf("the token is for %q, and sasl.oauthbearer.expected.audience is %q", audience, s.cfg.Audience)
	}
	return expires, nil
}
