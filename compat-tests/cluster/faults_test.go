package cluster

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/compat-tests/load"
)

const (
	faultPartitions = 6
	faultProducers  = 3
)

// TestFaults runs idempotent producers with acks=all during random faults of brokers and
// ZooKeeper. The topic has three replicas, of which two must be in sync. A watch checks the
// brokers' answers all the time. At the end the test checks the logs:
//
//   - Every acknowledged record exists once, in order, at its offset.
//   - The replicas are identical, byte by byte, below the high watermark.
//   - A partition never has two leaders in one epoch.
//   - The latest offset never goes back.
//   - Every partition has a leader within session timeout + 3 s after each fault that takes a broker
//     away, and after the end of each fault. See awaitLeaders for evicted brokers.
//
// CLUSTER_FAULTS is the number of faults (default 8). CLUSTER_SEED repeats a run. CLUSTER_KINDS
// is a regular expression that selects faults by name. CLUSTER_ZOOKEEPERS=3 starts an ensemble, and adds
// the long faults of longFaults. CLUSTER_EXTRA_SECONDS raises the limit for leaders on an overloaded machine.
func TestFaults(t *testing.T) {
	t.Parallel()
	faults := harness.FromEnvironment(t, "CLUSTER_FAULTS", 8)
	seed := harness.FromEnvironment(t, "CLUSTER_SEED", int(rand.Int32()))
	t.Logf("CLUSTER_SEED=%d", seed)
	servers := harness.FromEnvironment(t, "CLUSTER_ZOOKEEPERS", 1)
	w := &world{t: t, zookeeper: harness.StartEnsemble(t, servers), random: rand.New(rand.NewPCG(uint64(seed), 0))}
	o := harness.ClusterOptions{Own: w.zookeeper, DefaultTimes: servers > 1, Properties: []string{
		"replica.lag.time.max.ms=3000", "log.segment.bytes=1000000", "gracchus.log.dir.stall.timeout.ms=2000",
	}}
	for range 3 {
		if disk := harness.TryDisk(t, 4096); disk != nil {
			w.disks = append(w.disks, disk)
		}
	}
	if len(w.disks) == 3 {
		o.Dirs = func(id int) []string { return []string{filepath.Join(w.disks[id-1].Dir, "data")} }
	}
	w.cluster = harness.StartCluster(t, o)
	w.client = client(t, w.cluster.Addrs())
	for done := 0; done < faults; done += roundFaults {
		w.topic = fmt.Sprintf("faults-%d", done)
		w.round(done, min(done+roundFaults, faults), faults)
		t.Logf("%d evictions in %d faults", w.cluster.Failover().Count, min(done+roundFaults, faults))
	}
	for _, m := range w.cluster.Members {
		m.Terminate(30 * time.Second)
	}
}

// roundFaults is the number of faults for each topic. It is limited because the test keeps all
// records of a topic in memory to compare them.
const roundFaults = 25

// round creates a topic and causes the faults from number from up to number to.
func (w *world) round(from, to, of int) {
	t := w.t
	t.Helper()
	create(t, w.client, w.topic, faultPartitions, 3, map[string]*string{"min.insync.replicas": text("2")})
	busy := startProducers(t, w.cluster, w.topic, time.Millisecond, slices.Repeat([]kgo.CompressionCodec{kgo.SnappyCompression()}, faultProducers)...)
	limit := takeover + time.Duration(harness.FromEnvironment(t, "CLUSTER_EXTRA_SECONDS", 0))*time.Second
	for n := from; n < to; n++ {
		f := w.pick()
		t.Logf("fault %d of %d, after %d records: %s", n+1, of, load.Acknowledged(busy.producers), f.name)
		led := w.suffer(f, busy, limit+f.extra)
		synced := timeUntil(t, time.Minute, "all replicas are in sync again", busy.watch.allInSync)
		t.Logf("  after its end leaders everywhere in %v, replicas in sync %v later", led.Round(time.Millisecond), synced.Round(time.Millisecond))
		busy.awaitHealthy()
	}
	checkReplicas(t, w.cluster, w.topic, busy.end())
}

// suffer causes a fault, and ends it after a random time. limit is how long partitions may be without a leader after
// the beginning and after the end. It returns the time that they needed after the end.
func (w *world) suffer(f fault, busy *busyTopic, limit time.Duration) (led time.Duration) {
	t := w.t
	t.Helper()
	var victim int
	w.faultBegan = time.Now()
	busy.rate.atFullSpeed(func() {
		if victim = f.cause(w); f.failOver {
			took := timeUntil(t, limit, "every partition has another leader", func() bool { return busy.watch.allLed(victim) })
			t.Logf("  leaders everywhere after %v", took.Round(time.Millisecond))
		}
	})
	time.Sleep(time.Duration(w.random.IntN(int(harness.SessionTimeout))))
	busy.rate.atFullSpeed(func() {
		f.heal(w, victim)
		led = w.awaitLeaders(limit, busy.watch.allLed)
	})
	return led
}

// longestReturn is the longest wait of an evicted broker before it registers again.
const longestReturn = 30 * time.Second

