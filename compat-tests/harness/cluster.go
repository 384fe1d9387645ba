package harness

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// ClusterOptions describe how to start a cluster. The zero value starts three Gracchus brokers
// on a shared Apache ZooKeeper, or on the one that ZOOKEEPER_CONNECT names.
type ClusterOptions struct {
	Brokers    int                   // 0 means 3
	Kafka      []int                 // ids of the brokers that run Kafka
	Release    string                // of these brokers, see Options; with a KRaft release, all brokers must run Kafka
	Binaries   map[int]string        // other builds of Gracchus by broker id, see Previous
	First      []int                 // ids of brokers to start first; the others start when these are ready and one of them is the controller
	Embedded   bool                  // run the ZooKeeper inside broker 1
	Own        Ensemble              // use this ZooKeeper, which the test may stop and start
	Session    time.Duration         // timeout of the brokers' ZooKeeper sessions; 0 means SessionTimeout, or more if there are Kafka brokers
	Properties []string              // additional name=value pairs for all brokers
	JavaOpts   string                // see Options
	Metrics    bool                  // choose the ports of the metrics, see Member.Metrics
	Dirs       func(id int) []string // returns a broker's log directories; nil means a new one
	Racks      bool                  // broker n is in the rack "rack-n", and consumers can read from the replica in their rack

	// DefaultTimes keeps the defaults of the fail-over timeout and of the linger. Otherwise a stop lingers only briefly, and
	// a long session gets a long timeout: a stall of a busy machine that ends no session must evict nobody.
	DefaultTimes bool

	// Remote is the security protocol of a listener named REMOTE, for the mirrors of another cluster. "" means none.
	Remote string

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

	t       TB
	servers []string // of ZooKeeper
	chroot  string
	times   []string // properties that only Gracchus has
}

