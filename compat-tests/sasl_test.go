package compat

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// loginMechanism has the settings of a mechanism for the listener LISTENER, and logins with what to
// expect of them.
type loginMechanism struct {
	name     string
	settings []string
	logins   map[string]login
}

// loginMechanisms are the rows of the login matrix.
var loginMechanisms = []loginMechanism{
	{"PLAIN", []string{
		`listener.name.LISTENER.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="alice secret" user_bob="b\"ob";`,
	}, map[string]login{
		"right":          {plainCredentials("alice", "alice secret"), true},
		"wrong password": {plainCredentials("alice", "alice"), false},
		"unknown user":   {plainCredentials("eve", "alice secret"), false},
	}},
	{scram256, scramSettings(scram256), scramLogins(scram256)},
	{scram512, scramSettings(scram512), scramLogins(scram512)},
	{"OAUTHBEARER", oauthSettings, map[string]login{
		"right":         {oauthCredentials("alice", "kafka"), true},
		"another scope": {oauthCredentials("alice", "other"), false},
		"expired":       {expiredToken("alice", "kafka"), false},
	}},
}

// loginListeners are the columns: the listeners of each broker, by their security protocols.
var loginListeners = map[string]string{"LOGIN": "SASL_PLAINTEXT", "SECURE": "SASL_SSL"}

// loginBroker is a broker with all mechanisms on all of these listeners, and without logins on the
// listener PLAINTEXT.
type loginBroker struct {
	*harness.Broker
	listeners map[string]loginListener
}

func startWithLogins(t *testing.T, start startBroker, o harness.Options) loginBroker {
	t.Helper()
	return startWith(t, start, o, loginListeners, loginMechanisms, harness.NewCA(t, "authority"))
}

type startBroker func(t harness.TB, o harness.Options) *harness.Broker

// startWith starts a broker with listeners and mechanisms. The CA has issued its certificate.
func startWith(t *testing.T, start startBroker, o harness.Options, all map[string]string, rows []loginMechanism, authority *harness.CA) loginBroker {
	t.Helper()
	b := loginBroker{listeners: map[string]loginListener{}}
	listeners, protocols := "listeners=PLAINTEXT://127.0.0.1:0", "listener.security.protocol.map=PLAINTEXT:PLAINTEXT"
	o.Properties = append(o.Properties, authority.Properties(authority.Issue("broker", time.Hour))...)
	var mechanisms []string
	for _, m := range rows {
		mechanisms = append(mechanisms, m.name)
	}
	host := "127.0.0.1"
	if slices.Contains(mechanisms, "GSSAPI") {
		host = "localhost" // the name in the broker's principal
	}
	for name, protocol := range all {
		l := loginListener{addr: fmt.Sprintf("%s:%d", host, harness.FreePort(t)), protocol: protocol}
		if strings.HasSuffix(protocol, "SSL") {
			l.authority = authority
		}
		b.listeners[name] = l
		listeners += "," + name + "://" + l.addr
		protocols += "," + name + ":" + protocol
		if protocol == "SSL" {
			continue
		}
		for _, m := range rows {
			for _, setting := range m.settings {
				o.Properties = append(o.Properties, strings.ReplaceAll(setting, "LISTENER", strings.ToLower(name)))
			}
		}
	}
	o.Properties = append(o.Properties, listeners, protocols, "sasl.enabled.mechanisms="+strings.Join(mechanisms, ","))
	b.Broker = start(t, o)
	b.addUsers(t)
	return b
}

// startBothWithLogins starts Kafka and Gracchus with the same settings.
func startBothWithLogins(t *testing.T, properties ...string) (kafka, gracchus loginBroker) {
	t.Helper()
	kafka = startWithLogins(t, startKafkaEscaped, harness.Options{ZooKeeper: harness.ZooKeeper(t), Properties: slices.Clone(properties)})
	return kafka, startWithLogins(t, harness.StartGracchus, harness.Options{Properties: slices.Clone(properties)})
}

