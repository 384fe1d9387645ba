package cluster

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// The evidence of votes.
const (
	refusal = "connection refused"
	silence = "no response"
)

// awaitFailover waits until the state of fail-over in ZooKeeper satisfies is.
func awaitFailover(t *testing.T, c *harness.Cluster, what string, is func(harness.Failover) bool) (f harness.Failover) {
	t.Helper()
	upTo(time.Minute+longestReturn).Until(t, what, func() bool {
		time.Sleep(200 * time.Millisecond) // each read needs a new session
		f = c.Failover()
		return is(f)
	})
	return f
}

func awaitMembers(t *testing.T, c *harness.Cluster, n int) {
	t.Helper()
	awaitFailover(t, c, fmt.Sprint(n, " brokers take part in fail-over"), func(f harness.Failover) bool { return f.Members == n })
}

// awaitEviction waits until there have been more evictions than before, and returns the last one.
func awaitEviction(t *testing.T, c *harness.Cluster, before int) harness.Eviction {
	t.Helper()
	began := time.Now()
	all := awaitFailover(t, c, "a broker is evicted", func(f harness.Failover) bool { return f.Count > before }).Evictions
	e := all[len(all)-1]
	t.Logf("  broker %d evicts broker %d after %d ms: %v", e.By, e.Member.Broker, e.Timestamp-began.UnixMilli(), e.Votes)
	return e
}

// evictionWorld is a cluster with a slow producer. Each broker has a replica of each partition.
type evictionWorld struct {
	world
	busy *busyTopic
}

func startEvictionWorld(t *testing.T, o harness.ClusterOptions) *evictionWorld {
	t.Helper()
	c := harness.StartCluster(t, o)
	w := &evictionWorld{world: world{t: t, cluster: c, zookeeper: o.Own, client: client(t, c.Addrs()), topic: "evictions"}}
	awaitMembers(t, c, len(c.Members))
	create(t, w.client, w.topic, faultPartitions, int16(len(c.Members)), map[string]*string{"min.insync.replicas": text("2")})
	w.busy = startProducers(t, c, w.topic, 5*time.Millisecond, kgo.NoCompression())
	w.busy.awaitHealthy()
	return w
}

// evict causes a fault. A majority must evict the victim, and the others must take over.
func (w *evictionWorld) evict(victim *harness.Member, cause func(), evidence string) {
	t := w.t
	t.Helper()
	before := w.cluster.Failover().Count
	cause()
	e := awaitEviction(t, w.cluster, before)
	if e.Member.Broker != victim.ID || len(e.Votes) <= len(w.cluster.Members)/2 || !strings.Contains(fmt.Sprint(e.Votes), evidence) {
		t.Fatalf("the eviction is %+v, want one of broker %d by a majority, for %q", e, victim.ID, evidence)
	}
	w.cluster.Member(e.By).WaitFor(fmt.Sprintf(`a broker was evicted.* broker=%d .*%s`, victim.ID, evidence), time.Minute)
	voter := client(t, []string{w.cluster.Member(e.By).Addr})
	upTo(30*time.Second).Until(t, "other brokers have taken over", func() bool {
		m := describe(t.Context(), voter, w.topic)
		return m != nil && !slices.ContainsFunc(m.Topics[0].Partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
			return p.Leader < 0 || slices.Contains(p.ISR, int32(victim.ID))
		})
	})
}

// finish repairs the cluster, and checks the records and the replicas.
func (w *evictionWorld) finish() {
	w.t.Helper()
	w.repairAll(0)
	w.busy.awaitHealthy()
	checkReplicas(w.t, w.cluster, w.topic, w.busy.end())
}

func statusOf(t *testing.T, m *harness.Member, path string) int {
	t.Helper()
	resp, err := (&http.Client{Timeout: time.Minute}).Get("http://" + m.Metrics + path)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	return resp.StatusCode
}

// securedOptions returns a cluster with TLS and SASL between brokers, an authorizer, and ACLs in its own ZooKeeper.
func securedOptions(t *testing.T) harness.ClusterOptions {
	const module = "org.apache.zookeeper.server.auth.DigestLoginModule required "
	file := filepath.Join(t.TempDir(), "jaas.conf")
	logins := `Server { ` + module + `user_kafka="secret"; }; Client { ` + module + `username="kafka" password="secret"; };`
	if err := os.WriteFile(file, []byte(logins), 0o600); err != nil {
		t.Fatal(err)
	}
	login, authority := "-Djava.security.auth.login.config="+file, harness.NewCA(t, "authority")
	z := harness.StartZooKeeper(t, login, "-Dzookeeper.authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider")
	return harness.ClusterOptions{Own: harness.Ensemble{z}, JavaOpts: login, Properties: append(authority.Properties(authority.Issue("broker", time.Hour)),
		"zookeeper.set.acl=true", "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:broker;User:ANONYMOUS",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,BROKERS:SASL_SSL", "sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN",
		"listener.name.brokers.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required "+
			`username="broker" password="secret" user_broker="secret";`,
	)}
}