// Member is a broker of a cluster. Clients connect to Broker.Addr.
type Member struct {
	*Broker // the latest process
	ID      int
	Metrics string // host:port of the metrics, if ClusterOptions.Metrics is set
	Remote  *Link  // from another cluster to this broker, if ClusterOptions.Remote is set

	cluster   *Cluster
	kafka     bool
	clients   *Link                   // from clients to this broker
	peers     *Link                   // from other brokers to this broker
	process   atomic.Pointer[Process] // the latest one, for other goroutines
	zookeeper []*Link                 // from this broker to each server; none if ZooKeeper is inside this broker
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
	if !o.DefaultTimes {
		c.times = []string{"gracchus.shutdown.linger.ms=100", fmt.Sprint("gracchus.failover.timeout.ms=", max(o.Session/3, time.Second).Milliseconds())}
	}
	var controllers quorum
	switch {
	case IsKRaft(o.Release):
		controllers = newQuorum(t, o.Brokers)
	case o.Embedded:
		c.servers = []string{fmt.Sprintf("127.0.0.1:%d", FreePort(t))}
	case o.Own != nil:
		for _, z := range o.Own {
			c.servers = append(c.servers, z.Addr())
		}
	default:
		server, chroot := splitConnect(ZooKeeper(t))
		c.servers, c.chroot = []string{server}, chroot
	}
	dir := t.TempDir()
	for id := 1; id <= o.Brokers; id++ {
		m := &Member{ID: id, cluster: c, kafka: slices.Contains(o.Kafka, id)}
		m.options = Options{
			Dirs: []string{filepath.Join(dir, fmt.Sprint(id))}, JavaOpts: o.JavaOpts, Release: o.Release, Binary: o.Binaries[id],
			Properties: slices.Concat(m.startLinks(o.Remote, controllers), []string{
				fmt.Sprintf("broker.id=%d", id),
				fmt.Sprintf("zookeeper.session.timeout.ms=%d", o.Session.Milliseconds()), "zookeeper.connection.timeout.ms=20000",
				"controlled.shutdown.retry.backoff.ms=500",
			}, o.Properties),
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
			m.options.Properties = append(m.options.Properties, "gracchus.zookeeper.listen="+c.servers[0])
		} else {
			m.linkToZooKeeper()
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

// startLinks starts the links to the broker's listeners, and returns the properties of these. controllers is nil without KRaft.
func (m *Member) startLinks(remote string, controllers quorum) (properties []string) {
	t := m.cluster.t
	var listeners, advertised, protocols []string
	add := func(name, protocol string, o linkOptions) *Link {
		l := startLink(t, fmt.Sprintf("127.0.0.1:%d", FreePort(t)), o)
		listeners, advertised = append(listeners, name+"://"+l.server), append(advertised, name+"://"+l.Addr)
		protocols = append(protocols, name+":"+protocol)
		return l
	}
	m.clients = add("PLAINTEXT", "PLAINTEXT", linkOptions{})
	m.peers = add("BROKERS", "PLAINTEXT", linkOptions{caller: m.cluster.caller, refuses: true})
	if remote != "" {
		m.Remote = add("REMOTE", remote, linkOptions{})
	}
	if controllers != nil {
		listeners, protocols = append(listeners, "CONTROLLER://"+controllers[m.ID-1]), append(protocols, "CONTROLLER:PLAINTEXT")
		properties = controllers.properties(m.ID)
	}
	return append(properties, "listeners="+strings.Join(listeners, ","), "advertised.listeners="+strings.Join(advertised, ","),
		"listener.security.protocol.map="+strings.Join(protocols, ","), "inter.broker.listener.name=BROKERS")
}

func (m *Member) linkToZooKeeper() {
	var addrs []string
	for _, server := range m.cluster.servers {
		// A broker listens before it registers. So must its link, or the others would see a crash.
		l := startLink(m.cluster.t, server, linkOptions{onRequest: func() { m.peers.listenIfDue() }})
		m.zookeeper, addrs = append(m.zookeeper, l), append(addrs, l.Addr)
	}
	m.options.ZooKeeper = strings.Join(addrs, ",") + m.cluster.chroot
}

// ZooKeeperServer returns the address of the server to which the broker is connected, or else that of the first one.
func (m *Member) ZooKeeperServer() string {
	return m.cluster.servers[max(0, slices.IndexFunc(m.zookeeper, (*Link).inUse))]
}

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
	launch, o := LaunchGracchus, m.options
	if m.kafka {
		launch = launchKafka
	} else {
		o.Properties = slices.Concat(m.cluster.times, o.Properties)
	}
	m.Broker = launch(m.cluster.t, o)
	m.process.Store(m.Process)
	m.Broker.name = fmt.Sprintf("broker %d", m.ID)
}

// Replace makes the other kind of broker, Kafka or Gracchus, run on this member's log directories
// from the next start on.
func (m *Member) Replace() { m.kafka = !m.kafka }

// UseBinary makes another build of Gracchus run here from the next start on. See [Previous].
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
	m.peers.listenIfDue()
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
func (m *Member) CutFromZooKeeper() {
	for _, l := range m.zookeeper {
		l.Cut()
	}
}

// DelayZooKeeper delays the data between the broker and ZooKeeper.
func (m *Member) DelayZooKeeper(d time.Duration) {
	for _, l := range m.zookeeper {
		l.Delay(d)
	}
}

// DelayPeers delays the data on the connections that other brokers open to this one.
func (m *Member) DelayPeers(d time.Duration) { m.peers.Delay(d) }

// CutConnectionsTo cuts the connections that this broker opens to another one, as a firewall does.
func (m *Member) CutConnectionsTo(other *Member) { other.peers.cutFrom(m.ID, requests|responses) }

// CutDataTo stops the requests and responses that this broker sends to another one. Those of the other one still arrive.
func (m *Member) CutDataTo(other *Member) {
	other.peers.cutFrom(m.ID, requests)
	m.peers.cutFrom(other.ID, responses)
}

// RefusesConnections reports whether both listeners of the broker refuse connections. It does not use the links.
func (m *Member) RefusesConnections() bool {
	return refuses(m.clients.server) && refuses(m.peers.server)
}

// CutFromPeers cuts the connections between the broker and the other brokers, in both
// directions.
func (m *Member) CutFromPeers() {
	for _, other := range m.cluster.Members {
		if other == m {
			m.peers.Cut()
		} else {
			m.CutConnectionsTo(other)
		}
	}
}

// Heal reverts all cuts of this broker.
func (m *Member) Heal() {
	for _, other := range m.cluster.Members {
		other.peers.healFrom(m.ID)
		m.peers.healFrom(other.ID)
	}
	m.peers.Heal()
	m.clients.Heal()
	for _, l := range m.zookeeper {
		l.Heal()
	}
}
