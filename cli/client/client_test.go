package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/brokertest"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/cluster/dialer"
	"github.com/gracchus-mq/gracchus/internal/java/jaas"
	"github.com/gracchus-mq/gracchus/security/tlsconf/tlsconftest"
)

// oneLine writes PEM text as a value of a properties file.
func oneLine(pem string) string { return strings.ReplaceAll(pem, "\n", "\\n") }

// cluster is a broker with one listener for each security protocol.
type cluster struct {
	plaintext, ssl, saslPlaintext, saslSSL string
	trust                                  []string // properties of a client that trusts the broker
}

func start(t *testing.T) cluster {
	authority := tlsconftest.NewCA(t, "test authority")
	keys := authority.Issue(t, "broker", nil)
	addresses := startBroker(t,
		"listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0,SASL_SSL://127.0.0.1:0",
		"ssl.keystore.type=PEM", "ssl.keystore.key="+string(keys.Key), "ssl.keystore.certificate.chain="+string(keys.Certificates),
		"ssl.truststore.type=PEM", "ssl.truststore.certificates="+string(authority.TrustStore().Certificates),
		"sasl.enabled.mechanisms=PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config="+jaas.Plain+` required user_alice="secret";`,
		"listener.name.sasl_ssl.plain.sasl.jaas.config="+jaas.Plain+` required user_alice="secret";`,
	)
	return cluster{
		plaintext: addresses[0], ssl: addresses[1], saslPlaintext: addresses[2], saslSSL: addresses[3],
		trust: []string{"ssl.truststore.type=PEM", "ssl.truststore.certificates=" + oneLine(string(authority.TrustStore().Certificates))},
	}
}

// connect asks a broker for its cluster, with the settings of a file.
func connect(t *testing.T, address string, properties ...string) error {
	t.Helper()
	t.Setenv("KAFKA_OPTS", "")
	file := filepath.Join(t.TempDir(), "client.properties")
	if err := os.WriteFile(file, []byte(strings.Join(properties, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, err := client.Load(address, file)
	if err != nil {
		t.Fatal(err)
	}
	cl, err := cfg.Connect(t.Context())
	if err != nil {
		return err
	}
	defer cl.Close()
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), cl)
	if err == nil && len(resp.Brokers) != 1 {
		return fmt.Errorf("the cluster has %d brokers", len(resp.Brokers))
	}
	return err
}

func TestConnect(t *testing.T) {
	c := start(t)
	login := func(password string) []string {
		return []string{"sasl.mechanism=PLAIN", "sasl.jaas.config=" + jaas.Plain + ` required username="alice" password="` + password + `";`}
	}
	for _, test := range []struct {
		name, address string
		properties    []string
		want          string // in the error; "" if there is none
	}{
		{"plaintext", c.plaintext, nil, ""},
		{"TLS", c.ssl, append([]string{"security.protocol=SSL"}, c.trust...), ""},
		{"login", c.saslPlaintext, append([]string{"security.protocol=SASL_PLAINTEXT"}, login("secret")...), ""},
		{"TLS and login", c.saslSSL, slices.Concat([]string{"security.protocol=SASL_SSL"}, c.trust, login("secret")), ""},

		{"without TLS", c.ssl, nil, "uses TLS; set security.protocol=SSL in"},
		{"without TLS and login", c.saslSSL, nil, "uses TLS; set security.protocol=SASL_SSL, sasl.mechanism and sasl.jaas.config"},
		{"needless TLS", c.plaintext, append([]string{"security.protocol=SSL"}, c.trust...), "does not use TLS; set security.protocol=PLAINTEXT"},
		{"no login", c.saslPlaintext, nil, "wants clients to authenticate with PLAIN; set security.protocol=SASL_PLAINTEXT"},
		{"needless login", c.plaintext, append([]string{"security.protocol=SASL_PLAINTEXT"}, login("secret")...), "does not use SASL; set security.protocol=PLAINTEXT"},
		{"wrong password", c.saslPlaintext, append([]string{"security.protocol=SASL_PLAINTEXT"}, login("wrong")...), "refuses the authentication of alice with PLAIN"},
		{"wrong mechanism", c.saslPlaintext, append([]string{"security.protocol=SASL_PLAINTEXT"}, append(login("secret"), "sasl.mechanism=SCRAM-SHA-256")...), "accepts authentication with PLAIN, not with SCRAM-SHA-256"},
		{"unknown authority", c.ssl, []string{"security.protocol=SSL"}, "set ssl.truststore.location"},
	} {
		t.Run(test.name, func(t *testing.T) {
			err := connect(t, test.address, test.properties...)
			if test.want == "" {
				if err != nil {
					t.Error(err)
				}
				return
			}
			var explained *dialer.ConnectError
			if !errors.As(err, &explained) || explained.Address != test.address || !strings.Contains(err.Error(), "the broker at "+test.address) || !strings.Contains(err.Error(), test.want) {
				t.Errorf("got %v, want …%s…", err, test.want)
			}
			if err != nil && strings.Contains(err.Error(), "secret") {
				t.Errorf("the error has the password: %v", err)
			}
		})
	}
}

// With several servers, one that works is enough. If none does, the error names them all.
func TestSeveralServers(t *testing.T) {
	address := brokertest.Start(t).Addr
	const closed = "127.0.0.1:1" // the kernel does not give this port to programs that listen on port 0
	if err := connect(t, closed+","+address); err != nil {
		t.Errorf("one of two servers works: %v", err)
	}
	if err := connect(t, closed); err == nil || !strings.Contains(err.Error(), "no broker listens at "+closed) {
		t.Errorf("nobody listens: %v", err)
	}
}

func TestServerOfAnotherProtocol(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = c.Read(make([]byte, 100))
			_, _ = c.Write([]byte("HTTP/1.1 400 Bad Request\r\n\r\n"))
			c.Close()
		}
	}()
	if err := connect(t, l.Addr().String()); err == nil || !strings.Contains(err.Error(), "does not speak Kafka's protocol") {
		t.Errorf("an HTTP server: %v", err)
	}
}

