package cluster

import (
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// faultyCluster has three brokers that a test kills, pauses and cuts off, and whose power it cuts.
type faultyCluster struct {
	world
	brokers []*kgo.Client
	watched []string // the topics of this round
	durable bool     // they sync each append
	counts  map[string]int
}

// startFaultyCluster gives each broker a disk, if this machine can mount one. CLUSTER_SEED repeats the random choices.
func startFaultyCluster(t *testing.T, o harness.ClusterOptions) *faultyCluster {
	seed := harness.FromEnvironment(t, "CLUSTER_SEED", int(rand.Int32()))
	t.Logf("CLUSTER_SEED=%d", seed)
	w := &faultyCluster{world: world{t: t, random: rand.New(rand.NewPCG(uint64(seed), 0))}, counts: map[string]int{}}
	for range 3 {
		if disk := harness.TryDisk(t, 2048); disk != nil {
			w.disks = append(w.disks, disk)
		}
	}
	if len(w.disks) == 3 {
		o.Dirs = func(id int) []string { return []string{filepath.Join(w.disks[id-1].Dir, "data")} }
	}
	w.cluster = harness.StartCluster(t, o)
	w.client, w.brokers = client(t, w.cluster.Addrs()), each(t, w.cluster)
	return w
}

// flushSetting returns the setting for the topics of this round.
func (w *faultyCluster) flushSetting() string {
	if w.durable {
		return "flush.messages=1"
	}
	return "flush.messages=1000000000"
}

func (w *faultyCluster) logCounts() {
	w.counts["evictions"] = w.cluster.Failover().Count
	for _, what := range slices.Sorted(maps.Keys(w.counts)) {
		w.t.Logf("%7d %s", w.counts[what], what)
	}
}

// brokerFault is a kind of fault of one broker.
type brokerFault struct {
	name       string
	do, undo   func(*harness.Member)
	endSession bool // if it lasts, other brokers take over
	mustLast   bool // they must take over before it ends
}

// faults returns each kind of fault once. The first four are a kill, a pause, a cut and a power
// failure, in any order.
func (w *faultyCluster) faults() []brokerFault {
	type member = harness.Member
	kill := func(m *member) { m.Kill() }
	powerOff := func(m *member) { m.Kill(); w.disks[m.ID-1].LosePower() }
	all := func(steps ...func(*member)) func(*member) {
		return func(*member) {
			for _, step := range steps {
				for _, m := range w.cluster.Members {
					step(m)
				}
			}
		}
	}
	first := []brokerFault{
		{name: "kill -9", do: kill, undo: (*member).Start, endSession: true},
		{name: "pause", do: func(m *member) { m.Pause() }, undo: func(m *member) { m.Resume() }, endSession: true},
		{name: "cut from ZooKeeper and peers", do: func(m *member) { m.CutFromZooKeeper(); m.CutFromPeers() }, undo: (*member).Heal, endSession: true},
	}
	rest := []brokerFault{
		first[0],
		{name: "cut from ZooKeeper", do: (*member).CutFromZooKeeper, undo: (*member).Heal, endSession: true},
		{name: "cut from peers", do: (*member).CutFromPeers, undo: (*member).Heal},
	}
	if len(w.disks) == 3 {
		// Without syncs, a broker that is back at once could lead with less than it has acknowledged.
		first = append(first, brokerFault{name: "power failure", do: powerOff, undo: (*member).Start, endSession: true, mustLast: !w.durable})
		if w.durable {
			rest = append(rest, brokerFault{name: "power failure of all brokers", do: all(kill, powerOff), undo: all((*member).Launch, (*member).Await)})
		}
	}
	for _, some := range [][]brokerFault{first, rest} {
		w.random.Shuffle(len(some), func(i, j int) { some[i], some[j] = some[j], some[i] })
	}
	return append(first, rest...)
}

// cause causes a fault on the leader of one of a topic's partitions, and ends it.
func (w *faultyCluster) cause(f brokerFault, topic, title string) {
	partition, lasts, pause := w.random.IntN(6), w.random.IntN(4) > 0, time.Duration(w.random.Int64N(int64(time.Second)))
	var victim *harness.Member
	upTo(time.Minute).Until(w.t, topic+" has a leader", func() bool {
		if m := describe(w.t.Context(), w.client, topic); m != nil && len(m.Topics[0].Partitions) > 0 {
			if all := m.Topics[0].Partitions; all[partition%len(all)].Leader > 0 {
				victim = w.cluster.Member(int(all[partition%len(all)].Leader))
			}
		}
		return victim != nil
	})
	w.t.Logf("%s %s: %s, broker %d, a leader of %s", time.Now().Format("15:04:05.000"), title, f.name, victim.ID, topic)
	w.counts["faults"]++
	w.counts["faults: "+f.name]++
	f.do(victim)
	switch {
	case f.endSession && (lasts || f.mustLast):
		w.await(victim.ID, "other brokers have taken over", func(p kmsg.MetadataResponseTopicPartition) bool {
			return p.Leader > 0 && int(p.Leader) != victim.ID && (!f.mustLast || !slices.Contains(p.ISR, int32(victim.ID)))
		})
	case lasts:
		pause *= 5 // sometimes longer than replica.lag.time.max.ms
	}
	time.Sleep(pause)
	f.undo(victim)
}

func (w *faultyCluster) awaitInSync() {
	w.await(0, "all replicas are in sync", func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader > 0 && len(p.ISR) == 3 })
}

// await waits until all brokers but one say something about all partitions of the round.
func (w *faultyCluster) await(except int, what string, is func(kmsg.MetadataResponseTopicPartition) bool) {
	w.t.Helper()
	upTo(2*time.Minute).Until(w.t, what, func() bool {
		time.Sleep(50 * time.Millisecond)
		for i, b := range w.brokers {
			if i+1 == except {
				continue
			}
			m := describe(w.t.Context(), b, append(slices.Clip(w.watched), "__transaction_state")...)
			if m == nil {
				return false
			}
			for _, topic := range m.Topics {
				if len(topic.Partitions) == 0 && *topic.Topic != "__transaction_state" ||
					slices.ContainsFunc(topic.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return !is(p) }) {
					return false
				}
			}
		}
		return true
	})
}
