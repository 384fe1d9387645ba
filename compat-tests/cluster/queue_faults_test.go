package cluster

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const (
	queueTopic = "jobs"
	keyedTopic = "bookings"
	queueLock  = 2 * time.Second
)

// queueGroups are the share groups of TestQueueFaults. The second one waits before its retries.
var queueGroups = []string{"plain", "patient"}

// orderedGroups are its queues with an order by key. The first has the prefetch auto and waits before its retries.
var orderedGroups = []string{"ordered", "ordered-3"}

// TestQueueFaults runs four share groups with workers of all libraries during faults of brokers and workers. The
// workers accept, renew, release and reject records. At the end the lag is 0, and each record is accepted or in
// the dead letter topic. No record comes again after the response to its accept or reject, see queueBook.
// No retry comes early, and no job passes an earlier one with its key, see jobBook.
//
// CLUSTER_FAULTS is the number of faults (default 5). CLUSTER_SEED repeats their choice.
func TestQueueFaults(t *testing.T) {
	t.Parallel()
	faults := harness.FromEnvironment(t, "CLUSTER_FAULTS", 5)
	seed := harness.FromEnvironment(t, "CLUSTER_SEED", int(rand.Int32()))
	t.Logf("CLUSTER_SEED=%d", seed)
	c := harness.StartCluster(t, harness.ClusterOptions{Session: 2 * time.Second, Properties: memberProperties(3,
		"replica.lag.time.max.ms=2000", "replica.fetch.backoff.ms=100", "leader.imbalance.check.interval.seconds=5", "leader.imbalance.per.broker.percentage=0",
		"group.share.session.timeout.ms=3000", fmt.Sprint("group.share.record.lock.duration.ms=", queueLock.Milliseconds()),
		"share.coordinator.snapshot.update.records.per.snapshot=200", "share.coordinator.state.topic.prune.interval.ms=2000",
		"transaction.state.log.replication.factor=3", "transaction.state.log.num.partitions=3",
		"transaction.abort.timed.out.transaction.cleanup.interval.ms=1000",
	)})
	w := &queueWorld{memberWorld: newMemberWorld(t, c, c.Addrs(), libraries...), counts: map[string]int{}}
	w.random = rand.New(rand.NewPCG(uint64(seed), 0))
	w.start(seed)
	defer w.describeFailure(w.feed, queueGroups...)
	defer w.describeFailure(w.keyed, orderedGroups...)
	var deck []queueFault
	for n := range faults {
		if len(deck) == 0 {
			deck = w.faults()
		}
		began := time.Now()
		victim := deck[0].cause()
		awaitMembers(t, c, 3)
		w.awaitInSync()
		w.awaitFinishing(w.feed, queueGroups...)
		w.awaitFinishing(w.keyed, orderedGroups...)
		t.Logf("%s fault %d of %d, %.1f s: %s %s", began.Format("15:04:05.000"), n+1, faults, time.Since(began).Seconds(), victim, deck[0].name)
		w.counts["faults: "+deck[0].name]++
		deck = deck[1:]
	}
	w.counts["evictions"] = c.Failover().Count
	w.finish()
	for _, what := range slices.Sorted(maps.Keys(w.counts)) {
		t.Logf("%7d %s", w.counts[what], what)
	}
}

// queueWorld is the cluster of TestQueueFaults.
type queueWorld struct {
	*memberWorld
	feed   *feed
	keyed  *feed
	counts map[string]int
}

func (w *queueWorld) start(seed int) {
	w.create(queueTopic, queuePartitions)
	w.create(keyedTopic, queuePartitions)
	for _, group := range slices.Concat(queueGroups, orderedGroups) {
		w.createQueue(group)
	}
	w.backOff("patient", 50, 300, 300, 4000) // the last wait outlasts the change of a leader
	w.backOff("ordered", 50, 50, 50, 3000)
	w.configure("ordered", "gracchus.order=key", "gracchus.prefetch=auto", "share.isolation.level=read_committed")
	w.configure("ordered-3", "gracchus.order=key", "gracchus.prefetch=3", "share.isolation.level=read_committed")
	for _, p := range w.programs {
		for _, group := range orderedGroups {
			p.start(role{group: group, topic: keyedTopic, mode: "share"})
		}
		for _, group := range queueGroups {
			p.start(role{group: group, topic: queueTopic, mode: "share"})
			p.start(role{group: group, topic: queueTopic, mode: "share-limit"})
		}
	}
	w.feed = w.startFeed(queueTopic, queuePartitions, mixedTasks()...)
	w.keepUp(w.feed, queueGroups...)
	w.keyed = w.startKeyedFeed(keyedTopic, seed)
	w.keepUpInOrder(w.keyed, orderedGroups...)
	for _, p := range w.programs {
		w.awaitWorking(p)
	}
	w.awaitInSync()
}

