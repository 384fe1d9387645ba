package doctor

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/testkit/simnet"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
)

// Doctor, the console and the metrics agree while a link breaks, and while one end is cut off, returns, and crashes.
func TestOperatorSeesEvictions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startInMemory(t)
		check(t, c.examine())
		c.expectPage(1, "/metrics", 200, "failover_enabled 1\n", "failover_fenced 0\n", "failover_evictions_total 0\n")

		c.network.Cut("broker-2", "broker-3")
		time.Sleep(4 * time.Second)
		check(t, c.examine(), "broken-link: Broker 2 cannot reach broker 3: no response", "broken-link: Broker 3 cannot reach broker 2: no response")

		c.network.Clear()
		time.Sleep(40 * time.Second) // the interruption is forgotten
		check(t, c.examine())

		c.network.Cut("broker-2", "broker-1")
		c.network.Cut("broker-2", "broker-3")
		time.Sleep(4 * time.Second)
		check(t, c.examine(), "evicted-broker: brokers 1, 3 could not reach broker 2 (no response)")
		c.expectPage(1, "/problems", 200, `Warning</span>\s*Broker 2 was evicted by broker 1`)
		c.expectPage(1, "/metrics", 200, "failover_fenced 0\n", "failover_evictions_total 1\n", `seconds\{evicted="2",evicted_by="1",evidence="no response"\} \d{9}\n`)
		if strings.Contains(c.expectPage(1, "/problems", 200), "Start broker 2, or") {
			t.Error("the console advises to start a broker that runs")
		}
		c.expectPage(3, "/safe-to-stop", 503, "orders-0")

		const reason = "broker 2 cannot reach broker 3: no response"
		c.expectPage(2, "/", 503, "Use the console of another broker", reason)
		c.expectPage(2, "/readyz", 503, reason)
		check(t, c.examineReadiness(2), "not-ready: "+reason)
		check(t, c.examineReadiness(1))
		c.expectPage(2, "/healthz", 200)
		c.expectPage(2, "/safe-to-stop", 503, "may wait to compare the logs") // it can ask no leader
		page := c.expectPage(2, "/metrics", 200, "failover_fenced 1\n", `broken_link\{evidence="no response",peer="3"\} 1\n`)
		if strings.Contains(page, "replicamanager_leadercount") {
			t.Error("the fenced broker reports the leaderships that it has lost")
		}

		c.network.Clear()
		time.Sleep(10 * time.Second)
		r := c.examine()
		check(t, r)
		expectOnce(t, ReportText(r), "Earlier: Broker 2 was evicted by broker 1")
		c.expectPage(2, "/problems", 200, "Earlier evictions", "Broker 2 was evicted by broker 1")
		c.expectPage(2, "/metrics", 200, "failover_fenced 0\n", `replicamanager_leadercount \d`)

		c.processes[2].Kill()
		time.Sleep(30 * time.Second) // its session ends
		r = c.examine()
		check(t, r)
		expectOnce(t, ReportText(r), `Earlier: .*brokers 1, 3 could not reach broker 2 \(connection refused\)`)
		c.expectPage(3, "/metrics", 200, "failover_evictions_total 2\n", `evicted="2"`, `evicted_by="[13]",evidence="connection refused"`)
	})
}

const zooKeeper = "zookeeper:2181"

// memoryCluster has three brokers and the topic orders. Broker 1 is the controller. It runs ZooKeeper, on a network of its own.
type memoryCluster struct {
	t         *testing.T
	network   *simnet.Network
	processes map[int]*simnet.Process
	operator  *simnet.Process
	client    *kgo.Client
	logger    *slog.Logger // of all brokers
}

// newMemoryCluster returns a cluster without brokers.
func newMemoryCluster(t *testing.T) *memoryCluster {
	c := &memoryCluster{t: t, network: simnet.New(1), processes: map[int]*simnet.Process{}, logger: slog.New(slog.DiscardHandler)}
	c.operator = c.network.Process("operator")
	return c
}

