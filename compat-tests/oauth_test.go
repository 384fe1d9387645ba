package compat

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// identityProvider issues signed tokens to clients whose secret is their name backwards.
type identityProvider struct {
	*httptest.Server
	key atomic.Pointer[signingKey]
}

type signingKey struct {
	id string
	*ecdsa.PrivateKey
}

func startIdentityProvider(t *testing.T) *identityProvider {
	t.Helper()
	p := &identityProvider{}
	p.renewKey(t, "first")
	mux := http.NewServeMux()
	mux.HandleFunc("GET /keys", func(w http.ResponseWriter, _ *http.Request) {
		k := p.key.Load()
		point, err := k.PublicKey.Bytes()
		if err != nil {
			t.Error(err)
			return
		}
		encode := base64.RawURLEncoding.EncodeToString
		fmt.Fprintf(w, `{"keys":[{"kty":"EC","crv":"P-256","use":"sig","kid":%q,"x":%q,"y":%q}]}`, k.id, encode(point[1:33]), encode(point[33:]))
	})
	mux.HandleFunc("POST /token", func(w http.ResponseWriter, r *http.Request) {
		id, secret, _ := r.BasicAuth()
		if r.FormValue("grant_type") != "client_credentials" || secret != "secret of "+id {
			http.Error(w, `{"error":"invalid_client"}`, http.StatusUnauthorized)
			return
		}
		fmt.Fprintf(w, `{"access_token":%q,"token_type":"Bearer","expires_in":3600}`, p.token(t, id, time.Hour))
	})
	p.Server = httptest.NewServer(mux)
	t.Cleanup(p.Close)
	return p
}

func (p *identityProvider) renewKey(t *testing.T, id string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	p.key.Store(&signingKey{id, key})
}

func (p *identityProvider) token(t *testing.T, user string, lifetime time.Duration) string {
	k, now := p.key.Load(), time.Now()
	encode := base64.RawURLEncoding.EncodeToString
	signed := encode(fmt.Appendf(nil, `{"alg":"ES256","kid":%q}`, k.id)) + "." +
		encode(fmt.Appendf(nil, `{"sub":%q,"scope":"kafka","aud":"kafka","iat":%d,"exp":%d}`, user, now.Unix()-1000, now.Add(lifetime).Unix()))
	hash := sha256.Sum256([]byte(signed))
	r, s, err := ecdsa.Sign(rand.Reader, k.PrivateKey, hash[:])
	if err != nil {
		t.Error(err)
		return ""
	}
	var signature [64]byte
	r.FillBytes(signature[:32])
	s.FillBytes(signature[32:])
	return signed + "." + encode(signature[:])
}

// TestSignedTokens runs a cluster whose brokers and clients log in with tokens of an identity provider. One
// listener is added while the brokers run.
func TestSignedTokens(t *testing.T) {
	t.Parallel()
	idp := startIdentityProvider(t)
	const module, handler = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule", "org.apache.kafka.common.security.oauthbearer.secured.OAuthBearer"
	const prefix = "listener.name.brokers.oauthbearer."
	c := harness.StartCluster(t, harness.ClusterOptions{Brokers: 2, Embedded: true, Properties: []string{
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,BROKERS:SASL_PLAINTEXT", "sasl.enabled.mechanisms=OAUTHBEARER", "sasl.mechanism.inter.broker.protocol=OAUTHBEARER",
		prefix + "sasl.jaas.config=" + module + ` required clientId="broker" clientSecret="secret of broker";`,
		prefix + "sasl.server.callback.handler.class=" + handler + "ValidatorCallbackHandler", prefix + "sasl.login.callback.handler.class=" + handler + "LoginCallbackHandler",
		"sasl.oauthbearer.jwks.endpoint.url=" + idp.URL + "/keys", "sasl.oauthbearer.token.endpoint.url=" + idp.URL + "/token", "sasl.oauthbearer.expected.audience=kafka",
		"default.replication.factor=2", "min.insync.replicas=2", "password.encoder.secret=secret", "sasl.oauthbearer.jwks.endpoint.refresh.ms=1000",
	}})
	client := franz(t, c.Member(1).Broker, kgo.AllowAutoTopicCreation())
	if err := client.ProduceSync(within(t, time.Minute), &kgo.Record{Topic: "copied", Value: []byte("by both brokers")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	at := loginListener{addr: c.Member(2).BrokersAddr(), protocol: "SASL_PLAINTEXT"}
	logIn := func(token string, works bool) string {
		return logInFranz(t, at, login{credentials{franz: oauth.Auth{Token: token}.AsMechanism()}, works})
	}
	if said := logIn(idp.token(t, "alice", time.Minute), true); said != "ok" {
		t.Error(said)
	}
	if said := logIn(idp.token(t, "alice", -time.Minute), false); said == "ok" {
		t.Error("a client has logged in with an expired token")
	}
	c.Member(2).WaitFor("the token has expired", 10*time.Second)
	idp.renewKey(t, "second")
	waitUntil(t, "a token with the new key works", func() bool { return logIn(idp.token(t, "alice", time.Minute), true) == "ok" })

	added := addListener(t, c.Member(1).Broker, "SASL_PLAINTEXT", "oauthbearer.sasl.jaas.config="+module+" required;",
		"oauthbearer.sasl.server.callback.handler.class="+handler+"ValidatorCallbackHandler")
	for lifetime, works := range map[time.Duration]bool{time.Minute: true, -time.Minute: false} {
		said := logInFranz(t, added, login{credentials{franz: oauth.Auth{Token: idp.token(t, "alice", lifetime)}.AsMechanism()}, works})
		if (said == "ok") != works {
			t.Errorf("a token for %v at a listener that was added: %s", lifetime, said)
		}
	}

	// No client names the new key, so only the timers of the listeners notice that the old one is gone.
	old := idp.token(t, "alice", time.Hour)
	idp.renewKey(t, "third")
	for _, l := range []loginListener{at, added} {
		waitUntil(t, "a token with a withdrawn key is refused", func() bool {
			return logInFranz(t, l, login{credentials{franz: oauth.Auth{Token: old}.AsMechanism()}, false}) != "ok"
		})
	}

	settings := append(javaSettings(at, credentials{mechanism: "OAUTHBEARER", java: module + ` required clientId="alice" clientSecret="secret of alice";`}),
		"sasl.login.callback.handler.class="+handler+"LoginCallbackHandler", "sasl.oauthbearer.token.endpoint.url="+idp.URL+"/token")
	if said := startTools(t).logIn(t, "login", settings...); said != "ok" {
		t.Errorf("Java: %s", said)
	}
	for _, m := range c.Members {
		if said := m.Output(); strings.Contains(said, "secret of") || strings.Contains(said, "eyJ") {
			t.Errorf("the log of broker %d has a secret:\n%s", m.ID, said)
		}
	}
}