// mixedTasks returns tasks for a feed. Each kind occurs, and most jobs succeed at once.
func mixedTasks() []string {
	tasks := slices.Repeat([]string{"accept"}, 50)
	tasks[5], tasks[6], tasks[15], tasks[25], tasks[35], tasks[45] = "retry", "retry", "reject", "renew", "retry", "poison"
	return tasks
}

// createQueue lets a group begin at the earliest offsets, and gives it the dead letter topic dlq.GROUP.
func (w *memberWorld) createQueue(group string) {
	w.create("dlq."+group, 2, "errors.deadletterqueue.group.enable=true", "message.timestamp.type=LogAppendTime")
	w.configure(group, "share.auto.offset.reset=earliest", "errors.deadletterqueue.topic.name=dlq."+group, "errors.deadletterqueue.copy.record.enable=true")
}

// backOff sets the waits of a group in milliseconds, and lets its book check them.
func (w *memberWorld) backOff(group string, waits ...int64) {
	w.journal.group(group).jobs.waits = waits
	w.configure(group, "gracchus.retry.backoff.ms="+strings.ReplaceAll(strings.Trim(fmt.Sprint(waits), "[]"), " ", ","))
}

// awaitWorking waits until a member of a program has acknowledged more records.
func (w *queueWorld) awaitWorking(p *program) {
	w.t.Helper()
	records := func() (n int) {
		for _, m := range p.members {
			n += m.state().records
		}
		return n
	}
	w.journal.read(w.t)
	before := records()
	w.await(p.library+" acknowledges records", func() bool { return records() > before })
}

// queueFault is a kind of fault. cause causes it and ends it, and returns whom it has hit.
type queueFault struct {
	name  string
	cause func() (victim string)
}

// faults returns each kind of fault once. The first five are those of the short form.
func (w *queueWorld) faults() []queueFault {
	type broker = harness.Member
	kill, pause, resume := func(m *broker) { m.Kill() }, func(m *broker) { m.Pause() }, func(m *broker) { m.Resume() }
	isolate := func(m *broker) { m.CutFromZooKeeper(); m.CutFromPeers() }
	first := []queueFault{
		w.ofBroker("is killed and replaced", kill, (*broker).Start),
		w.ofBroker("is killed", kill, (*broker).Start),
		w.ofBroker("is cut from ZooKeeper and its peers, and replaced", isolate, (*broker).Heal),
		w.ofWorkers("are killed", (*program).restart),
		w.ofWorkers("hang until their locks expire", func(p *program) { p.Pause(); time.Sleep(queueLock + 200*time.Millisecond); p.Resume() }),
	}
	rest := []queueFault{
		first[1], first[3],
		w.ofBroker("is paused and replaced", pause, resume),
		w.ofBroker("is paused", pause, resume),
		w.ofBroker("is stopped", func(m *broker) { m.Terminate(time.Minute) }, (*broker).Start),
		w.ofBroker("loses its session", (*broker).ExpireSession, func(*broker) {}),
		w.ofBroker("is cut from its peers", (*broker).CutFromPeers, (*broker).Heal),
		w.ofBroker("is cut from clients", (*broker).CutFromClients, (*broker).Heal),
		{"are all killed", func() string { w.restartAll(); return "the brokers" }},
		w.ofWorkers("leave and join", func(p *program) {
			old := p.members
			stopMembers(w.t, old...)
			for _, m := range old {
				p.start(m.role)
			}
		}),
	}
	for _, some := range [][]queueFault{first, rest} {
		w.random.Shuffle(len(some), func(i, j int) { some[i], some[j] = some[j], some[i] })
	}
	return append(first, rest...)
}

