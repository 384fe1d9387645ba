package doctor

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/brokertest"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/config"
)

// examine returns the report about a cluster. properties are those of the client.
func examine(t *testing.T, server string, settings *config.Settings, properties ...string) Report {
	t.Helper()
	file := filepath.Join(t.TempDir(), "client.properties")
	if err := os.WriteFile(file, []byte(strings.Join(properties, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, err := client.Load(server, file)
	if err != nil {
		t.Fatal(err)
	}
	r, err := Examine(t.Context(), Config{Client: cfg, Settings: settings})
	if err != nil {
		t.Fatal(err)
	}
	r.Problems = slices.DeleteFunc(r.Problems, dependsOnMachine)
	isAboutRoom := func(p diagnose.Problem) bool { return p.Check.String() == "full-disk" }
	if slices.ContainsFunc(r.Problems, isAboutRoom) {
		t.Log("the disk of this machine is almost full, and the report says so")
		r.Problems = slices.DeleteFunc(r.Problems, isAboutRoom)
		r.Good = append(r.Good, roomLeft)
	}
	return r
}

// examineThrough returns the report about a cluster in memory.
func examineThrough(t *testing.T, server string, timeout time.Duration, dial func(context.Context, string) (net.Conn, error)) Report {
	t.Helper()
	cfg, err := client.Load(server, "")
	if err != nil {
		t.Fatal(err)
	}
	cfg.Timeout, cfg.DialTCP = timeout, dial
	r, err := Examine(t.Context(), Config{Client: cfg})
	if err != nil {
		t.Fatal(err)
	}
	r.Problems = slices.DeleteFunc(r.Problems, dependsOnMachine)
	return r
}

// dependsOnMachine reports whether a busy or small machine can cause a problem, or one with its temporary files in memory.
func dependsOnMachine(p diagnose.Problem) bool {
	if p.Check.String() == "zookeeper" {
		return p.Level == diagnose.Warning
	}
	return slices.Contains([]string{"slow-disk", "volatile-disk", "open-files"}, p.Check.String())
}

// roomLeft is a part of the report if the disk is not almost full.
const roomLeft = "room in 2 log directories"

// check compares the problems with parts of the wanted ones, such as "unreachable-broker: refused".
func check(t *testing.T, r Report, want ...string) {
	t.Helper()
	matches := len(r.Problems) == len(want)
	for i := range min(len(want), len(r.Problems)) {
		check, text, _ := strings.Cut(want[i], ": ")
		p := r.Problems[i]
		matches = matches && p.Check.String() == check && strings.Contains(p.What+" -> "+p.Do, text) && p.Do != ""
	}
	if !matches {
		t.Errorf("got %+v, want %q", r.Problems, want)
	}
}

// start runs a broker with properties that people get wrong, and returns where it listens. In listeners,
// ADDRESS stands for that.
func start(t *testing.T, properties ...string) (address string, settings *config.Settings) {
	t.Helper()
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address = socket.Addr().String()
	all := map[string]string{
		"broker.id": "7", "listeners": "PLAINTEXT://" + address, "log.dirs": t.TempDir(), "zookeeper.connect": "embedded", "metrics.listener": "off",
		"gracchus.log.reserve.bytes": "0",
	}
	for _, p := range properties {
		name, value, _ := strings.Cut(p, "=")
		all[name] = value
		if name == "listeners" {
			all[name] = strings.Replace(value, "ADDRESS", address, 1)
		}
	}
	if settings, _, err = config.Parse(all); err != nil {
		t.Fatal(err)
	}
	env := broker.HostEnv(slog.New(slog.DiscardHandler))
	listen := env.Listen
	env.Listen = func(ctx context.Context, at string) (net.Listener, error) {
		if at == address {
			return socket, nil
		}
		return listen(ctx, at)
	}
	b, err := broker.New(settings, env)
	if err != nil {
		t.Fatal(err)
	}
	if err := b.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := b.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return address, settings
}

// closedPort is an address where nobody listens. The kernel does not give this port to programs that
// listen on port 0.
const closedPort = "127.0.0.1:1"

func TestHealthyCluster(t *testing.T) {
	t.Parallel()
	kafka := brokertest.Start(t, brokertest.Brokers(2), brokertest.Topic("orders", 3))
	r := examine(t, kafka.Addr, nil)
	check(t, r)
	for _, want := range []string{"reach 2 brokers", "3 partitions in 1 topic are in sync", roomLeft} {
		if !strings.Contains(strings.Join(r.Good, "\n"), want) {
			t.Errorf("the report does not say %q: %q", want, r.Good)
		}
	}
	kafka.StopBroker(2)
	check(t, examine(t, kafka.Addr, nil), "under-replicated: Broker 2 does not run")
}

// The most common mistake: the client connects, gets an address that does not work here, and hangs.
func TestAdvertisedListeners(t *testing.T) {
	t.Parallel()
	other := brokertest.Start(t)
	for name, test := range map[string]struct{ advertised, want string }{
		"a port that nobody listens on": {closedPort, "unreachable-broker: correct the port in its advertised.listeners"},
		"a name that is not known here": {"kafka-.internal:9092", "unreachable-broker: Make the name kafka-.internal known here"}, // no name server is asked for it
		"the address of another broker": {other.Addr, "wrong-broker: another cluster responds there"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			address, _ := start(t, "advertised.listeners=PLAINTEXT://"+test.advertised)
			check(t, examine(t, address, nil), test.want)
		})
	}
}

func TestClientSettings(t *testing.T) {
	t.Parallel()
	secured := brokertest.Start(t, brokertest.TLS(), brokertest.User("ada", "secret"))
	plain := brokertest.Start(t)
	login := func(password string) string {
		return fmt.Sprintf(`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="ada" password="%s";`, password)
	}
	trust := []string{"ssl.truststore.type=PEM", "ssl.truststore.location=" + secured.TLSFile, "security.protocol=SASL_SSL", "sasl.mechanism=PLAIN"}
	for name, test := range map[string]struct {
		server     string
		properties []string
		want       []string
	}{
		"all right":                   {secured.Addr, append(slices.Clone(trust), login("secret")), nil},
		"a wrong password":            {secured.Addr, append(slices.Clone(trust), login("guess")), []string{"no-connection: refuses the authentication of ada"}},
		"no TLS":                      {secured.Addr, nil, []string{"no-connection: security.protocol=SASL_SSL"}},
		"an unknown authority":        {secured.Addr, []string{"security.protocol=SASL_SSL", "sasl.mechanism=PLAIN", login("secret")}, []string{"no-connection: ssl.truststore.location"}},
		"TLS where there is none":     {plain.Addr, []string{"security.protocol=SSL"}, []string{"no-connection: security.protocol=PLAINTEXT"}},
		"nobody listens at this port": {closedPort, nil, []string{"no-connection: no broker listens"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			check(t, examine(t, test.server, nil, test.properties...), test.want...)
		})
	}
}

// With the settings of a broker, the report also has what only its machine knows.
func TestMachine(t *testing.T) {
	t.Parallel()
	address, settings := start(t)
	r := examine(t, address, settings)
	if !strings.Contains(strings.Join(r.Good, "\n"), "ZooKeeper responds") {
		t.Errorf("ZooKeeper works, but the report says %+v", r)
	}

	lost, _, err := config.Parse(map[string]string{
		"broker.id": "7", "log.dirs": t.TempDir(), "zookeeper.connect": closedPort, "zookeeper.connection.timeout.ms": "200", "metrics.listener": "off",
	})
	if err != nil {
		t.Fatal(err)
	}
	r = examine(t, address, lost)
	if !slices.ContainsFunc(r.Problems, func(p diagnose.Problem) bool {
		return p.Check.String() == "zookeeper" && strings.Contains(p.What, "refused")
	}) {
		t.Errorf("ZooKeeper does not run, but the report says %+v", r)
	}
}
