package cluster

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestRelayFaults sends routed messages, timers and half messages, also in transactions, during
// faults of the leaders of the relay topic and of its targets. relayBook.check lists what must be true
// at the end of each round. Besides, nothing stays pending, and the log start of the relay topic moves
// while it has old timers.
//
// A power failure drops all that a broker has not synced. It needs the right to mount file systems. In
// every second round the topics have flush.messages=1, and all brokers can lose their power at once.
//
// CLUSTER_FAULTS is the number of faults (default 4). CLUSTER_SEED repeats their choice.
func TestRelayFaults(t *testing.T) {
	t.Parallel()
	faults := harness.FromEnvironment(t, "CLUSTER_FAULTS", 4)
	seed := harness.FromEnvironment(t, "CLUSTER_SEED", int(rand.Int32()))
	t.Logf("CLUSTER_SEED=%d", seed)
	w := &relayWorld{world: world{t: t, random: rand.New(rand.NewPCG(uint64(seed), 0))}, counts: map[string]int{}}
	o := harness.ClusterOptions{Properties: []string{
		"replica.lag.time.max.ms=3000", "min.insync.replicas=2", "log.segment.delete.delay.ms=500", "auto.create.topics.enable=false",
		"leader.imbalance.check.interval.seconds=5", "leader.imbalance.per.broker.percentage=0",
		"transaction.state.log.num.partitions=1", "transaction.state.log.replication.factor=3", "transaction.state.log.min.isr=2",
		"log.flush.interval.messages=1", // for the state of transactions; the other topics have their own setting
	}}
	for range 3 {
		if disk := harness.TryDisk(t, 2048); disk != nil {
			w.disks = append(w.disks, disk)
		}
	}
	if len(w.disks) == 3 {
		o.Dirs = func(id int) []string { return []string{filepath.Join(w.disks[id-1].Dir, "data")} }
	} else {
		t.Log("NOT TESTED: power failures")
	}
	w.cluster = harness.StartCluster(t, o)
	w.client, w.brokers = client(t, w.cluster.Addrs()), each(t, w.cluster)
	for done := 0; done < faults && !t.Failed(); done += roundFaults {
		w.round(done, min(done+roundFaults, faults), faults)
	}
	for _, what := range slices.Sorted(maps.Keys(w.counts)) {
		t.Logf("%7d %s", w.counts[what], what)
	}
}

// relayWorld is the cluster of TestRelayFaults.
type relayWorld struct {
	world
	brokers []*kgo.Client
	topics  relayTopics
	durable bool // the topics of this round sync each append
	counts  map[string]int
}

// round creates topics, and causes the faults from number from up to number to.
func (w *relayWorld) round(from, to, of int) {
	t := w.t
	w.topics, w.durable = newRelayTopics(from), from/roundFaults%2 == 1
	w.createTopics()
	w.awaitInSync()
	// The longest timers are due near the end, but not before the relay has moved them.
	load := startRelayLoad(t, w.cluster, w.topics, w.random.Uint64(), max(time.Duration(to-from)*4*time.Second, 15*time.Second))
	var deck []relayFault
	start := int64(0)
	for n := from; n < to; n++ {
		if len(deck) == 0 {
			deck = w.faults()
		}
		load.awaitProgress()
		topic := w.topics.relay
		if n%4 == 3 || n > 3 && w.random.IntN(3) == 0 {
			topic = []string{w.topics.orders, w.topics.europe, w.topics.checks, w.topics.failed}[w.random.IntN(4)]
		}
		w.cause(deck[0], topic, fmt.Sprintf("fault %d of %d", n+1, of))
		deck = deck[1:]
		w.awaitInSync()
		if now := lowestStart(t, w.client, w.topics.relay); now > start {
			start = now
			w.counts["moves of the log start between faults"]++
		}
	}
	eventually(t, time.Minute, "the log start has moved", func() bool { return lowestStart(t, w.client, w.topics.relay) > 0 })
	load.finish()
	awaitRelay(t, w.brokers, w.topics.relay, relayPartitions, "nothing is pending", relayReport.idle)
	load.stopInstance()
	w.check(load.book)
	if _, err := kadm.NewClient(w.client).DeleteTopics(within(t, time.Minute), w.topics.names()...); err != nil {
		t.Fatal(err)
	}
}

