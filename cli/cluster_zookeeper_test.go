package cli

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/moves"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/testkit/simnet"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
)

// testBroker is a broker of startAroundEmbedded.
type testBroker struct {
	address string // for clients
	url     string // of its HTTP port
	stop    func()
	running *simulator.Broker
	disk    vfs.FS
}

// startAroundEmbedded starts a broker for each rack on a simulated host. Broker 1 runs the ZooKeeper, and the commands ask
// broker 2, if there is one. Each property is name=value.
func startAroundEmbedded(t *testing.T, host *simnet.Process, racks []string, properties ...string) map[int]testBroker {
	zooKeeper, brokers := newAddress(), map[int]testBroker{}
	for i, rack := range racks {
		brokers[i+1] = startAtEmbedded(t, host, zooKeeper, i+1, append([]string{"broker.rack=" + rack}, properties...)...)
	}
	awaitOutput(t, brokers[len(racks)].address, "cluster")
	return brokers
}

// startAtEmbedded starts one broker of startAroundEmbedded. zooKeeper is the address at which broker 1 runs the ZooKeeper.
func startAtEmbedded(t *testing.T, host *simnet.Process, zooKeeper string, id int, properties ...string) testBroker {
	address, web := newAddress(), newAddress()
	given := map[string]string{
		"broker.id": fmt.Sprint(id), "listeners": "PLAINTEXT://" + address, "metrics.listener": web, "log.dirs": "/data",
		"zookeeper.connect": zooKeeper, "controlled.shutdown.enable": "false",
	}
	for _, p := range properties {
		name, value, _ := strings.Cut(p, "=")
		given[name] = value
	}
	if id == 1 {
		given["zookeeper.connect"], given["gracchus.zookeeper.listen"] = "embedded", zooKeeper
	}
	if id <= 2 {
		useServers(t, address)
	}
	settings, _, err := config.Parse(given)
	if err != nil {
		t.Fatal(err)
	}
	env := broker.HostEnv(slog.New(slog.DiscardHandler))
	env.FS, env.ListenLocal, env.FileID = vfstest.NewMem(), nil, func(path string) (string, error) { return path, nil }
	env.Listen = func(_ context.Context, at string) (net.Listener, error) { return host.Listen(at) }
	env.Dial, env.Resolve = host.Dial, nil
	env.OpenZooKeeperStore = func(string) (zkserver.Store, error) { return zkserver.NewMemStore(), nil }
	b, err := broker.New(settings, env)
	if err == nil {
		err = b.Start(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	stop := sync.OnceFunc(func() { _ = b.Stop(context.Background()) }) // a stop without ZooKeeper need not be clean
	t.Cleanup(stop)
	return testBroker{address: address, url: "http://" + web, stop: stop, running: &simulator.Broker{Broker: b}, disk: env.FS}
}

func TestBrokerThatRunsZooKeeper(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		brokers := startAroundEmbedded(t, useHost(t), []string{"a", "a"})
		safeToStop := func(id, status int, want string) {
			t.Helper()
			resp, err := browser.Get(brokers[id].url + "/safe-to-stop")
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			if text, _ := io.ReadAll(resp.Body); resp.StatusCode != status || !strings.Contains(string(text), want) {
				t.Errorf("broker %d: %d %s", id, resp.StatusCode, text)
			}
		}
		safeToStop(1, http.StatusServiceUnavailable, "this broker runs the only ZooKeeper of broker 2; no partition would fall")
		safeToStop(1, http.StatusServiceUnavailable, "new idempotent producers may be unable to start")
		safeToStop(2, http.StatusOK, "safe to stop")
		refused(t, exit.Failed, "broker 1 runs the cluster's only ZooKeeper", "cluster", "decommission", "1", "--execute")
		refused(t, exit.Failed, "broker 1 runs the cluster's only ZooKeeper", "cluster", "decommission", "2", "1")
		mustRun(t, "cluster", "decommission", "2")

		mustRun(t, "topic", "create", "events", "--replication-factor", "2")
		brokers[1].stop()
		// The first command fails to reach broker 1, or finds no controller. The others wait for broker 2.
		for _, command := range []string{"topic create orders", "config describe user", "config describe topic events"} {
			args := strings.Fields(command + " --timeout 1s")
			awaitOutput(t, "Broker 2 has no connection to ZooKeeper at 127.0.0.1:", args...)
			if got := run(t, "", args...); got.code == 0 || strings.Contains(got.err, "advertised.listeners") {
				t.Errorf("%s: %+v", command, got)
			}
		}
		got := run(t, "", "doctor")
		if !strings.Contains(got.out, "Broker 2 has no connection to ZooKeeper") || !strings.Contains(got.out, "queues: brokers without ZooKeeper cannot read settings") ||
			strings.Contains(got.out, "timeout") || strings.Contains(got.out, "decommission") {
			t.Errorf("doctor: %+v", got)
		}
	})
}