// TestSecuredEviction cuts off, freezes and kills brokers of a secured cluster. The sessions outlast the faults. An evicted
// broker must refuse connections, stay alive for Kubernetes, and come back without a restart.
func TestSecuredEviction(t *testing.T) {
	t.Parallel()
	o := securedOptions(t)
	o.Session, o.Metrics, o.First = time.Minute, true, []int{1}
	o.Properties = append(o.Properties, "gracchus.failover.timeout.ms=2000")
	w := startEvictionWorld(t, o)
	controller, frozen, killed := w.cluster.Member(1), w.cluster.Member(2), w.cluster.Member(3)

	conn, _ := dialRegistration(t, frozen)
	_, err := conn.Create(harness.FailoverPath+"/vote", nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll))
	conn.Close()
	if !errors.Is(err, zk.ErrNoAuth) {
		t.Errorf("a vote without a login: error %v, want %v", err, zk.ErrNoAuth)
	}

	w.evict(controller, controller.CutFromPeers, silence)
	upTo(time.Minute).Until(t, "the evicted broker refuses connections", controller.RefusesConnections)
	if ready, alive := statusOf(t, controller, "/readyz"), statusOf(t, controller, "/healthz"); ready != 503 || alive != 200 {
		t.Errorf("the evicted broker has /readyz %d and /healthz %d, want 503 and 200", ready, alive)
	}
	w.busy.awaitProgress()
	controller.Heal()
	w.busy.awaitHealthy()
	upTo(time.Minute).Until(t, "the broker is ready again", func() bool { return statusOf(t, controller, "/readyz") == 200 })

	w.evict(frozen, frozen.Pause, silence)
	frozen.Resume()
	w.busy.awaitHealthy()

	w.evict(killed, killed.Kill, refusal)
	w.busy.awaitProgress()
	w.finish()
}

// TestFailoverRolls replaces the brokers one by one with those of the previous release, and then back. No stop is evicted.
// In the middle of each roll a broker crashes, and its eviction needs the votes of both releases.
func TestFailoverRolls(t *testing.T) {
	t.Parallel()
	previous := harness.Previous(t)
	w := startEvictionWorld(t, harness.ClusterOptions{Session: steadySession})
	replace := func(id int, binary string) {
		m := w.cluster.Member(id)
		m.Terminate(time.Minute)
		m.UseBinary(binary)
		m.Start()
		w.busy.awaitHealthy()
	}
	for _, binary := range []string{previous, harness.Binary(t)} {
		replace(1, binary)
		victim := w.cluster.Member(2)
		w.evict(victim, victim.Kill, refusal)
		w.repairAll(0)
		w.busy.awaitHealthy()
		replace(2, binary)
		replace(3, binary)
	}
	if f := w.cluster.Failover(); f.Count != 2 {
		t.Errorf("the evictions are %+v, want those of the two crashes", f.Evictions)
	}
	w.finish()
}

// TestDemotion freezes and cuts off a broker that has the only replica of a partition. It must keep that partition, and lose the others.
func TestDemotion(t *testing.T) {
	t.Parallel()
	w := startEvictionWorld(t, harness.ClusterOptions{Session: time.Minute, First: []int{1}, Properties: []string{"gracchus.failover.timeout.ms=2000"}})
	victim, controller := w.cluster.Member(2), w.cluster.Member(1)
	createAssigned(t, w.client, "alone", [][]int32{{2}})
	produce(t, w.client, "alone", 1, 1)
	awaitMoved := func(asked *harness.Member) {
		t.Helper()
		witness := client(t, []string{asked.Addr})
		upTo(30*time.Second).Until(t, fmt.Sprint("broker ", asked.ID, " names other leaders"), func() bool {
			resp, err := witness.Broker(asked.ID).Request(within(t, 5*time.Second), &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &w.topic}}})
			return err == nil && !slices.ContainsFunc(resp.(*kmsg.MetadataResponse).Topics[0].Partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
				return p.Leader == 2 || p.Leader < 0
			})
		})
	}

	victim.CutFromPeers()
	awaitMoved(controller)
	awaitMoved(victim) // only ZooKeeper can tell it
	w.busy.awaitProgress()
	produce(t, w.client, "alone", 1, 1)
	victim.Heal()
	w.busy.awaitHealthy()

	victim.Pause()
	awaitMoved(controller)
	victim.Resume()
	produce(t, w.client, "alone", 1, 1)
	if f := w.cluster.Failover(); f.Count > 0 || strings.Contains(victim.Output(), "this broker serves no clients") {
		t.Errorf("the broker was evicted or has fenced itself: %+v", f.Evictions)
	}
	victim.Terminate(time.Minute) // else its links count as unreliable for half a minute
	victim.Start()
	w.finish()
}

