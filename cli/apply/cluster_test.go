package apply

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/internal/network"
	"github.com/gracchus-mq/gracchus/internal/java/jaas"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/internal/testkit/simnet"
)

// testCluster has three simulated brokers with SASL and ACLs. Broker 1 is the controller. The user admin is a super user, and each
// password is the name of its user.
type testCluster struct {
	t       *testing.T
	brokers *simulator.Cluster
	files   string

	deaf     [4]atomic.Bool // by id: the broker gets no requests of commands
	refusing [4]atomic.Bool // by id: the connections of commands are refused
	requests atomic.Int64   // of commands, without those of SASL
}

var testUsers = []string{"admin", "broker", "team", "shop", "reader", "worker", "waiting"}

// TestMain keeps the developer's own login away from the tests.
func TestMain(m *testing.M) {
	os.Unsetenv("KAFKA_OPTS")
	m.Run()
}

func startCluster(t *testing.T, properties ...string) *testCluster {
	return startClusterWith(t, func(id int) map[string]string { return brokerProperties(id, properties) })
}

func startClusterWith(t *testing.T, propertiesOf func(id int) map[string]string) *testCluster {
	c := &testCluster{t: t, brokers: simulator.New(t, simulator.Config{Seed: 1}), files: t.TempDir()}
	t.Cleanup(c.brokers.Report)
	t.Cleanup(c.brokers.Close)
	for id := 1; id <= 3; id++ {
		c.brokers.AddNode(propertiesOf(id))
	}
	c.brokers.RemoveDelays()
	for _, n := range c.brokers.Nodes { // the first one becomes the controller
		n.Start()
		poll.Until(t, "the start of "+n.Name(), func() bool { return n.Broker() != nil })
	}
	network.Dial = c.dialForCommand
	t.Cleanup(func() { network.Dial = nil })
	client := c.client("admin")
	poll.Until(c.t, "all brokers know each other", func() bool {
		for id := 1; id <= 3; id++ {
			metadata, err := admin.Brokers(t.Context(), client.Broker(id))
			if err != nil || len(metadata.Brokers) < 3 {
				return false
			}
		}
		return true
	})
	return c
}

// brokerProperties returns the properties of a broker. Each of changes is name=value.
func brokerProperties(id int, changes []string) map[string]string {
	logins := jaas.Plain + ` required username="broker" password="broker"`
	for _, user := range testUsers {
		logins += fmt.Sprintf(" user_%s=%[1]q", user)
	}
	given := map[string]string{
		"listeners": "SASL_PLAINTEXT://" + simulator.MemberAddress(id), "security.inter.broker.protocol": "SASL_PLAINTEXT",
		"sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": logins + ";",
		"authorizer.class.name":                               "kafka.security.authorizer.AclAuthorizer", "super.users": "User:admin;User:broker",
		"offsets.topic.num.partitions": "3", "share.coordinator.state.topic.num.partitions": "3", "group.initial.rebalance.delay.ms": "0",
		"controlled.shutdown.enable": "false", "gracchus.shutdown.linger.ms": "0",
	}
	for _, p := range changes {
		name, value, _ := strings.Cut(p, "=")
		given[name] = value
	}
	return given
}

// delay sets how long a message takes between a broker and ZooKeeper, in each direction.
func (c *testCluster) delay(id int32, d time.Duration) {
	host := simulator.BrokerHost(id)
	c.brokers.Net.SetQuality(host, simulator.ZooKeeperHost, simnet.Quality{Delay: d})
	c.brokers.Net.SetQuality(simulator.ZooKeeperHost, host, simnet.Quality{Delay: d})
}

func (c *testCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// client returns a client with its defaults, but for opts.
func (c *testCluster) client(user string, opts ...kgo.Opt) *kgo.Client {
	return c.brokers.Client(append(opts, kgo.SASL(plain.Auth{User: user, Pass: user}.AsMechanism()))...)
}

// onPlan is called when a command prints its plan, before it changes anything.
type onPlan func()

func (f onPlan) Write(p []byte) (int, error) {
	if f != nil {
		f()
	}
	return len(p), nil
}

// try runs gracchus apply as a user. It returns the exit code, and the standard error with the error.
func (c *testCluster) try(user, file string, planned onPlan, flags ...string) (int, string) {
	login := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n" +
		fmt.Sprintf("sasl.jaas.config=%s required username=%q password=%[2]q;\n", jaas.Plain, user)
	path := filepath.Join(c.files, user)
	c.must(os.WriteFile(path, []byte(login), 0o600))
	var notes bytes.Buffer
	cmd := Command()
	cmd.SilenceErrors, cmd.SilenceUsage = true, true
	cmd.SetArgs(append([]string{"-", "-b", simulator.MemberAddress(1), "--command-config", path}, flags...))
	cmd.SetIn(strings.NewReader(file))
	cmd.SetOut(planned)
	cmd.SetErr(&notes)
	err := cmd.ExecuteContext(c.t.Context())
	if err == nil {
		return 0, notes.String()
	}
	coded, _ := errors.AsType[*exit.Error](exit.Classify(err))
	return coded.Code, notes.String() + err.Error()
}

// expect runs gracchus apply --execute, and checks its exit code and a part of its standard error.
func (c *testCluster) expect(user, file string, code int, shown string, flags ...string) string {
	c.t.Helper()
	got, notes := c.try(user, file, nil, append(flags, "--execute")...)
	if got != code || !strings.Contains(notes, shown) {
		c.t.Fatalf("exit code %d, want %d and %q:\n%s\nfile:\n%s", got, code, shown, notes, file)
	}
	return notes
}

func (c *testCluster) apply(file string) {
	c.t.Helper()
	c.expect("admin", file, 0, "The cluster is as the file says")
}

func (c *testCluster) dialForCommand(ctx context.Context, address string) (net.Conn, error) {
	id := slices.Index(c.brokers.Addresses(), address) + 1
	if c.refusing[id].Load() {
		return nil, &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	}
	conn, err := c.brokers.Clients.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return &commandConn{Conn: conn, deaf: &c.deaf[id], requests: &c.requests}, nil
}

// commandConn counts the requests of a command, and drops them while its broker is deaf.
type commandConn struct {
	net.Conn
	deaf     *atomic.Bool
	requests *atomic.Int64
	dropped  bool // the connection has lost a request, and so all later ones
}

// Write relies on kgo, which writes each request in one call.
func (c *commandConn) Write(request []byte) (int, error) {
	if key := kmsg.Key(binary.BigEndian.Uint16(request[4:])); key != kmsg.SASLHandshake && key != kmsg.SASLAuthenticate {
		c.requests.Add(1)
	}
	c.dropped = c.dropped || c.deaf.Load()
	if c.dropped {
		return len(request), nil
	}
	return c.Conn.Write(request)
}
