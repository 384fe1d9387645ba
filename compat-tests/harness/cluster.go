package harness

import (
	"fmt"
	"path/filepath"
	"slices"
	"time"
)

// ClusterOptions describe how to start a cluster. The zero value starts three Gracchus brokers
// on a shared Apache ZooKeeper, or on the one that ZOOKEEPER_CONNECT names.
type ClusterOptions struct {
	Brokers    int                   // 0 means 3
	Kafka      []int                 // ids of the brokers that run Kafka
	Release    string                // of these brokers, see Options
	First      []int                 // ids of brokers to start first; the others start when these are ready and one of them is the controller
	Embedded   bool                  // run the ZooKeeper inside broker 1
	Own        *ZooKeeperServer      // use this ZooKeeper, which the test may stop and start
	Session    time.Duration         // timeout of the brokers' ZooKeeper sessions; 0 means SessionTimeout, or more if there are Kafka brokers
	Properties []string              // additional name=value pairs for all brokers
	JavaOpts   string                // see Options
	Metrics    bool                  // choose the ports of the metrics, see Member.Metrics
	Dirs       func(id int) []string // returns a broker's log directories; nil means a new one
	Racks      bool                  // broker n is in the rack "rack-n", and consumers can read from the replica in their rack

	// PropertiesOf returns more properties for one broker. It may be nil.
	PropertiesOf func(id int) []string
}

// SessionTimeout is the default timeout of the brokers' ZooKeeper sessions.
const SessionTimeout = 3 * time.Second

// kafkaSessionTimeout is the default if there are Kafka brokers. On a busy machine their JVMs stall
// while they start, and a Kafka broker whose session ends then does not start.
const kafkaSessionTimeout = 18 * time.Second

// Cluster is a set of brokers. They reach each other and their ZooKeeper through links, which a
// test can cut.
type Cluster struct {
	Members []*Member // in order of their ids, from 1

	t TB
}

// Member is a broker of a cluster. Clients connect to Broker.Addr.
type Member struct {
	*Broker // the latest process
	ID      int
	Metrics string // host:port of the metrics, if ClusterOptions.Metrics is set

	cluster   *Cluster
	kafka     bool
	clients   *Link // from clients to this broker
	peers     *Link // from other brokers to this broker
	zookeeper *Link // from this broker to ZooKeeper; nil if ZooKeeper is inside this broker
	options   Options
}

// StartCluster starts a cluster and waits until all of its brokers are ready.
func StartCluster(t TB, o ClusterOptions) *Cluster {
	t.Helper()
	if o.Brokers == 0 {
		o.Brokers = 3
	}
	switch {
	case o.Session != 0:
	case len(o.Kafka) > 0:
		o.Session = kafkaSessionTimeout
	default:
		o.Session = SessionTimeout
	}
	c := &Cluster{t: t}
	address, chroot, embedded := "", "", ""
	switch {
	case o.Embedded:
		embedded = fmt.Sprintf("127.0.0.1:%d", FreePort(t))
		address = embedded
	case o.Own != nil:
		address = o.Own.Addr()
	default:
		address, chroot = splitConnect(ZooKeeper(t))
	}
	dir := t.TempDir()
	for id := 1; id <= o.Brokers; id++ {
		m := &Member{ID: id, cluster: c, kafka: slices.Contains(o.Kafka, id)}
		client, peer := fmt.Sprintf("127.0.0.1:%d", FreePort(t)), fmt.Sprintf("127.0.0.1:%d", FreePort(t))
		m.clients, m.peers = StartLink(t, client), StartLink(t, peer)
		m.options = Options{
			Dirs: []string{filepath.Join(dir, fmt.Sprint(id))}, JavaOpts: o.JavaOpts, Release: o.Release,
			Properties: append([]string{
				fmt.Sprintf("broker.id=%d", id),
				fmt.Sprintf("listeners=PLAINTEXT://%s,BROKERS://%s", client, peer),
				fmt.Sprintf("advertised.listeners=PLAINTEXT://%s,BROKERS://%s", m.clients.Addr, m.peers.Addr),
				"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,BROKERS:PLAINTEXT", "inter.broker.listener.name=BROKERS",
				fmt.Sprintf("zookeeper.session.timeout.ms=%d", o.Session.Milliseconds()), "zookeeper.connection.timeout.ms=20000",
				"controlled.shutdown.retry.backoff.ms=500",
			}, o.Properties...),
		}
		if o.PropertiesOf != nil {
			m.Set(o.PropertiesOf(id)...)
		}
		if o.Racks {
			m.options.Properties = append(m.options.Properties, fmt.Sprintf("broker.rack=rack-%d", id),
				"replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector")
		}
		if o.Metrics {
			m.Metrics = fmt.Sprintf("127.0.0.1:%d", FreePort(t))
			m.options.Properties = append(m.options.Properties, "metrics.listener="+m.Metrics)
		}
		if o.Embedded && id == 1 {
			o.First = []int{id} // the other brokers need its ZooKeeper
			m.options.Properties = append(m.options.Properties, "gracchus.zookeeper.listen="+embedded)
		} else {
			m.zookeeper = StartLink(t, address)
			m.options.ZooKeeper = m.zookeeper.Addr + chroot
		}
		if o.Dirs != nil {
			m.options.Dirs = o.Dirs(id)
		}
		c.Members = append(c.Members, m)
	}
	var first, rest []*Member
	for _, m := range c.Members {
		if slices.Contains(o.First, m.ID) {
			first = append(first, m)
		} else {
			rest = append(rest, m)
		}
	}
	for _, some := range [][]*Member{first, rest} {
		for _, m := range some {
			m.Launch()
		}
		for _, m := range some {
			m.Await()
		}
	}
	return c
}

