package config

import (
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/internal/java/jaas"
	"github.com/gracchus-mq/gracchus/internal/java/jvm"
)

func TestOAuth(t *testing.T) {
	const (
		prefix    = "listener.name.ext.oauthbearer."
		validator = prefix + "sasl.server.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler"
		own       = prefix + "sasl.login.callback.handler.class=org.apache.kafka.common.security.oauthbearer.secured.OAuthBearerLoginCallbackHandler"
		keys      = "sasl.oauthbearer.jwks.endpoint.url=https://idp/keys"
		tokens    = prefix + "sasl.oauthbearer.token.endpoint.url=file:/etc/token"
	)
	for _, c := range []struct {
		given   []string
		options string // of the JVM
		err     string // "" if the settings are valid
		want    func(o *OAuth) bool
	}{
		{nil, "", "", func(o *OAuth) bool {
			return o.KeysURL == "" && o.TokenURL == "" && o.Options["a"] == "b" && o.TLS == nil && o.SubjectClaim == "sub" && !o.AnyAudience
		}},
		{[]string{keys, tokens}, "", "", func(o *OAuth) bool { return o.KeysURL == "" && o.TokenURL == "" }},
		{[]string{keys, tokens, validator, own, prefix + "sasl.oauthbearer.expected.audience=a, b"}, "", "", func(o *OAuth) bool {
			return o.KeysURL == "https://idp/keys" && o.TokenURL == "file:/etc/token" && len(o.Audience) == 2
		}},
		{[]string{keys, validator, prefix + "sasl.oauthbearer.allow.unverified.audience=true", "sasl.oauthbearer.allow.unverified.issuer=true"}, "", "",
			func(o *OAuth) bool { return o.AnyAudience && o.Issuer == "" }},
		{[]string{validator}, "", "sasl.oauthbearer.jwks.endpoint.url", nil},
		{[]string{validator, "sasl.oauthbearer.jwks.endpoint.url=ftp://x/y"}, "", `"ftp://x/y"`, nil},
		{[]string{validator, "sasl.oauthbearer.jwks.endpoint.url=ftp://u:secret@x/y"}, "", `"ftp://u:xxxxx@x/y"`, nil},
		{[]string{validator, "sasl.oauthbearer.jwks.endpoint.url=https:///y"}, "", `"https:///y"`, nil},
		{[]string{prefix + "sasl.server.callback.handler.class=com.example.Mine"}, "", "com.example.Mine", nil},
		{[]string{prefix + "sasl.login.class=com.example.Mine"}, "", "com.example.Mine", nil},
		{[]string{validator, keys}, "-D" + allowedURLs + "=https://idp/keys,https://other", "", nil},
		{[]string{validator, keys}, "-D" + allowedURLs + "=https://idp/", "not allowed", nil},
		{[]string{prefix + "sasl.jaas.config=" + jaas.OAuthBearer + ` required ssl.truststore.location="/t" ssl.truststore.type=PEM;`}, "", "", func(o *OAuth) bool {
			return o.TLS != nil && o.TLS.TrustStore.Location == "/t" && o.TLS.CheckHostname
		}},
		{[]string{prefix + "sasl.jaas.config=" + jaas.Plain + ` required;`}, "", jaas.OAuthBearer, nil},
	} {
		t.Setenv(jvm.Variable, c.options)
		s, _, err := Load("", append([]string{
			"listeners=EXT://:9093,PLAINTEXT://:9094", "advertised.listeners=EXT://a:9093,PLAINTEXT://a:9094", "listener.security.protocol.map=EXT:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT",
			"sasl.enabled.mechanisms=OAUTHBEARER", prefix + "sasl.jaas.config=" + jaas.OAuthBearer + ` required a=b;`,
		}, c.given...))
		if c.err != "" {
			if err == nil || !strings.Contains(err.Error(), c.err) {
				t.Errorf("%q: got %v, want an error with %s", c.given, err, c.err)
			}
			continue
		}
		if err != nil {
			t.Errorf("%q: %v", c.given, err)
			continue
		}
		if m, _ := s.Broker().SASL["EXT"].Mechanism("OAUTHBEARER"); c.want != nil && !c.want(m.OAuth) {
			t.Errorf("%q: got %+v", c.given, m.OAuth)
		}
	}
}
