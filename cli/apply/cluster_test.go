package apply

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/internal/testkit/simnet"
	"github.com/gracchus-mq/gracchus/security/jaas"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
)

// testCluster has three brokers with SASL and ACLs. The user admin is a super user, and each password is the name of its user.
// The brokers reach ZooKeeper through a simulated network, and everything else through TCP.
type testCluster struct {
	t       *testing.T
	network *simnet.Network
	servers []string // for clients
	stops   []func()
	files   string

	deaf     [4]atomic.Bool // by id: the broker gets no requests of commands
	requests atomic.Int64   // of commands, without those of SASL
}

const (
	zooKeeper   = "zookeeper:2181"
	commandName = "command" // the client id of commands
)

var testUsers = []string{"admin", "broker", "team", "shop", "reader", "worker", "waiting"}

// TestMain keeps the developer's own login away from the tests.
func TestMain(m *testing.M) {
	os.Unsetenv("KAFKA_OPTS")
	m.Run()
}

func startCluster(t *testing.T, properties ...string) *testCluster {
	c := &testCluster{t: t, network: simnet.New(1), files: t.TempDir()}
	logger := slog.New(slog.DiscardHandler)
	server, err := zkserver.New(zkserver.Config{MinSessionTimeout: time.Second, MaxSessionTimeout: time.Minute, Logger: logger}, zkserver.NewMemStore())
	c.must(err)
	c.must(server.Start(t.Context()))
	listener, err := c.network.Process("zookeeper").Listen(zooKeeper)
	c.must(err)
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.ServeInternal(listener) }) // it ends with the server
	t.Cleanup(func() {
		_ = server.Stop(context.Background())
		listener.Close()
		serving.Wait()
	})
	for id := 1; id <= 3; id++ {
		c.startBroker(id, properties)
	}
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

func (c *testCluster) startBroker(id int, properties []string) {
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	c.must(err)
	c.servers = append(c.servers, socket.Addr().String())
	logins := jaas.Plain + ` required username="broker" password="broker"`
	for _, user := range testUsers {
		logins += fmt.Sprintf(" user_%s=%[1]q", user)
	}
	given := map[string]string{
		"broker.id": fmt.Sprint(id), "zookeeper.connect": zooKeeper, "log.dirs": "/data", "metrics.listener": "off",
		"listeners": "SASL_PLAINTEXT://" + socket.Addr().String(), "security.inter.broker.protocol": "SASL_PLAINTEXT",
		"sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": logins + ";",
		"authorizer.class.name":                               "kafka.security.authorizer.AclAuthorizer", "super.users": "User:admin;User:broker",
		"offsets.topic.num.partitions": "3", "share.coordinator.state.topic.num.partitions": "3", "group.initial.rebalance.delay.ms": "0",
		"controlled.shutdown.enable": "false", "gracchus.shutdown.linger.ms": "0",
	}
	for _, p := range properties {
		name, value, _ := strings.Cut(p, "=")
		given[name] = value
	}
	settings, _, err := config.Parse(given)
	c.must(err)
	env := broker.HostEnv(slog.New(slog.DiscardHandler))
	env.FS, env.ListenLocal, env.Resolve, env.FileID = vfstest.NewMem(), nil, nil, nil
	env.Listen = func(context.Context, string) (net.Listener, error) { return watchedListener{socket, c, id}, nil }
	process, dial := c.network.Process(fmt.Sprint(id)), env.Dial
	env.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		if address == zooKeeper {
			return process.Dial(ctx, address)
		}
		return dial(ctx, address)
	}
	b, err := broker.New(settings, env)
	c.must(err)
	c.must(b.Start(c.t.Context()))
	stop := sync.OnceFunc(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		_ = b.Stop(ctx) // it need not be clean
	})
	c.stops = append(c.stops, stop)
	c.t.Cleanup(stop)
}

// delay sets how long a message takes between a broker and ZooKeeper, in each direction.
func (c *testCluster) delay(id int, d time.Duration) {
	c.network.SetQuality(fmt.Sprint(id), "zookeeper", simnet.Quality{Delay: d})
	c.network.SetQuality("zookeeper", fmt.Sprint(id), simnet.Quality{Delay: d})
}

func (c *testCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// client returns a client with its defaults, but for opts.
func (c *testCluster) client(user string, opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(c.servers...), kgo.SASL(plain.Auth{User: user, Pass: user}.AsMechanism()))...)
	c.must(err)
	c.t.Cleanup(client.Close)
	return client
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
	login := fmt.Sprintf("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nclient.id=%s\n", commandName) +
		fmt.Sprintf("sasl.jaas.config=%s required username=%q password=%[2]q;\n", jaas.Plain, user)
	path := filepath.Join(c.files, user)
	c.must(os.WriteFile(path, []byte(login), 0o600))
	var notes bytes.Buffer
	cmd := Command()
	cmd.SilenceErrors, cmd.SilenceUsage = true, true
	cmd.SetArgs(append([]string{"-", "-b", c.servers[0], "--command-config", path}, flags...))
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

// watchedListener counts the requests of commands, and drops them while its broker is deaf.
type watchedListener struct {
	net.Listener
	cluster *testCluster
	id      int
}

func (l watchedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &watchedConn{Conn: conn, listener: l, in: bufio.NewReader(conn)}, nil
}

type watchedConn struct {
	net.Conn
	listener watchedListener
	in       *bufio.Reader
	left     int  // the unread bytes of the current request
	dropped  bool // the connection has lost a request, and so all later ones
}

func (c *watchedConn) Read(p []byte) (int, error) {
	if c.left == 0 && !c.dropped {
		if err := c.beginRequest(); err != nil {
			return 0, err
		}
	}
	if c.dropped {
		_, err := io.Copy(io.Discard, c.in)
		return 0, cmp.Or(err, io.EOF)
	}
	n, err := c.in.Read(p[:min(len(p), c.left)])
	c.left -= n
	return n, err
}

func (c *watchedConn) beginRequest() error {
	const clientIDAt = 14
	size, err := c.in.Peek(4)
	if err != nil {
		return err
	}
	length := 4 + int(binary.BigEndian.Uint32(size))
	head, err := c.in.Peek(min(length, clientIDAt+len(commandName)))
	if err != nil {
		return err
	}
	c.left = length
	if !bytes.HasSuffix(head, []byte(commandName)) {
		return nil
	}
	cluster := c.listener.cluster
	c.dropped = cluster.deaf[c.listener.id].Load()
	if key := kmsg.Key(binary.BigEndian.Uint16(head[4:])); key != kmsg.SASLHandshake && key != kmsg.SASLAuthenticate {
		cluster.requests.Add(1)
	}
	return nil
}
