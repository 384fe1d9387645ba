package harness

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

var shared struct {
	mu      sync.Mutex
	connect string
	stop    func()
}

// ZooKeeper returns a connect string with a separate path for this test. The server is the one
// that ZOOKEEPER_CONNECT names. By default it is an Apache ZooKeeper that all tests of the
// process share.
func ZooKeeper(t TB) string {
	t.Helper()
	shared.mu.Lock()
	defer shared.mu.Unlock()
	if shared.connect == "" {
		if shared.connect = os.Getenv("ZOOKEEPER_CONNECT"); shared.connect == "" {
			shared.connect = startShared(t)
		}
	}
	return fmt.Sprintf("%s/compat-%d", strings.TrimRight(shared.connect, "/"), rand.Uint64())
}

// StopShared stops the server that ZooKeeper started, and Kafka's idle JVMs. TestMain calls it.
func StopShared() {
	stopIdleJVMs()
	shared.mu.Lock()
	defer shared.mu.Unlock()
	if shared.stop != nil {
		shared.stop()
	}
}

// startShared starts a ZooKeeper that outlives the test that started it.
func startShared(t TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "gracchus-zookeeper-")
	if err != nil {
		t.Fatal(err)
	}
	z := &ZooKeeperServer{t: &outliving{TB: t}, dir: dir, port: FreePort(t)}
	z.Start()
	shared.stop = func() {
		z.Kill()
		os.RemoveAll(dir)
	}
	return z.Addr()
}

// ZooKeeperServer is an Apache ZooKeeper that a test may stop and start again. It keeps its
// address and its data.
type ZooKeeperServer struct {
	*Process
	t        TB
	dir      string
	port     int
	javaOpts string
	settings []string
}

// StartZooKeeper starts an Apache ZooKeeper for this test only. Options that begin with a dash are for
// its JVM. Others are lines of its configuration.
func StartZooKeeper(t TB, options ...string) *ZooKeeperServer {
	t.Helper()
	return StartZooKeeperIn(t, t.TempDir(), options...)
}

// StartZooKeeperIn is StartZooKeeper with a given directory for the data.
func StartZooKeeperIn(t TB, dir string, options ...string) *ZooKeeperServer {
	t.Helper()
	z := &ZooKeeperServer{t: t, dir: dir, port: FreePort(t)}
	for _, o := range options {
		if strings.HasPrefix(o, "-") {
			z.javaOpts += o + " "
		} else {
			z.settings = append(z.settings, o)
		}
	}
	z.Start()
	return z
}

// Addr returns the host:port for clients.
func (z *ZooKeeperServer) Addr() string { return fmt.Sprintf("127.0.0.1:%d", z.port) }

// Start starts the server, for the first time or again, and waits until it serves clients.
func (z *ZooKeeperServer) Start() {
	z.t.Helper()
	z.launch()
	z.await()
}

func (z *ZooKeeperServer) launch() {
	z.t.Helper()
	Fetch(z.t, "kafka")
	cmd := exec.Command(filepath.Join(Repository(), "scripts", "zookeeper"), append([]string{z.dir, fmt.Sprint(z.port)}, z.settings...)...)
	cmd.Env = append(os.Environ(), "KAFKA_OPTS="+z.javaOpts)
	z.Process = start(z.t, "ZooKeeper", cmd)
}

func (z *ZooKeeperServer) await() {
	z.t.Helper()
	answered := false
	poll.Within(3 * time.Minute).Every(50 * time.Millisecond).Reaches(func() bool {
		answered = answers(z.Addr())
		return answered || z.Ended()
	})
	if !answered {
		z.t.Fatalf("ZooKeeper does not answer:\n%s", z.Tail(40))
	}
}

// Ensemble is one Apache ZooKeeper server, or several that replicate their data.
type Ensemble []*ZooKeeperServer

// StartEnsemble starts an ensemble for this test only.
func StartEnsemble(t TB, servers int) (e Ensemble) {
	t.Helper()
	if servers == 1 {
		return Ensemble{StartZooKeeper(t)}
	}
	settings := []string{"initLimit=40", "syncLimit=10"} // in ticks of half a second
	for i := range servers {
		settings = append(settings, fmt.Sprintf("server.%d=127.0.0.1:%d:%d", i+1, FreePort(t), FreePort(t)))
	}
	for i := range servers {
		e = append(e, &ZooKeeperServer{t: t, dir: t.TempDir(), port: FreePort(t), settings: settings})
		if err := os.WriteFile(filepath.Join(e[i].dir, "myid"), fmt.Append(nil, i+1), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	e.Start()
	return e
}

// Start starts the servers that do not run, and waits until all serve clients.
func (e Ensemble) Start() {
	for _, z := range e {
		if z.Process == nil || z.Ended() {
			z.launch()
		}
	}
	for _, z := range e {
		z.await()
	}
}

// Kill kills all servers.
func (e Ensemble) Kill() {
	for _, z := range e {
		z.Kill()
	}
}

// answers reports whether a ZooKeeper at the address serves clients. (The command ruok would
// not show this, because ZooKeeper answers it earlier.)
func answers(address string) bool {
	conn, err := net.DialTimeout("tcp", address, time.Second)
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Second))
	if _, err := conn.Write([]byte("srvr")); err != nil {
		return false
	}
	response, err := io.ReadAll(conn)
	return err == nil && bytes.Contains(response, []byte("Mode: "))
}

// outliving ignores cleanups, so processes that get it as their TB outlive the test.
type outliving struct{ TB }

func (outliving) Cleanup(func()) {}
