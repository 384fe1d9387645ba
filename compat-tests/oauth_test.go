package compat

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestSignedTokens runs a cluster whose brokers and clients log in with tokens of an identity provider. One
// listener is added while the brokers run.
func TestSignedTokens(t *testing.T) {
	t.Parallel()
	idp := harness.StartIdentityProvider(t)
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
	if said := logIn(idp.Token(t, "alice", time.Minute), true); said != "ok" {
		t.Error(said)
	}
	if said := logIn(idp.Token(t, "alice", -time.Minute), false); said == "ok" {
		t.Error("a client has logged in with an expired token")
	}
	c.Member(2).WaitFor("the token has expired", 10*time.Second)
	idp.RenewKey(t, "second")
	poller.Until(t, "a token with the new key works", func() bool { return logIn(idp.Token(t, "alice", time.Minute), true) == "ok" })

	added := addListener(t, c.Member(1).Broker, "SASL_PLAINTEXT", "oauthbearer.sasl.jaas.config="+module+" required;",
		"oauthbearer.sasl.server.callback.handler.class="+handler+"ValidatorCallbackHandler")
	for lifetime, works := range map[time.Duration]bool{time.Minute: true, -time.Minute: false} {
		said := logInFranz(t, added, login{credentials{franz: oauth.Auth{Token: idp.Token(t, "alice", lifetime)}.AsMechanism()}, works})
		if (said == "ok") != works {
			t.Errorf("a token for %v at a listener that was added: %s", lifetime, said)
		}
	}

	// No client names the new key, so only the timers of the listeners notice that the old one is gone.
	old := idp.Token(t, "alice", time.Hour)
	idp.RenewKey(t, "third")
	for _, l := range []loginListener{at, added} {
		poller.Until(t, "a token with a withdrawn key is refused", func() bool {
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