// TestNoEvictionBesideKafka kills a broker while Kafka 3.9.2 is registered, which has no fail-over. Kafka is the fourth broker,
// so the others would be enough for an eviction.
func TestNoEvictionBesideKafka(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.ClusterOptions{Brokers: 4, First: []int{1}, Session: steadySession})
	victim, guest := c.Member(3), c.Member(4)
	awaitMembers(t, c, 4)
	guest.Terminate(time.Minute)
	guest.Replace()
	guest.Start()
	awaitMembers(t, c, 0)
	before, first := c.Failover().Count, client(t, c.Addrs()[:1])
	victim.Kill()
	upTo(time.Minute).Until(t, "the registration of the killed broker ends", func() bool {
		m := describe(t.Context(), first, "none")
		return m != nil && !slices.ContainsFunc(m.Brokers, func(b kmsg.MetadataResponseBroker) bool { return int(b.NodeID) == victim.ID })
	})
	if f := c.Failover(); f.Count > before {
		t.Errorf("there are evictions: %+v", f.Evictions)
	}
	victim.Start()
	guest.Terminate(time.Minute)
	awaitMembers(t, c, 3)
}

// TestEvictionSetups tries fail-over in other clusters. Only scripts/torture runs it.
func TestEvictionSetups(t *testing.T) {
	t.Run("five brokers", func(t *testing.T) {
		w := startEvictionWorld(t, harness.ClusterOptions{Brokers: 5, First: []int{1}, Session: time.Minute, DefaultTimes: true})
		m := w.cluster.Member
		w.evict(m(1), m(1).Kill, refusal)
		w.evict(m(2), m(2).CutFromPeers, silence)
		w.busy.awaitProgress()
		m(3).Kill()
		m(4).WaitFor(`the probes to a broker fail.* broker=3 .*`+refusal, time.Minute)
		time.Sleep(6 * time.Second) // longer than a broken link stands
		if f := w.cluster.Failover(); f.Count != 2 {
			t.Errorf("the evictions are %+v, want two: only a minority may be out", f.Evictions)
		}
		w.finish()
	})

	t.Run("ensemble", func(t *testing.T) {
		w := startEvictionWorld(t, harness.ClusterOptions{Own: harness.StartEnsemble(t, 3), Session: time.Minute, DefaultTimes: true})
		m := w.cluster.Member
		w.evict(m(1), func() { w.serverOf(m(2)).Pause(); m(1).Pause() }, silence)
		w.repairAll(0)
		w.busy.awaitHealthy()
		w.evict(m(2), func() { w.serverOf(m(3)).Kill(); m(2).Kill() }, refusal)
		w.finish()
	})

	// The embedded ZooKeeper dies with its broker. Nobody can be evicted or elected then, and the others keep their roles.
	t.Run("embedded", func(t *testing.T) {
		w := startEvictionWorld(t, harness.ClusterOptions{Embedded: true, Session: steadySession, DefaultTimes: true})
		m := w.cluster.Member
		w.evict(m(2), m(2).Kill, refusal)
		w.repairAll(0)
		w.busy.awaitHealthy()
		w.evict(m(1), m(1).CutFromPeers, silence) // its ZooKeeper must go on
		w.repairAll(0)
		w.busy.awaitHealthy()
		assign(t, w.client, "elsewhere", []int32{2, 3})
		produce(t, w.client, "elsewhere", 1, 1)
		m(1).Kill()
		time.Sleep(6 * time.Second) // brokers wait at most five timeouts for a peer
		produce(t, client(t, w.cluster.Addrs()[1:]), "elsewhere", 1, 1)
		if w.busy.watch.unregistered(1) || m(2).RefusesConnections() || m(3).RefusesConnections() {
			t.Error("a broker was removed or fenced without ZooKeeper")
		}
		w.finish()
		t.Logf("evictions: %+v", w.cluster.Failover().Evictions)
	})
}