// ofBroker returns a fault of a broker that leads a partition that the groups need. It ends after less than a
// second. If the name ends with "replaced", this second begins when other brokers have taken over.
func (w *queueWorld) ofBroker(name string, do, undo func(*harness.Member)) queueFault {
	return queueFault{name, func() string {
		topics := []string{queueTopic, keyedTopic, keyedTopic, shareStateTopic, shareStateTopic, offsetsTopic, "dlq.plain", "dlq.ordered"}
		topic, partition, lasts := topics[w.random.IntN(len(topics))], w.random.IntN(6), time.Duration(w.random.Int64N(int64(time.Second)))
		var leader int32
		w.await(topic+" has a leader", func() bool {
			if m := describe(w.t.Context(), w.client, topic); m != nil && len(m.Topics[0].Partitions) > 0 {
				leader = m.Topics[0].Partitions[partition%len(m.Topics[0].Partitions)].Leader
			}
			return leader > 0
		})
		victim := w.cluster.Member(int(leader))
		do(victim)
		if strings.HasSuffix(name, "replaced") {
			w.awaitTakeOver(victim.ID)
		}
		time.Sleep(lasts)
		undo(victim)
		return fmt.Sprintf("broker %d, a leader of %s,", victim.ID, topic)
	}}
}

func (w *queueWorld) ofWorkers(name string, do func(*program)) queueFault {
	return queueFault{name, func() string {
		p := w.programs[w.random.IntN(len(w.programs))]
		w.awaitWorking(p)
		do(p)
		return "the workers of " + p.library
	}}
}

func (w *queueWorld) restartAll() {
	for _, step := range []func(*harness.Member){func(m *harness.Member) { m.Kill() }, (*harness.Member).Launch, (*harness.Member).Await} {
		for _, m := range w.cluster.Members {
			step(m)
		}
	}
}

// finish lets the groups finish all records. Then it kills all brokers: a new worker must get only new records.
func (w *queueWorld) finish() {
	t := w.t
	w.feed.end(t)
	w.keyed.end(t)
	w.await("no transaction is open", func() bool {
		stable, err := w.admin.ListCommittedOffsets(w.soon(), keyedTopic)
		all, allErr := w.admin.ListEndOffsets(w.soon(), keyedTopic)
		return errors.Join(err, allErr, stable.Error(), all.Error()) == nil && reflect.DeepEqual(stable.Offsets(), all.Offsets())
	})
	w.awaitNoLag(queueTopic, queuePartitions, queueGroups...)
	w.awaitNoLag(keyedTopic, queuePartitions, orderedGroups...)
	stopMembers(t, w.members()...)
	w.restartAll()
	w.awaitInSync()
	for p := range int32(queuePartitions) {
		w.feed.done(w.client.ProduceSync(within(t, time.Minute), &kgo.Record{Topic: queueTopic, Partition: p, Value: []byte("accept last")}).First())
	}
	w.feed.end(t)
	for _, group := range queueGroups {
		w.programs[len(w.programs)-1].start(role{group: group, topic: queueTopic, mode: "share"})
	}
	w.awaitNoLag(queueTopic, queuePartitions, queueGroups...)
	stopMembers(t, w.members()...)
	for _, group := range queueGroups {
		book := w.journal.group(group).queue
		book.checkLetters(w.feed.sent, readTopic(t, w.cluster, "dlq."+group, kgo.ReadUncommitted()))
	}
	records, committed := readTopic(t, w.cluster, keyedTopic, kgo.ReadCommitted()), map[place]string{}
	for _, r := range records {
		committed[place{partitionName(r.Topic, r.Partition), r.Offset}] = string(r.Value)
	}
	for _, group := range orderedGroups {
		book, letters := w.journal.group(group), readTopic(t, w.cluster, "dlq."+group, kgo.ReadUncommitted())
		book.queue.checkLetters(committed, letters)
		book.jobs.checkOrder(records, letters)
	}
	for _, book := range w.journal.groups {
		for what, n := range book.queue.counts {
			w.counts[what] += n
		}
	}
	w.journal.read(t)
}
