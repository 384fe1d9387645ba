package oauth

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/java/properties"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// Token is a token with which this broker authenticates to other brokers.
type Token struct {
	Text       string
	Extensions map[string]string // SASL extensions: names and values that are sent together with the token
	Expires    time.Time
}

// String hides the token.
func (Token) String() string { return "[hidden]" }

// GoString hides the token.
func (Token) GoString() string { return "[hidden]" }

// Source provides this broker's token, and renews it before it expires. It is safe for concurrent use.
//
// Tokens come from the server at cfg.TokenURL, or from a file if that is a file URL. Without a URL, the Source makes unsigned
// tokens itself.
type Source struct {
	cfg    config.OAuth
	read   func(ctx context.Context) (Token, error)
	logger *slog.Logger

	busy  *budget.Slots // a semaphore with one slot, which guards the fields below
	token Token
	renew time.Time // when to get a new token
}

// NewSource takes the settings of the listener on which the broker authenticates, and the options of its
// OAuthBearerLoginModule. It requests no token yet.
func NewSource(cfg config.OAuth, options map[string]string, client Client, logger *slog.Logger) (*Source, error) {
	s := &Source{cfg: cfg, logger: logger, busy: budget.NewSlots(1)}
	if cfg.TokenURL == "" {
		s.read = func(context.Context) (Token, error) { return unsecuredToken(options, time.Now()) }
		_, err := s.read(context.Background()) // only to check the options
		return s, err
	}
	extensions, err := extensionsIn(options)
	if err != nil {
		return nil, err
	}
	var get func(context.Context) ([]byte, error)
	if _, isFile := filePath(cfg.TokenURL); isFile {
		get = client.get(cfg.TokenURL)
	} else {
		endpoint, err := newTokenEndpoint(cfg, options, client)
		if err != nil {
			return nil, err
		}
		get = endpoint.request
	}
	s.read = func(ctx context.Context) (Token, error) {
		response, err := get(ctx)
		if err != nil {
			return Token{}, err
		}
		t, err := s.parse(response)
		t.Extensions = extensions
		return t, err
	}
	return s, nil
}

// extensionsIn returns the SASL extensions that options of the form extension_NAME set.
func extensionsIn(options map[string]string) (map[string]string, error) {
	extensions := map[string]string{}
	for name, value := range options {
		if name, ok := strings.CutPrefix(name, "extension_"); ok {
			if err := checkExtension(name, value); err != nil || name == "auth" { // the field "auth" carries the token itself
				return nil, fmt.Errorf("the option extension_%s is not accepted: it takes a name of letters, and a value of ASCII characters", name)
			}
			extensions[name] = value
		}
	}
	return extensions, nil
}

// Token returns a valid token. If a new one cannot be had, it returns the old one until that expires.
func (s *Source) Token(ctx context.Context) (Token, error) {
	if err := ctx.Err(); err != nil { // a renewal that must fail would delay the next one
		return Token{}, err
	}
	if err := s.busy.Acquire(ctx); err != nil {
		return Token{}, err
	}
	defer s.busy.Release()
	now := time.Now()
	if now.Before(s.renew) {
		return s.token, nil
	}
	t, err := s.read(ctx)
	if err != nil {
		if !now.Before(s.token.Expires) {
			return Token{}, fmt.Errorf("get a token to authenticate: %w", err)
		}
		s.logger.Warn("cannot renew the token for the broker's own authentication; the old one stays in use",
			"expires", s.token.Expires, "err", err)
		// Try again in a minute, or sooner if the old token is about to expire.
		s.renew = now.Add(min(s.token.Expires.Sub(now)/2, time.Minute))
		return s.token, nil
	}
	s.token = t
	s.renew = renewal(s.cfg, now, t.Expires, rand.Float64())
	return t, nil
}

// renewal returns when to renew a token, by the settings sasl.login.refresh.*. jitter is a random number from 0 to 1. For
// example, with RefreshWindow 0.8 and RefreshJitter 0.05, the token is renewed after 80 to 85% of its remaining life.
//
// The renewal is also at least RefreshMinPeriod from now, and at least RefreshBuffer before the expiry, unless the token's life is
// too short for both limits.
func renewal(cfg config.OAuth, now, expires time.Time, jitter float64) time.Time {
	life := expires.Sub(now)
	at := time.Duration(float64(life) * min(cfg.RefreshWindow+cfg.RefreshJitter*jitter, 1))
	if cfg.RefreshMinPeriod+cfg.RefreshBuffer <= life {
		at = max(min(at, life-cfg.RefreshBuffer), cfg.RefreshMinPeriod)
	}
	return now.Add(at)
}

func (s *Source) parse(response []byte) (Token, error) {
	text, err := properties.Text(response)
	if err != nil {
		return Token{}, fmt.Errorf("the token of %s cannot be read: %w", redacted(s.cfg.TokenURL), err)
	}
	if _, file := filePath(s.cfg.TokenURL); !file {
		var document struct {
			Token string `json:"access_token"`
		}
		if json.Unmarshal([]byte(text), &document) != nil || document.Token == "" {
			return Token{}, fmt.Errorf("the response of %s has no access_token", redacted(s.cfg.TokenURL))
		}
		text = document.Token
	}
	text = strings.TrimSpace(text)
	expires, err := s.expiry(text)
	if err != nil {
		return Token{}, fmt.Errorf("the token of %s cannot be used: %w", redacted(s.cfg.TokenURL), err)
	}
	return Token{Text: text, Expires: expires}, nil
}

// expiry returns when a token expires. It fails if the token is malformed, has no subject or has expired. It does not check
// the signature, because the brokers that receive the token do that.
func (s *Source) expiry(token string) (time.Time, error) {
	parts := strings.Split(token, ".")
	if len(parts) != 3 || !isToken(token) {
		return time.Time{}, errors.New("it is no JSON web token")
	}
	payload, err := decodePart(parts[1])
	if err != nil {
		return time.Time{}, err
	}
	c, err := parseClaims(payload)
	if err != nil {
		return time.Time{}, err
	}
	if _, err := c.text(s.cfg.SubjectClaim); err != nil {
		return time.Time{}, err
	}
	const noClockSkew = 0
	_, expires, err := c.lifetime(time.Now(), noClockSkew)
	return expires, err
}
