package simulator

import (
	"cmp"
	"context"
	"log/slog"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/internal/testkit/simnet"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
)

// Config describes a cluster.
type Config struct {
	Brokers    int
	Seed       uint64            // chooses the delays of the network, and all that Random returns
	Logger     *slog.Logger      // nil for none
	Properties map[string]string // of all brokers; they override MemberProperties
	// Embedded lets the only broker use its embedded ZooKeeper. The cluster's ZooKeeper then does not run.
	Embedded bool
}

// Cluster has brokers, a ZooKeeper and clients. Each of them has its own host on a network that can fail.
type Cluster struct {
	*journal

	T         *testing.T
	Net       *simnet.Network
	ZooKeeper *ZooKeeper
	Nodes     []*Node         // Nodes[i] runs the broker with the id i+1
	Clients   *simnet.Process // the process of all clients
	Log       *Log            // what the brokers have logged; only Start sets it
	Failpoint Failpoint       // sees the writes of all nodes
	// Watched are the partitions that the waits and the random faults look at. The test sets them.
	Watched []protocol.TopicPartition
	// Login does the TLS handshake or the authentication on each connection of NewWire. The test sets it if its listeners need that.
	Login func(context.Context, net.Conn) (net.Conn, error)

	seed     uint64
	embedded bool
	logger   *slog.Logger
	roles    *roles         // which broker leads which partition
	groups   *Groups        // nil unless NewGroups was called
	running  sync.WaitGroup // the goroutines that Close waits for
	closing  chan struct{}  // closed when Close begins

	clientsTroubled atomic.Bool  // a random fault is between a broker and the clients
	healedAt        atomic.Int64 // when the random faults last ended, in Unix nanoseconds
}

// New returns a cluster in which only ZooKeeper runs. The caller must call Close. [Start] is simpler for a test that needs
// no random faults.
func New(t *testing.T, cfg Config) *Cluster {
	t.Helper()
	logger := cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	c := &Cluster{
		journal:  &journal{began: time.Now(), logger: logger},
		T:        t,
		Net:      simnet.New(cfg.Seed),
		seed:     cfg.Seed,
		embedded: cfg.Embedded,
		logger:   logger,
		closing:  make(chan struct{}),
	}
	c.roles = newRoles(c.journal)
	c.ZooKeeper = &ZooKeeper{cluster: c, store: zkserver.NewMemStore()}
	if !cfg.Embedded {
		c.ZooKeeper.Start()
	}
	c.Clients = c.Net.Process(ClientHost)
	for range cfg.Brokers {
		c.AddNode(cfg.Properties)
	}
	return c
}

// AddNode adds a node with the next id and an empty disk. It does not start the broker.
func (c *Cluster) AddNode(properties map[string]string) {
	id := int32(len(c.Nodes) + 1)
	c.Nodes = append(c.Nodes, &Node{ID: id, Disk: vfstest.NewMem(), cluster: c, properties: properties})
}

// StartNodes starts all brokers that do not run. It does not wait for them.
func (c *Cluster) StartNodes() {
	for _, n := range c.Nodes {
		n.Start()
	}
}

// Runs reports whether a broker has started, and still runs.
func (c *Cluster) Runs(id int32) bool { return c.Nodes[id-1].Broker() != nil }

// Go runs f in a goroutine. Close waits for it.
func (c *Cluster) Go(f func()) { c.running.Go(f) }

// Random returns the random source with this number. Each goroutine takes its own, so that the order in which they run does not matter.
func (c *Cluster) Random(user uint64) *rand.Rand { return rand.New(rand.NewPCG(c.seed, user)) }

// Close stops the brokers, the clients and ZooKeeper, in this order. It also waits for the goroutines of killed brokers.
func (c *Cluster) Close() {
	close(c.closing)
	for _, n := range c.Nodes {
		n.Terminate()
	}
	for _, n := range c.Nodes {
		if n.process != nil {
			<-n.process.ended
		}
	}
	c.Clients.Kill()
	c.running.Wait()
	c.ZooKeeper.Stop()
}

// Report fails the test for each violation. If the test has failed, it also shows the history.
func (c *Cluster) Report() {
	c.T.Helper()
	for _, violation := range c.Violations() {
		c.T.Error(violation)
	}
	if c.T.Failed() {
		c.T.Logf("seed %d:\n  %s", c.seed, c.History())
	}
}