func startInMemory(t *testing.T) *memoryCluster {
	c := newMemoryCluster(t)
	c.start(1, map[string]string{"zookeeper.connect": "embedded", "gracchus.zookeeper.listen": zooKeeper})
	c.start(2, map[string]string{"zookeeper.connect": zooKeeper})
	c.start(3, map[string]string{"zookeeper.connect": zooKeeper})
	var err error
	c.client, err = kgo.NewClient(kgo.SeedBrokers("broker-1:9092"), kgo.Dialer(c.dial))
	c.must(err)
	t.Cleanup(c.client.Close)
	_, err = kadm.NewClient(c.client).CreateTopic(t.Context(), 3, 3, map[string]*string{"min.insync.replicas": new("2")}, "orders")
	c.must(err)
	time.Sleep(time.Second)
	return c
}

func (c *memoryCluster) start(id int, properties map[string]string) {
	host := fmt.Sprint("broker-", id)
	p := c.network.Process(host)
	c.processes[id] = p
	properties["broker.id"], properties["log.dirs"] = fmt.Sprint(id), "/a"
	properties["listeners"] = "PLAINTEXT://" + host + ":9092"
	if name := properties["inter.broker.listener.name"]; name != "" {
		properties["listeners"] += "," + name + "://" + host + ":9093"
	}
	properties["metrics.listener"], properties["metrics.listener.console.open"] = host+":9644", "true"
	settings, _, err := config.Parse(properties)
	c.must(err)
	b, err := broker.New(settings, broker.Env{
		FS: vfstest.NewMem(), Dial: p.Dial, Logger: c.logger.With("at", id),
		Listen: func(_ context.Context, address string) (net.Listener, error) {
			if address == zooKeeper {
				return c.network.Process("zookeeper").Listen(address)
			}
			return p.Listen(address)
		},
		FileID:             func(path string) (string, error) { return host + path, nil },
		Hostname:           func(context.Context) string { return host },
		OpenZooKeeperStore: func(string) (zkserver.Store, error) { return zkserver.NewMemStore(), nil },
	})
	c.must(err)
	c.must(b.Start(c.t.Context()))
	c.t.Cleanup(func() {
		if err := b.Stop(context.Background()); !p.Dead() {
			c.must(err)
		}
	})
}

func (c *memoryCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *memoryCluster) dial(ctx context.Context, _, address string) (net.Conn, error) {
	return c.operator.Dial(ctx, address)
}

// examineAll runs doctor from the operator's machine.
func (c *memoryCluster) examineAll(timeout time.Duration) Report {
	c.t.Helper()
	return examineThrough(c.t, "broker-1:9092", timeout, c.operator.Dial)
}

// examine returns the report without the problems of replicas, which follow from those of brokers.
func (c *memoryCluster) examine() Report {
	c.t.Helper()
	r := c.examineAll(client.DefaultTimeout)
	r.Problems = slices.DeleteFunc(r.Problems, func(p diagnose.Problem) bool { return p.Check == diagnose.CheckUnderReplicated })
	return r
}

func (c *memoryCluster) examineReadiness(id int) (r Report) {
	r.examineReadiness(c.t.Context(), &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return c.operator.Dial(ctx, fmt.Sprintf("broker-%d:9644", id))
	}})
	return r
}

func (c *memoryCluster) expectPage(id int, path string, status int, patterns ...string) string {
	c.t.Helper()
	resp, err := simulator.HTTPClient(c.dial).Get(fmt.Sprintf("http://broker-%d:9644%s", id, path))
	c.must(err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	c.must(err)
	if resp.StatusCode != status {
		c.t.Errorf("the status is %d, want %d: %.2000s", resp.StatusCode, status, body)
	}
	expectOnce(c.t, string(body), patterns...)
	return string(body)
}

func expectOnce(t *testing.T, text string, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		if n := len(regexp.MustCompile(pattern).FindAllString(text, -1)); n != 1 {
			t.Errorf("%q occurs %d times, want once, in: %.2000s", pattern, n, text)
		}
	}
}
