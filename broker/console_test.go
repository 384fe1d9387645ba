package broker_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/console"
	"github.com/gracchus-mq/gracchus/security/tlsconf/tlsconftest"
)

// The console connects by the broker's own socket, although nobody can reach the advertised address. It
// sees what its user may see.
func TestConsoleConnectsAsItsUser(t *testing.T) {
	keys := tlsconftest.NewCA(t, "authority").Issue(t, "broker", nil)
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		b := h.Start(t, map[string]string{
			"listeners":                                                       "PLAINTEXT://" + simulator.HostAddress + ",CLIENTS://127.0.0.1:9093",
			"advertised.listeners":                                            "PLAINTEXT://" + simulator.HostAddress + ",CLIENTS://outside.example:443",
			"listener.security.protocol.map":                                  "PLAINTEXT:PLAINTEXT,CLIENTS:SASL_SSL",
			"inter.broker.listener.name":                                      "PLAINTEXT",
			"listener.name.clients.sasl.enabled.mechanisms":                   "SCRAM-SHA-512,PLAIN",
			"listener.name.clients.scram-sha-512.sasl.jaas.config":            "org.apache.kafka.common.security.scram.ScramLoginModule required;",
			"listener.name.clients.plain.sasl.jaas.config":                    `org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";`,
			"listener.name.clients.ssl.keystore.type":                         "PEM",
			"listener.name.clients.ssl.keystore.key":                          string(keys.Key),
			"listener.name.clients.ssl.keystore.certificate.chain":            string(keys.Certificates),
			"listener.name.clients.connection.failed.authentication.delay.ms": "0",
			"authorizer.class.name":                                           "kafka.security.authorizer.AclAuthorizer",
			"super.users":                                                     "User:ANONYMOUS",
		})
		defer simulator.Stop(t, b)
		c := h.Client(t)
		defer c.Close()
		simulator.CreateTopic(t, c, "hers", 1, nil)
		simulator.CreateTopic(t, c, "secret", 1, nil)
		rights := kadm.NewACLs().Topics("hers").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpDescribe).Allow("User:alice")
		if _, err := kadm.NewClient(c).CreateACLs(t.Context(), rights); err != nil {
			t.Fatal(err)
		}

		cfg := b.Parts().ConsoleConfig()
		if !cfg.Open || !cfg.Logins {
			t.Errorf("the console is open: %v, with logins: %v", cfg.Open, cfg.Logins)
		}
		for _, user := range []struct{ name, password, want string }{
			{"", "", "[hers secret]"},
			{"alice", "secret", "[hers]"},
			{"alice", "wrong", ""},
			{"nobody", "secret", ""},
		} {
			client, err := cfg.Connect(t.Context(), user.name, user.password)
			if user.want == "" {
				if !errors.Is(err, console.ErrLogin) {
					t.Errorf("%q with %q: %v", user.name, user.password, err)
				}
				continue
			}
			if err != nil {
				t.Errorf("%q: %v", user.name, err)
				continue
			}
			topics, err := kadm.NewClient(client).ListTopics(t.Context())
			if got := fmt.Sprint(topics.Names()); err != nil || got != user.want {
				t.Errorf("%q sees %s, %v; want %s", user.name, got, err, user.want)
			}
			client.Close()
		}
	})
}

// A listener may ask for a client's certificate without requiring one. The console must not present the broker's, because
// everybody who reaches the console would get the broker's rights.
func TestConsoleDoesNotPresentTheBrokersCertificate(t *testing.T) {
	ca := tlsconftest.NewCA(t, "authority")
	keys := ca.Issue(t, "broker", nil)
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		b := h.Start(t, map[string]string{
			"listeners":                      "PLAINTEXT://" + simulator.HostAddress + ",SSL://127.0.0.1:9093",
			"ssl.client.auth":                "requested",
			"ssl.keystore.type":              "PEM",
			"ssl.keystore.key":               string(keys.Key),
			"ssl.keystore.certificate.chain": string(keys.Certificates),
			"ssl.truststore.type":            "PEM",
			"ssl.truststore.certificates":    string(ca.TrustStore().Certificates),
			"authorizer.class.name":          "kafka.security.authorizer.AclAuthorizer",
			"super.users":                    "User:ANONYMOUS",
		})
		defer simulator.Stop(t, b)
		c := h.Client(t)
		defer c.Close()
		simulator.CreateTopic(t, c, "orders", 1, nil)

		cfg := b.Parts().ConsoleConfig()
		if address := cfg.Address(); address != "127.0.0.1:9093" {
			t.Fatalf("the console connects to %s, and not to the listener with TLS", address)
		}
		client, err := cfg.Connect(t.Context(), "", "")
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		topics, err := kadm.NewClient(client).ListTopics(t.Context())
		if err != nil || !topics.Has("orders") {
			t.Errorf("the console sees %v, %v; so it is not the user ANONYMOUS", topics.Names(), err)
		}
	})
}