// awaitLeaders waits until all brokers know a leader for each partition, after the end of a fault. If the fault has evicted
// a broker, the limit holds only for the others, and that broker also gets the time for its way back.
func (w *world) awaitLeaders(limit time.Duration, ledWithout func(broker int) bool) time.Duration {
	w.t.Helper()
	const what = "every partition has a leader after the end of the fault"
	took := timeUntil(w.t, limit, what, func() bool {
		return ledWithout(0) || slices.ContainsFunc(w.cluster.Members, func(m *harness.Member) bool { return ledWithout(m.ID) })
	})
	if upTo(limit - took).Reaches(func() bool { return ledWithout(0) }) {
		return took
	}
	var more time.Duration
	if all := w.cluster.Failover().Evictions; len(all) > 0 && all[len(all)-1].Timestamp >= w.faultBegan.UnixMilli() {
		more = longestReturn
	}
	upTo(more).Until(w.t, what+", and all brokers know it", func() bool { return ledWithout(0) })
	return took
}

func text(s string) *string { return &s }

// world is the cluster and everything else that faults affect.
type world struct {
	t          *testing.T
	cluster    *harness.Cluster
	client     *kgo.Client
	zookeeper  harness.Ensemble
	faultBegan time.Time
	random     *rand.Rand
	topic      string          // topic of the current round
	disks      []*harness.Disk // disks of the brokers; fewer if this machine cannot mount them
}

// fault is one kind of fault.
type fault struct {
	name string
	// failOver means that the broker's registration ends, so other brokers must take over.
	// A registered broker keeps its leaderships, even if clients cannot reach it.
	failOver bool
	// away means that no client can reach the broker from the beginning, so clients use the other brokers.
	away bool
	// extra is added to the time for which partitions may be without a leader.
	extra time.Duration
	// cause causes the fault. It returns the affected broker, or 0 if it affects none.
	cause func(w *world) (victim int)
	heal  func(w *world, victim int)
}

// pick chooses a random fault.
func (w *world) pick() fault {
	all := []fault{}
	for _, whom := range []struct {
		name string
		find func(*world) *harness.Member
	}{{"the controller", (*world).controller}, {"the leader of a partition", (*world).leader}, {"any broker", (*world).any}} {
		all = append(all, onBroker(whom.name, whom.find)...)
		if len(w.zookeeper) > 1 {
			all = append(all, longFaults(whom.name, whom.find)...)
		}
	}
	all = append(all, fault{
		name:  "ZooKeeper is killed",
		cause: func(w *world) int { w.zookeeper.Kill(); return 0 },
		heal:  func(w *world, _ int) { w.zookeeper.Start() },
	})
	if len(w.disks) == len(w.cluster.Members) {
		for range 2 {
			all = append(all, fault{
				name:     "the disk of the leader of a partition hangs",
				failOver: true,
				cause: func(w *world) int {
					m := w.leader()
					w.t.Logf("  broker %d", m.ID)
					w.disks[m.ID-1].Hang()
					return m.ID
				},
				heal: func(w *world, victim int) { w.disks[victim-1].GoOn() },
			})
		}
	}
	kinds := regexp.MustCompile(os.Getenv("CLUSTER_KINDS"))
	all = slices.DeleteFunc(all, func(f fault) bool { return !kinds.MatchString(f.name) })
	if len(all) == 0 {
		w.t.Fatalf("there is no fault with one of the names %v", kinds)
	}
	return all[w.random.IntN(len(all))]
}

// onBroker returns the faults that affect one broker.
func onBroker(whom string, find func(*world) *harness.Member) []fault {
	on := func(what string, failOver bool, do, undo func(*harness.Member)) fault {
		return fault{
			name:     fmt.Sprintf("%s %s", whom, what),
			failOver: failOver,
			cause: func(w *world) int {
				m := find(w)
				w.t.Logf("  broker %d", m.ID)
				do(m)
				return m.ID
			},
			heal: func(w *world, victim int) { undo(w.cluster.Member(victim)) },
		}
	}
	away := func(f fault) fault { f.away = true; return f }
	heal := func(m *harness.Member) { m.Heal() }
	return []fault{
		away(on("is killed", true, func(m *harness.Member) { m.Kill() }, (*harness.Member).Start)),
		away(on("is paused", true, func(m *harness.Member) { m.Pause() }, func(m *harness.Member) { m.Resume() })),
		away(on("is stopped", true, func(m *harness.Member) { m.Terminate(30 * time.Second) }, (*harness.Member).Start)),
		on("loses its session", false, (*harness.Member).ExpireSession, func(*harness.Member) {}),
		on("is cut from ZooKeeper", true, (*harness.Member).CutFromZooKeeper, heal),
		on("is cut from its peers", false, (*harness.Member).CutFromPeers, heal),
		on("is cut from ZooKeeper and its peers", true, func(m *harness.Member) { m.CutFromZooKeeper(); m.CutFromPeers() }, heal),
		on("is cut from clients", false, (*harness.Member).CutFromClients, heal),
	}
}

func (w *world) any() *harness.Member {
	return w.cluster.Member(1 + w.random.IntN(len(w.cluster.Members)))
}

func (w *world) controller() *harness.Member {
	if id := int(w.describe().ControllerID); id > 0 {
		return w.cluster.Member(id)
	}
	return w.any()
}

func (w *world) leader() *harness.Member {
	partition := w.random.IntN(faultPartitions)
	if told := w.describe().Topics[0].Partitions; partition < len(told) {
		if id := told[partition].Leader; id > 0 {
			return w.cluster.Member(int(id))
		}
	}
	return w.any()
}

// describe returns a broker's metadata of the current topic. It asks again if the connection to the broker
// was lost in an earlier fault.
func (w *world) describe() (m *kmsg.MetadataResponse) {
	w.t.Helper()
	upTo(time.Minute).Until(w.t, "a broker answers", func() bool {
		m = describe(w.t.Context(), w.client, w.topic)
		return m != nil
	})
	return m
}
