package compat

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	xdg "github.com/xdg-go/scram"
)

const (
	scram256 = "SCRAM-SHA-256"
	scram512 = "SCRAM-SHA-512"
)

// scramCredentials are a name and a password for SCRAM.
func scramCredentials(mechanism, user, password string) credentials {
	c := plainCredentials(user, password)
	c.mechanism = mechanism
	auth, hash := scram.Auth{User: user, Pass: password}, xdg.SHA512
	if c.franz = auth.AsSha512Mechanism(); mechanism == scram256 {
		c.franz, hash = auth.AsSha256Mechanism(), xdg.SHA256
	}
	c.sarama = func(cfg *sarama.Config) {
		cfg.Net.SASL.User, cfg.Net.SASL.Password = user, password
		cfg.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &saramaSCRAM{hash: hash} }
	}
	c.java = fmt.Sprintf(`org.apache.kafka.common.security.scram.ScramLoginModule required username=%q password=%q;`, user, password)
	return c
}

func scramSettings(mechanism string) []string {
	return []string{"listener.name.LISTENER." + strings.ToLower(mechanism) + ".sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;"}
}

// oddUser has no comma and no =, which kafka-python sends as they are.
const oddUser = "team a/b:c@d"

func scramLogins(mechanism string) map[string]login {
	return map[string]login{
		"right":          {scramCredentials(mechanism, "alice", "alice secret"), true},
		"odd name":       {scramCredentials(mechanism, oddUser, "p=a,s"), true},
		"wrong password": {scramCredentials(mechanism, "alice", "alice"), false},
		"unknown user":   {scramCredentials(mechanism, "eve", "alice secret"), false},
	}
}

// addUsers adds the users of scramLogins, and waits until they can log in.
func (b loginBroker) addUsers(t *testing.T) {
	t.Helper()
	for _, mechanism := range []string{scram256, scram512} {
		setPassword(t, b.Addr, mechanism, "alice", "alice secret")
		setPassword(t, b.Addr, mechanism, oddUser, "p=a,s")
		for _, l := range b.listeners {
			if l.protocol == "SSL" {
				continue
			}
			poller.Until(t, "a new user can log in", func() bool {
				return logInFranz(t, l, login{scramCredentials(mechanism, oddUser, "p=a,s"), true}) == "ok"
			})
		}
	}
}

// saramaSCRAM connects sarama with the library that its users take.
type saramaSCRAM struct {
	hash xdg.HashGeneratorFcn
	*xdg.ClientConversation
}

func (s *saramaSCRAM) Begin(user, password, authzid string) error {
	client, err := s.hash.NewClient(user, password, authzid)
	if err == nil {
		s.ClientConversation = client.NewConversation()
	}
	return err
}

// tokenCredentials are those of a delegation token, for the clients that can use one.
func tokenCredentials(mechanism, id string, hmac []byte) credentials {
	password := base64.StdEncoding.EncodeToString(hmac)
	c := scramCredentials(mechanism, id, password)
	auth := scram.Auth{User: id, Pass: password, IsToken: true}
	if c.franz = auth.AsSha512Mechanism(); mechanism == scram256 {
		c.franz = auth.AsSha256Mechanism()
	}
	c.java = fmt.Sprintf(`org.apache.kafka.common.security.scram.ScramLoginModule required username=%q password=%q tokenauth=true;`, id, password)
	return c
}

// oauthSettings accept tokens without a signature that have the scope kafka. Kafka wants to make a token
// for itself at its start.
var oauthSettings = []string{
	"listener.name.LISTENER.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredValidatorRequiredScope=kafka unsecuredLoginStringClaim_sub=broker;",
}

// oauthCredentials are a token without a signature. Java's clients and librdkafka make it themselves.
func oauthCredentials(user, scope string) credentials {
	return oauthCredentialsFor(user, scope, time.Hour)
}

// expiredToken is for the clients that do not make the token themselves.
func expiredToken(user, scope string) credentials {
	c := oauthCredentialsFor(user, scope, -5*time.Second)
	c.java, c.librdkafka = "", nil
	return c
}

func oauthCredentialsFor(user, scope string, lifetime time.Duration) credentials {
	encode := base64.RawURLEncoding.EncodeToString
	now := time.Now()
	token := encode([]byte(`{"alg":"none"}`)) + "." + encode(fmt.Appendf(nil, `{"sub":%q,"scope":%q,"iat":%d,"exp":%d}`, user, scope, now.Unix()-10, now.Add(lifetime).Unix())) + "."
	return credentials{
		mechanism:  "OAUTHBEARER",
		franz:      oauth.Auth{Token: token}.AsMechanism(),
		sarama:     func(c *sarama.Config) { c.Net.SASL.TokenProvider = saramaToken(token) },
		java:       fmt.Sprintf(`org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub=%q unsecuredLoginStringClaim_scope=%q;`, user, scope),
		librdkafka: []string{"enable.sasl.oauthbearer.unsecure.jwt=true", "sasl.oauthbearer.config=principal=" + user + " scope=" + scope},
		python:     map[string]string{"sasl_oauth_token": token},
	}
}

type saramaToken string

func (t saramaToken) Token() (*sarama.AccessToken, error) {
	return &sarama.AccessToken{Token: string(t)}, nil
}

// setPassword stores the password of a user for SCRAM, by the listener at which nobody logs in.
func setPassword(t *testing.T, addr, mechanism, user, password string) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	upsert := kadm.UpsertSCRAM{User: user, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: password}
	if mechanism == scram256 {
		upsert.Mechanism = kadm.ScramSha256
	}
	results, err := kadm.NewClient(client).AlterUserSCRAMs(within(t, time.Minute), nil, []kadm.UpsertSCRAM{upsert})
	if err == nil {
		err = results.Error()
	}
	if err != nil {
		t.Fatalf("set the password of %s: %v", user, err)
	}
}