func TestPlansThatLoseARack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		brokers := startAroundEmbedded(t, useHost(t), []string{"a", "a", "b"})
		mustRun(t, "topic", "create", "orders", "--partitions", "2", "--replication-factor", "2")
		awaitOutput(t, "orders\t1\t", "topic", "describe", "orders")
		const warning = "warning: replicas will share a rack in 2 partitions, such as orders-0"
		check := func(command string, warns bool) {
			t.Helper()
			awaitOutput(t, "The plan changes", strings.Fields(command)...) // the brokers learn of a change one by one
			if got := run(t, "", strings.Fields(command)...); got.code != 0 || strings.Contains(got.err, warning) != warns {
				t.Errorf("%s: %+v", command, got)
			}
		}
		check("cluster decommission 3 --ignore-racks", true)
		check("topic move orders --to 1,2 --ignore-racks", true)
		check("cluster decommission 2", false)
		check("topic alter orders --replication-factor 3", false)
		brokers[3].stop()
		awaitOutput(t, "3\tdown", "cluster")
		check("cluster decommission 3", true)
		check("topic move orders --from 3", true)
		check("topic alter orders --replication-factor 1", false)
		if got := run(t, "", "cluster", "decommission", "3", "--json"); !strings.Contains(got.out, `"fewerRacks"`) || !strings.Contains(got.err, warning) {
			t.Errorf("as JSON: %+v", got)
		}
		brokers[2].stop()
		if got := run(t, "", "status", "--url", brokers[1].url, "--json"); strings.Contains(got.out, "zooKeeperFor") || got.code != 0 {
			t.Errorf("the last broker: %+v", got)
		}
	})
}

func TestDoctorFindsLeftThrottles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, cl := slowMoves(t)
		isQuiet := func(when string) {
			t.Helper()
			if got := run(t, "", "doctor", "--json"); strings.Contains(got.out, "throttle") || !strings.Contains(got.out, "The cluster responds") {
				t.Errorf("%s: %+v", when, got)
			}
		}
		if _, err := moves.NewMover(cl).Start(t.Context(), ballastMove(1, 2), 1000); err != nil {
			t.Fatal(err)
		}
		isQuiet("during a move")
		if err := moves.NewMover(cl).Throttle.ChangeRate(t.Context(), 1e9); err != nil {
			t.Fatal(err)
		}
		awaitOutput(t, `"left-throttle"`, "doctor", "--json")
		if got := run(t, "", "doctor", "--json"); got.code == 0 || !strings.Contains(got.out, "left on brokers 1, 2") || !strings.Contains(got.out, "gracchus cluster resume") {
			t.Errorf("after a move: %+v", got)
		}
		mustRun(t, "cluster", "resume")
		isQuiet("after resume")

		// Kafka's tool leaves a rate and lists of replicas, without a note.
		mustRun(t, "config", "alter", "broker", "2", "--add-config", "leader.replication.throttled.rate=1000000")
		mustRun(t, "config", "alter", "topic", "ballast", "--add-config", "leader.replication.throttled.replicas=*")
		isQuiet("with the operator's own throttle")
		mustRun(t, "config", "alter", "topic", "ballast", "--add-config", "leader.replication.throttled.replicas=0:2")
		awaitOutput(t, "1 topic has throttled replicas", "doctor", "--json")
	})
}