// startKafkaEscaped starts Kafka with properties that have backslashes.
func startKafkaEscaped(t harness.TB, o harness.Options) *harness.Broker {
	for i := range o.Properties {
		o.Properties[i] = strings.ReplaceAll(o.Properties[i], `\`, `\\`) // they go to a file
	}
	return harness.StartKafka(t, o)
}

// TestLogins lets all clients log in, with all mechanisms and on all listeners, at Kafka 3.9.2 and at
// Gracchus. The clients must say the same. TestEveryLogin has more.
func TestLogins(t *testing.T) {
	t.Parallel()
	clients := loginClients(t, startTools(t))
	kafka, gracchus := startBothWithLogins(t, packetSettings...)
	t.Run("packets", func(t *testing.T) {
		t.Parallel()
		compareLoginPackets(t, kafka, gracchus)
	})
	for _, client := range clients {
		t.Run(client.name, func(t *testing.T) {
			t.Parallel()
			for name := range loginListeners {
				for _, m := range loginMechanisms {
					for what, l := range m.logins {
						if !client.can(l.credentials) || client.insists && !l.works && (what != "wrong password" || name != "LOGIN") {
							continue
						}
						want := withoutPlaces(client.logIn(t, kafka.listeners[name], l))
						got := withoutPlaces(client.logIn(t, gracchus.listeners[name], l))
						if got != want || (got == "ok") != l.works {
							t.Errorf("%s, %s, %s: with Gracchus %q, with Kafka %q", name, m.name, what, got, want)
						} else {
							t.Logf("%s, %s, %s: %s", name, m.name, what, got)
						}
					}
				}
			}
		})
	}
}

var places = regexp.MustCompile(`localhost/|(127\.0\.0\.1|localhost):\d+|\b\d+(\.\d+)? ?m?s\b|node_id=\S+|0x[0-9a-f]+`)

// withoutPlaces removes addresses and times from an error.
func withoutPlaces(said string) string { return places.ReplaceAllString(said, "…") }

// TestConsoleClientsLogIn writes and reads with Kafka's console clients.
func TestConsoleClientsLogIn(t *testing.T) {
	t.Parallel()
	b := startWithLogins(t, harness.StartGracchus, harness.Options{})
	file := filepath.Join(t.TempDir(), "client.properties")
	settings := strings.Join(javaSettings(b.listeners["LOGIN"], plainCredentials("alice", "alice secret")), "\n")
	if err := os.WriteFile(file, []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	addr := b.listeners["LOGIN"].addr
	producer := harness.Kafka(t, "tool", "kafka.tools.ConsoleProducer", "--bootstrap-server", addr, "--topic", "console", "--producer.config", file)
	producer.Stdin = strings.NewReader("one\ntwo\n")
	harness.Run(t, 2*time.Minute, producer)
	said := startTools(t).run("org.apache.kafka.tools.consumer.ConsoleConsumer", "--bootstrap-server", addr, "--topic", "console",
		"--consumer.config", file, "--from-beginning", "--max-messages", "2")
	if !strings.HasPrefix(said, "one\ntwo\n") || !strings.HasSuffix(said, "END 0\n") {
		t.Errorf("the consumer said %s", said)
	}
}

// TestLogInAgainUnderLoad writes records while the clients must log in again on their open
// connections. Nobody may notice.
func TestLogInAgainUnderLoad(t *testing.T) {
	t.Parallel()
	b := startWithLogins(t, harness.StartGracchus, harness.Options{Properties: []string{"connections.max.reauth.ms=2500"}})
	createTopic(t, b.Broker, "load", 1, nil)
	l, alice := b.listeners["LOGIN"], plainCredentials("alice", "alice secret")
	t.Run("Java", func(t *testing.T) {
		t.Parallel()
		said := startTools(t).logIn(t, "produce 2", javaSettings(l, alice)...)
		var written, again int
		if n, err := fmt.Sscanf(said, "ok %d %d", &written, &again); n != 2 || err != nil || again < 2 {
			t.Errorf("it logged in again %d times: %s", again, said)
		}
		t.Log(said)
	})
	t.Run("franz-go", func(t *testing.T) {
		t.Parallel()
		seen := &loginHook{}
		client := franz(t, b.Broker, kgo.SeedBrokers(l.addr), kgo.SASL(alice.franz), kgo.WithHooks(seen), kgo.RecordRetries(0))
		ctx := within(t, time.Minute)
		for seen.logins.Load() < seen.connections.Load()+2 {
			if err := client.ProduceSync(ctx, &kgo.Record{Topic: "load", Value: []byte("franz")}).FirstErr(); err != nil {
				t.Fatalf("after %d logins on %d connections: %v", seen.logins.Load(), seen.connections.Load(), err)
			}
		}
		t.Logf("%d logins on %d connections", seen.logins.Load(), seen.connections.Load())
	})
}

// loginHook counts what a client of franz-go does.
type loginHook struct{ connections, logins atomic.Int64 }

func (h *loginHook) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if err == nil {
		h.connections.Add(1)
	}
}

func (h *loginHook) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if err == nil && key == int16(kmsg.SASLAuthenticate) {
		h.logins.Add(1)
	}
}