func (w *relayWorld) createTopics() {
	flush := "flush.messages=1000000000"
	if w.durable {
		flush = "flush.messages=1"
	}
	spread := [][]int32{{1, 2, 3}, {2, 3, 1}, {3, 1, 2}}
	n := w.topics
	// With LogAppendTime, the time of a copy does not depend on what the relay says.
	for i, topic := range []string{n.europe, n.checks, n.failed, n.witness} {
		createAssigned(w.t, w.client, topic, spread[(i+2)%3:][:1], flush, "message.timestamp.type=LogAppendTime")
	}
	createAssigned(w.t, w.client, n.orders, spread, flush)
	createAssigned(w.t, w.client, n.relay, spread[:relayPartitions], flush, "segment.bytes=1048576",
		".enable=true", ".failed.topic="+n.failed, ".check.topic="+n.checks, ".check.max=100000",
		fmt.Sprintf(".check.backoff.ms=%d,%[1]d,%[1]d,2000", checkBackoff.Milliseconds()),
		".route."+n.orders+"=order.#", ".route."+n.europe+"=*.eu | region:eu")
}

func (w *relayWorld) check(book *relayBook) {
	t := w.t
	book.settle(readTopic(t, w.cluster, w.topics.witness, kgo.ReadCommitted()))
	for name, level := range map[string]kgo.IsolationLevel{"read_committed": kgo.ReadCommitted(), "read_uncommitted": kgo.ReadUncommitted()} {
		read := func(topic string) []*kgo.Record { return readTopic(t, w.cluster, topic, level) }
		found := relayOutput{read(w.topics.orders), read(w.topics.europe), read(w.topics.checks), read(w.topics.failed)}
		wrong := book.check(found)
		for _, text := range wrong[:min(len(wrong), 20)] {
			t.Errorf("%s: %s", name, text)
		}
		t.Logf("%s: %d messages, %d copies, %d checks, %d failed copies, %d errors",
			name, len(book.messages), len(found.orders)+len(found.europe), len(found.checks), len(found.failed), len(wrong))
		w.counts["copies at "+name] += len(found.orders) + len(found.europe)
		w.counts["checks at "+name] += len(found.checks)
	}
	for _, m := range book.messages {
		w.counts["messages"]++
		w.counts["messages: "+m.kind()]++
	}
}

// relayFault is a kind of fault of one broker.
type relayFault struct {
	name       string
	do, undo   func(*harness.Member)
	endSession bool // if it lasts, other brokers take over
	mustLast   bool // they must take over before it ends
}

// faults returns each kind of fault once. The first four are a kill, a pause, a cut and a power
// failure, in any order.
func (w *relayWorld) faults() []relayFault {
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
	first := []relayFault{
		{name: "kill -9", do: kill, undo: (*member).Start, endSession: true},
		{name: "pause", do: func(m *member) { m.Pause() }, undo: func(m *member) { m.Resume() }, endSession: true},
		{name: "cut from ZooKeeper and peers", do: func(m *member) { m.CutFromZooKeeper(); m.CutFromPeers() }, undo: (*member).Heal, endSession: true},
	}
	rest := []relayFault{
		first[0],
		{name: "cut from ZooKeeper", do: (*member).CutFromZooKeeper, undo: (*member).Heal, endSession: true},
		{name: "cut from peers", do: (*member).CutFromPeers, undo: (*member).Heal},
	}
	if len(w.disks) == 3 {
		// Without syncs, a broker that is back at once could lead with less than it has acknowledged.
		first = append(first, relayFault{name: "power failure", do: powerOff, undo: (*member).Start, endSession: true, mustLast: !w.durable})
		if w.durable {
			rest = append(rest, relayFault{name: "power failure of all brokers", do: all(kill, powerOff), undo: all((*member).Launch, (*member).Await)})
		}
	}
	for _, some := range [][]relayFault{first, rest} {
		w.random.Shuffle(len(some), func(i, j int) { some[i], some[j] = some[j], some[i] })
	}
	return append(first, rest...)
}

// cause causes a fault on the leader of one of a topic's partitions, and ends it.
func (w *relayWorld) cause(f relayFault, topic, title string) {
	partition, lasts, pause := w.random.IntN(6), w.random.IntN(4) > 0, time.Duration(w.random.Int64N(int64(time.Second)))
	var victim *harness.Member
	eventually(w.t, time.Minute, topic+" has a leader", func() bool {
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

func (w *relayWorld) awaitInSync() {
	w.await(0, "all replicas are in sync", func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader > 0 && len(p.ISR) == 3 })
}

// await waits until all brokers but one say something about all partitions of the round.
func (w *relayWorld) await(except int, what string, is func(kmsg.MetadataResponseTopicPartition) bool) {
	w.t.Helper()
	eventually(w.t, 2*time.Minute, what, func() bool {
		time.Sleep(50 * time.Millisecond)
		for i, b := range w.brokers {
			if i+1 == except {
				continue
			}
			m := describe(w.t.Context(), b, append(w.topics.names(), "__transaction_state")...)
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
