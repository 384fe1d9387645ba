package oauth

import (
	"context"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"
)

// fakeIssuer serves a key set without a network, so that it works with synctest.
type fakeIssuer struct {
	response atomic.Pointer[string] // nil: the issuer is down
	delay    time.Duration
	requests atomic.Int32
	log      strings.Builder
}

func (i *fakeIssuer) publish(text string) { i.response.Store(&text) }

func (i *fakeIssuer) start(t *testing.T) *Signed {
	v := NewSigned(settings("http://127.0.0.1/keys"), Client{}, slog.New(slog.NewTextHandler(&i.log, nil)))
	v.keys.read = func(ctx context.Context) ([]byte, error) {
		i.requests.Add(1)
		select {
		case <-time.After(i.delay):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if text := i.response.Load(); text != nil {
			return []byte(*text), nil
		}
		return nil, errors.New("down")
	}
	if err := v.Start(t.Context()); err != nil {
		i.log.WriteString(err.Error())
	}
	t.Cleanup(v.Stop)
	return v
}

func TestWithdrawnKeys(t *testing.T) {
	key := ecKey(t, "old")
	others := string(keySetOf(t, []jose.JSONWebKey{ecKey(t, "new")}))
	for what, c := range map[string]struct {
		set           string
		delay, outage time.Duration
	}{
		"no keys":            {set: `{"keys":[]}`},
		"no usable keys":     {set: `{"keys":[{"kty":"oct","k":"AAAA"}]}`},
		"a slow issuer":      {set: others, delay: 5 * time.Second},
		"a very slow issuer": {set: others, delay: 25 * time.Second},
		"after an outage":    {set: others, delay: 5 * time.Second, outage: 3 * time.Hour},
	} {
		t.Run(what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				i := &fakeIssuer{delay: c.delay}
				i.publish(string(keySetOf(t, []jose.JSONWebKey{key})))
				v := i.start(t)
				time.Sleep(time.Minute)
				i.response.Store(nil)
				time.Sleep(c.outage)
				if n := i.requests.Load(); n > 1+int32(c.outage/(10*time.Second)) {
					t.Errorf("%d requests: the pause between them does not grow", n)
				}
				if _, _, err := v.Validate(sign(t, jose.ES256, key, valid(nil))); err != nil {
					t.Fatalf("before the key is withdrawn: %v", err)
				}
				i.publish(c.set)
				time.Sleep(time.Hour + time.Minute)
				if _, _, err := v.Validate(sign(t, jose.ES256, key, valid(nil))); err == nil {
					t.Error("the withdrawn key is accepted")
				}
			})
		})
	}
}

func TestStopEndsTheRefresh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := &fakeIssuer{delay: time.Hour}
		v := i.start(t)
		began := time.Now()
		v.Stop()
		if waited := time.Since(began); waited > 0 {
			t.Errorf("Stop has waited %v for the issuer", waited)
		}
		time.Sleep(3 * time.Hour)
		if _, _, err := v.Validate(sign(t, jose.ES256, ecKey(t, "k"), valid(nil))); err == nil || i.requests.Load() != 1 {
			t.Errorf("%d requests, error %v", i.requests.Load(), err)
		}
	})
}

// Issuers write keys in ways that RFC 7517 does not allow, and that Kafka accepts.
func TestOddKeys(t *testing.T) {
	private, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	modulus := private.N.Bytes()
	token := sign(t, jose.RS256, jose.JSONWebKey{Key: private, KeyID: "k"}, valid(nil))
	type fields = map[string]any
	try := func(what string, key fields, token, reason string) {
		t.Helper()
		text, err := json.Marshal(fields{"keys": []any{key, "no key"}})
		if err != nil {
			t.Fatal(err)
		}
		i := &fakeIssuer{}
		i.publish(string(text))
		v := i.start(t)
		_, _, err = v.Validate(token)
		v.Stop()
		if (err == nil) != (reason == "") || err != nil && !strings.Contains(err.Error(), reason) {
			t.Errorf("%s: got %v, want %q", what, err, reason)
		}
		if log := i.log.String(); !strings.Contains(log, "not a JSON object") || strings.Contains(what, "broken") && !strings.Contains(log, reason) {
			t.Errorf("%s: the log does not name the skipped keys: %s", what, log)
		}
	}
	for what, c := range map[string]struct {
		change fields
		reason string
	}{
		"padding":              {fields{"n": base64.URLEncoding.EncodeToString(modulus)}, ""},
		"standard base64":      {fields{"n": base64.StdEncoding.EncodeToString(modulus)}, ""},
		"line ends, zero byte": {fields{"n": "AAAA\r\n" + base64.StdEncoding.EncodeToString(modulus)}, ""},
		"odd thumbprints":      {fields{"x5t": "AB:CD", "x5t#S256": "x", "x5c": []string{}}, ""},
		"RSA as algorithm":     {fields{"alg": "RSA"}, ""},
		"for verification":     {fields{"use": "sig", "key_ops": []string{"verify"}}, ""},
		"another algorithm":    {fields{"alg": "RS512"}, "RS512"},
		"for encryption":       {fields{"use": "enc"}, "not for signatures"},
		"only for encryption":  {fields{"key_ops": []string{"encrypt"}}, "not for signatures"},
		"broken: too short":    {fields{"n": base64.RawURLEncoding.EncodeToString(modulus[:128])}, "1024 bits"},
		"broken: no base64":    {fields{"n": "*"}, "base64"},
		"broken: unknown type": {fields{"kty": "AKP"}, "AKP"},
	} {
		key := fields{"kty": "RSA", "kid": "k", "n": base64.RawURLEncoding.EncodeToString(modulus), "e": "AQAB"}
		maps.Copy(key, c.change)
		try(what, key, token, c.reason)
	}
	ec := ecKey(t, "k")
	point, err := ec.Key.(*ecdsa.PrivateKey).PublicKey.Bytes()
	if err != nil {
		t.Fatal(err)
	}
	signed := func(b []byte) string { return base64.StdEncoding.EncodeToString(append([]byte{0}, b...)) } // as Java's BigInteger
	try("coordinates with a sign byte", fields{"kty": "EC", "kid": "k", "crv": "P-256", "x": signed(point[1:33]), "y": signed(point[33:])}, sign(t, jose.ES256, ec, valid(nil)), "")
}