// A broker at a limit of connections keeps a new one waiting, or closes it.
func TestBrokerAtALimitOfConnections(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for five seconds")
	}
	for limit, want := range map[string]string{"max.connections": "does not respond", "max.connections.per.ip": "closes connections"} {
		t.Run(limit, func(t *testing.T) {
			const places = 20
			address := startBroker(t, "listeners=PLAINTEXT://127.0.0.1:0", fmt.Sprintf("%s=%d", limit, places))[0]
			for range 2 * places {
				c, err := net.Dial("tcp", address)
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
			}
			cfg, err := client.Load(address, "")
			if err != nil {
				t.Fatal(err)
			}
			err = cfg.Explain(t.Context(), address, io.EOF)
			if !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), limit) {
				t.Errorf("the error is %q, want %q and the limit", err, want)
			}
		})
	}
}

func TestProbe(t *testing.T) {
	c := start(t)
	for address, want := range map[string]string{c.plaintext: "PLAINTEXT", c.ssl: "SSL", c.saslPlaintext: "SASL_PLAINTEXT", c.saslSSL: "SASL_SSL"} {
		cfg, err := client.Load(address, "")
		if err != nil {
			t.Fatal(err)
		}
		if l, err := cfg.Probe(context.Background(), address); err != nil || !l.Kafka || l.Protocol() != want {
			t.Errorf("%s: %+v, %v, want %s", address, l, err, want)
		}
	}
}

func TestAddresses(t *testing.T) {
	for given, want := range map[string]string{
		"":                             "127.0.0.1:9092",
		"kafka1":                       "kafka1:9092",
		"kafka1:1, kafka2:2,":          "kafka1:1 kafka2:2",
		"::1,[::1],[::1]:5":            "[::1]:9092 [::1]:9092 [::1]:5",
		"PLAINTEXT://kafka1:9093":      "kafka1:9093",
		"kafka1:0":                     "not the address of a broker",
		"kafka1:99999":                 "not the address of a broker",
		"kafka1:9092:9092":             "not the address of a broker",
		"kafka1 kafka2":                "not the address of a broker",
		":9092":                        "not the address of a broker",
		",":                            "names no broker",
		"http://kafka1:9092/brokers/x": "not the address of a broker",
	} {
		cfg, err := client.Load(given, "")
		got := fmt.Sprint(err)
		if err == nil {
			got = strings.Join(cfg.Servers, " ")
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: %s, want %s", given, got, want)
		}
	}
}

// A properties file is ISO 8859-1, as in Kafka's tools. An editor saves it as UTF-8.
func TestPasswordInUTF8(t *testing.T) {
	address := startBroker(t, "listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config="+jaas.Plain+` required user_alice="bär";`)[1]
	with := func(mark, password string) error {
		return connect(t, address, mark+"security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", "sasl.jaas.config="+jaas.Plain+` required username="alice" password="`+password+`";`)
	}
	if err := with("", "bär"); err == nil || !strings.Contains(err.Error(), "ISO 8859-1") || !strings.Contains(err.Error(), "byte order mark") || strings.Contains(err.Error(), "bÃ") {
		t.Errorf("UTF-8 without a byte order mark: %v", err)
	}
	if err := errors.Join(with("\ufeff", "bär"), with("", `b\u00e4r`)); err != nil {
		t.Errorf("the advice does not work: %v", err)
	}
	if err := with("", "wrong"); err == nil || strings.Contains(err.Error(), "ISO 8859-1") {
		t.Errorf("a wrong password in ASCII: %v", err)
	}
}

func TestTimeoutNamesTheUnreachableBroker(t *testing.T) {
	address := startBroker(t, "listeners=PLAINTEXT://127.0.0.1:0,OUT://127.0.0.1:0", "advertised.listeners=PLAINTEXT://127.0.0.1:0,OUT://127.0.0.1:1",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,OUT:PLAINTEXT")[1]
	cfg, err := client.Load(address, "")
	if err != nil {
		t.Fatal(err)
	}
	cl, err := cfg.Connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	for _, b := range cl.DiscoveredBrokers() {
		_, _ = b.Request(t.Context(), kmsg.NewPtrApiVersionsRequest())
	}
	if err := cl.Explain(context.DeadlineExceeded); !strings.Contains(err.Error(), "names a broker at 127.0.0.1:1,") {
		t.Error(err)
	}
}