// splitConnect splits a connect string into the first server and the path.
func splitConnect(connect string) (server, path string) {
	for i := range connect {
		switch connect[i] {
		case ',', '/':
			if server == "" {
				server = connect[:i]
			}
			if connect[i] == '/' {
				return server, connect[i:]
			}
		}
	}
	if server == "" {
		server = connect
	}
	return server, ""
}

// Member returns the broker with an id.
func (c *Cluster) Member(id int) *Member { return c.Members[id-1] }

// Addrs returns the addresses of all brokers for clients.
func (c *Cluster) Addrs() []string {
	var all []string
	for _, m := range c.Members {
		all = append(all, m.clients.Addr)
	}
	return all
}

// BrokersAddr returns the address of the listener that brokers use among themselves.
func (m *Member) BrokersAddr() string { return m.peers.Addr }

// Start starts a broker that has ended, and waits until it is ready. Kafka does not start
// before the previous ZooKeeper session has ended.
func (m *Member) Start() {
	m.cluster.t.Helper()
	m.Launch()
	m.Await()
}

// Launch starts a broker like Start, but does not wait until it is ready.
func (m *Member) Launch() {
	m.cluster.t.Helper()
	launch := LaunchGracchus
	if m.kafka {
		launch = launchKafka
	}
	m.Broker = launch(m.cluster.t, m.options)
	m.Broker.name = fmt.Sprintf("broker %d", m.ID)
}

// Replace makes the other kind of broker, Kafka or Gracchus, run on this member's log directories
// from the next start on.
func (m *Member) Replace() { m.kafka = !m.kafka }

// UseBinary makes another build of Gracchus run here from the next start on. See [Earlier].
func (m *Member) UseBinary(binary string) { m.options.Binary = binary }

// Upgrade makes Kafka 3.9.2 run here from the next start on, in place of an older release.
func (m *Member) Upgrade() { m.options.Release = "" }

// Set adds properties from the next start on. They override earlier ones.
func (m *Member) Set(properties ...string) {
	m.options.Properties = append(slices.Clip(m.options.Properties), properties...)
}

// Kind returns Kafka or Gracchus, whichever runs here.
func (m *Member) Kind() string {
	switch {
	case !m.kafka:
		return "Gracchus"
	case m.options.Release != "":
		return "Kafka " + m.options.Release
	}
	return "Kafka"
}

// Await waits until a launched broker is ready.
func (m *Member) Await() {
	m.cluster.t.Helper()
	if m.kafka {
		m.Broker.untilKafkaIsReady()
	} else {
		m.Broker.untilReady()
	}
	m.Broker.Addr = m.clients.Addr
}

// Terminate stops the broker with SIGTERM. It fails the test if the broker does not end without
// an error within limit.
func (m *Member) Terminate(limit time.Duration) {
	m.cluster.t.Helper()
	m.terminate(m.cluster.t, limit)
}

// SentToClients returns how many bytes clients have received from this broker.
func (m *Member) SentToClients() int64 { return m.clients.received.Load() }

// CutFromClients cuts the connections between the broker and clients.
func (m *Member) CutFromClients() { m.clients.Cut() }

// CutFromZooKeeper cuts only the connection between the broker and ZooKeeper.
func (m *Member) CutFromZooKeeper() { m.zookeeper.Cut() }

// CutFromPeers cuts the connections between the broker and the other brokers, in both
// directions.
func (m *Member) CutFromPeers() {
	for _, other := range m.cluster.Members {
		if other == m {
			m.peers.Cut()
		} else {
			other.peers.CutFrom(m.ID)
		}
	}
}

// Heal reverts all cuts of this broker.
func (m *Member) Heal() {
	for _, other := range m.cluster.Members {
		other.peers.HealFrom(m.ID)
	}
	m.peers.Heal()
	m.clients.Heal()
	if m.zookeeper != nil {
		m.zookeeper.Heal()
	}
}
