package compat

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// everyListener are the listeners of TestEveryLogin.
var everyListener = map[string]string{
	"CLEAR": "SASL_PLAINTEXT", "TLS12": "SASL_SSL", "TLS13": "SASL_SSL", "CERTIFICATE12": "SSL", "CERTIFICATE13": "SSL",
}

// TestEveryLogin is TestLogins with everything: all clients, all mechanisms with right, wrong and expired
// credentials, delegation tokens and certificates, both versions of TLS and no TLS. It takes minutes,
// because some clients do not give up. scripts/torture runs it.
func TestEveryLogin(t *testing.T) {
	kdc := harness.StartKDC(t, harness.KDCOptions{})
	authority, other := harness.NewCA(t, "authority"), harness.NewCA(t, "other")
	rows := append(slices.Clone(loginMechanisms), kerberosMechanism(kdc))
	properties := []string{
		"delegation.token.secret.key=a secret", "sasl.kerberos.service.name=kafka",
		"sasl.kerberos.principal.to.local.rules=RULE:[1:$1](refused)s/.*/a@b/,DEFAULT",
		"listener.name.tls12.ssl.enabled.protocols=TLSv1.2", "listener.name.tls13.ssl.enabled.protocols=TLSv1.3",
		"listener.name.certificate12.ssl.enabled.protocols=TLSv1.2", "listener.name.certificate13.ssl.enabled.protocols=TLSv1.3",
		"listener.name.certificate12.ssl.client.auth=required", "listener.name.certificate13.ssl.client.auth=required",
	}
	brokers := map[string]loginBroker{}
	for name, start := range map[string]startBroker{"Kafka": startKafkaEscaped, "Gracchus": harness.StartGracchus} {
		o := harness.Options{JavaOpts: kdc.JavaOpts(), Properties: slices.Clone(properties)}
		if name == "Kafka" {
			o.ZooKeeper = harness.ZooKeeper(t)
		}
		brokers[name] = startWith(t, start, o, everyListener, rows, authority)
	}
	cmd := toolsCommand(t)
	cmd.Env = append(cmd.Env, "KAFKA_OPTS="+kdc.JavaOpts())
	for _, setting := range kdc.Env() { // for librdkafka
		name, value, _ := strings.Cut(setting, "=")
		t.Setenv(name, value)
	}
	clients := loginClients(t, &tools{t, startAnswering(t, cmd)})

	certificates := map[string]login{
		"right certificate": {credentials{certificate: authority.Issue("alice", time.Hour)}, true},
		"no certificate":    {credentials{}, false},
		"expired":           {credentials{certificate: authority.Issue("late", -time.Hour)}, false},
		"another authority": {credentials{certificate: other.Issue("mallory", time.Hour)}, false},
	}
	tokens := map[string]map[string]login{} // by broker
	for name, b := range brokers {
		tokens[name] = tokenLogins(t, b)
	}
	for _, client := range clients {
		t.Run(client.name, func(t *testing.T) {
			compare := func(listener, what string, logins func(broker string) login) {
				l := logins("Kafka")
				if l.mechanism != "" && !client.can(l.credentials) {
					return
				}
				want := withoutPlaces(client.logIn(t, brokers["Kafka"].listeners[listener], l))
				got := withoutPlaces(client.logIn(t, brokers["Gracchus"].listeners[listener], logins("Gracchus")))
				sameResult := got == want || l.mechanism == "" && got != "ok" && want != "ok" // the alerts of Java and Go have other names
				if !sameResult || (got == "ok") != l.works {
					t.Errorf("%s, %s: with Gracchus %q, with Kafka %q", listener, what, got, want)
				} else {
					t.Logf("%s, %s: %s", listener, what, got)
				}
			}
			for _, listener := range slices.Sorted(maps.Keys(everyListener)) {
				if everyListener[listener] == "SSL" {
					for what, l := range certificates {
						compare(listener, what, func(string) login { return l })
					}
					continue
				}
				for _, m := range rows {
					for what, l := range m.logins {
						compare(listener, m.name+", "+what, func(string) login { return l })
					}
				}
				for what := range tokens["Kafka"] {
					compare(listener, "token, "+what, func(broker string) login { return tokens[broker][what] })
				}
			}
		})
	}
}

// kerberosMechanism is the row for GSSAPI, for the clients that can use a keytab.
func kerberosMechanism(kdc *harness.KDC) loginMechanism {
	of := func(name string, works bool) login {
		keytab := kdc.Keytab(name)
		return login{credentials{
			mechanism: "GSSAPI", java: kerberosLogin(keytab, name) + ` serviceName="kafka";`,
			sarama:     saramaKerberos(kdc, keytab, name, func(*sarama.Config) {}).sarama,
			librdkafka: []string{"sasl.kerberos.service.name=kafka", "sasl.kerberos.keytab=" + keytab, "sasl.kerberos.principal=" + name},
		}, works}
	}
	return loginMechanism{"GSSAPI",
		[]string{"listener.name.LISTENER.gssapi.sasl.jaas.config=" + kerberosLogin(kdc.Keytab("kafka/localhost"), "kafka/localhost") + ";"},
		map[string]login{"right": of("alice", true)},
	}
}

// tokenLogins creates delegation tokens at a broker. Only Java's clients and franz-go can use them.
func tokenLogins(t *testing.T, b loginBroker) map[string]login {
	t.Helper()
	alice := scramCredentials(scram512, "alice", "alice secret")
	client, err := kgo.NewClient(kgo.SeedBrokers(b.listeners["CLEAR"].addr), kgo.SASL(alice.franz))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	create := kmsg.NewPtrCreateDelegationTokenRequest()
	create.MaxLifetimeMillis = -1
	token, err := create.RequestWith(within(t, time.Minute), client)
	if err != nil || token.ErrorCode != 0 {
		t.Fatalf("create a delegation token: %+v, %v", token, err)
	}
	of := func(id string, hmac []byte, works bool) login {
		c := tokenCredentials(scram256, id, hmac)
		c.sarama, c.librdkafka, c.python = nil, nil, nil
		return login{c, works}
	}
	return map[string]login{
		"right": of(token.TokenID, token.HMAC, true), "wrong secret": of(token.TokenID, []byte("x"), false), "unknown": of("AAAAAAAAAAAAAAAAAAAAAA", token.HMAC, false),
	}
}
