package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/compat-tests/load"
)

const (
	offsetsTopic = "__consumer_offsets"

	groupSession   = 3 * time.Second
	groupRebalance = 3 * time.Second
	// regroup is the time limit for a group to read and commit again. It begins when the group's
	// partition and the partitions that it reads have leaders.
	regroup = groupSession + groupRebalance + 5*time.Second
	// astray is the time limit while clients can still connect to a replaced coordinator. It is paused,
	// or it has fenced itself and its link still accepts connections. Whenever a client's
	// request to it times out, the client asks a random broker for the coordinator. One of the three is
	// the old one, which does not answer.
	astray = 3 * regroup
)

// TestGroups runs consumer groups during random faults of their coordinators. The groups use
// franz-go, eager and cooperative, and sarama. One of the first two faults kills a coordinator.
// The other one pauses a coordinator until another broker has taken over. Just before a fault,
// members join or leave some of the groups. The test checks, during the faults and at the end:
//
//   - Every group processes every record. At the end all of them are committed.
//   - No acknowledged committed offset goes back or is lost.
//   - The log has no commit that a replaced coordinator accepted.
//   - A broker that is not the coordinator does not answer as one.
//   - The generation of acknowledged commits does not go back.
//   - Groups read and commit again within session timeout + rebalance timeout + 5 s. The limit is
//     three times as long if a replaced coordinator still misleads clients.
//   - A partition of __consumer_offsets never has two leaders in one epoch, and its replicas are
//     identical.
//
// CLUSTER_FAULTS is the number of faults (default 2). CLUSTER_SEED repeats a run.
func TestGroups(t *testing.T) {
	t.Parallel()
	faults := harness.FromEnvironment(t, "CLUSTER_FAULTS", 2)
	seed := harness.FromEnvironment(t, "CLUSTER_SEED", int(rand.Int32()))
	t.Logf("CLUSTER_SEED=%d", seed)
	w := &groupWorld{}
	w.rate = new(requestRate)
	w.world = world{t: t, random: rand.New(rand.NewPCG(uint64(seed), 1)), topic: "read"}
	w.cluster = harness.StartCluster(t, harness.ClusterOptions{Properties: []string{
		"replica.lag.time.max.ms=3000", "group.min.session.timeout.ms=1000",
		"offsets.topic.replication.factor=3", fmt.Sprintf("offsets.topic.num.partitions=%d", faultPartitions),
	}})
	w.client = client(t, w.cluster.Addrs(), kgo.RequestTimeoutOverhead(time.Second))
	create(t, w.client, w.topic, faultPartitions, 3, map[string]*string{"min.insync.replicas": text("2")})
	upTo(20*time.Second).Until(t, "the groups have a coordinator", func() bool { return w.coordinatorOf(groupKey, ledgerGroup) > 0 })

	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	var watching sync.WaitGroup
	for _, topic := range []string{w.topic, offsetsTopic} {
		watch := newWatch(t, w.cluster, w.rate, topic)
		w.watches = append(w.watches, watch)
		watching.Go(func() { watch.run(ctx) })
	}
	w.ledger = newLedger(t, w.cluster, w.rate)
	watching.Go(func() { w.ledger.run(ctx) })
	producer := newProducer(t, w.cluster, w.rate, 0, w.topic, 2*time.Millisecond)
	w.producers = []*load.Producer{producer}
	producing, enough := context.WithCancel(ctx)
	defer enough()
	var produced sync.WaitGroup
	produced.Go(func() { producer.Run(producing) })
	for _, g := range w.startGroups() {
		for range 2 {
			defer g.join(t, g)()
		}
	}
	w.committed("everything that is there at the beginning", 30*time.Second)
	for n, kind := range w.kinds(faults) {
		f := w.draw(kind)
		t.Logf("fault %d of %d, after %d records: %s", n+1, faults, load.Acknowledged(w.producers), f.name)
		w.inject(f)
	}

	enough()
	produced.Wait()
	for _, g := range w.groups {
		g.removeVisitor()
	}
	w.committed("everything that was produced", regroup)
	w.exact()
	upTo(time.Minute).Until(t, "all replicas are in sync", w.allInSync)
	stop()
	watching.Wait()
	for _, watch := range w.watches {
		watch.report()
	}
	all := readAll(t, w.cluster, offsetsTopic)
	checkReplicas(t, w.cluster, offsetsTopic, all)
	w.ledger.check(all[offsetsPartition(ledgerGroup)])
	for _, g := range w.groups {
		g.report(t)
	}
}

// groupWorld is the world of TestGroups.
type groupWorld struct {
	coordinatedWorld
	ledger    *ledger
	producers []*load.Producer
	groups    []*consumers
}

func (w *groupWorld) startGroups() []*consumers {
	franz := func(balancer kgo.GroupBalancer) joiner {
		return func(t *testing.T, g *consumers) func() { return joinFranz(t, w.cluster.Addrs(), g, balancer) }
	}
	w.groups = []*consumers{
		{name: "eager", topic: w.topic, join: franz(kgo.RangeBalancer())},
		{name: "cooperative", topic: w.topic, join: franz(kgo.CooperativeStickyBalancer())},
		{name: "sarama", topic: w.topic, join: func(t *testing.T, g *consumers) func() { return joinSarama(t, w.cluster.Addrs(), g) }},
	}
	return w.groups
}

// draw chooses a random group, and a fault of the given kind for its coordinator.
func (w *groupWorld) draw(kind string) fault {
	names := []string{"eager", "cooperative", "sarama", ledgerGroup}
	name := names[w.random.IntN(len(names))]
	of := "the coordinator of " + name
	all := onBroker(of, func(*world) *harness.Member { return w.coordinator(groupKey, name) })
	all = append(all, fault{
		name:  of + " is paused for a moment",
		cause: func(*world) int { m := w.coordinator(groupKey, name); m.Pause(); return m.ID },
		heal:  func(_ *world, victim int) { w.cluster.Member(victim).Resume() },
	})
	if i := slices.IndexFunc(all, func(f fault) bool { return f.name == of+" "+kind }); i >= 0 {
		return all[i]
	}
	return all[w.random.IntN(len(all))]
}

// inject causes a fault, ends it, and checks that the groups continue.
func (w *groupWorld) inject(f fault) {
	t := w.t
	t.Helper()
	for _, g := range w.groups {
		if w.random.IntN(2) == 0 {
			g.visit(t)
		}
	}
	victim := w.cause(f)
	if f.failOver && w.random.IntN(2) == 0 {
		limit := regroup
		if strings.Contains(f.name, "is cut from ZooKeeper") || strings.HasSuffix(f.name, "is paused") {
			limit = astray
		}
		t.Logf("  the groups get on after: %s", w.committed("everything that was there when others had taken over", limit))
	}
	time.Sleep(time.Duration(w.random.IntN(int(harness.SessionTimeout / 2))))
	w.ledger.doubt(victim)
	led := w.heal(f, victim)
	on := w.committed("everything that was there when the fault was over", regroup)
	knows := timeUntil(t, takeover, "the broker under fault knows what it coordinates", func() bool { return w.ledger.clear(victim) })
	synced := timeUntil(t, time.Minute, "all replicas are in sync again", w.allInSync)
	t.Logf("  after its end leaders everywhere in %v, the groups get on after: %s; replicas in sync %v later", led.Round(time.Millisecond), on, (knows + synced).Round(time.Millisecond))
}

// committed waits until all groups have committed all current records of the topic. It returns
// the time that each group needed.
func (w *groupWorld) committed(what string, limit time.Duration) string {
	w.t.Helper()
	there := w.ends()
	began, missing, took := time.Now(), "", make([]string, len(w.groups))
	defer func() {
		if w.t.Failed() {
			w.t.Log(missing)
		}
	}()
	upTo(limit).Until(w.t, "all groups have committed "+what, func() bool {
		all := true
		for i, g := range w.groups {
			if took[i] != "" {
				continue
			}
			behind := ""
			for p, at := range w.offsets(g) {
				if at < there[int32(p)] {
					behind = fmt.Sprintf("%s has committed %d of partition %d, which ended at %d", g.name, at, p, there[int32(p)])
				}
			}
			if behind != "" {
				all, missing = false, behind
			} else {
				took[i] = fmt.Sprintf("%s %v", g.name, time.Since(began).Round(time.Millisecond))
			}
		}
		return all
	})
	return strings.Join(took, ", ")
}

// ends returns the latest offsets of the topic. It waits until every leader can report them,
// because a new leader may first have to wait for its followers.
func (w *groupWorld) ends() (all map[int32]int64) {
	w.t.Helper()
	upTo(takeover).Until(w.t, "all leaders return end offsets", func() bool {
		bounded, cancel := context.WithTimeout(w.t.Context(), 2*time.Second)
		defer cancel()
		listed, err := kadm.NewClient(w.client).ListEndOffsets(bounded, w.topic)
		if err != nil || listed.Error() != nil {
			return false
		}
		all = map[int32]int64{}
		listed.Each(func(o kadm.ListedOffset) { all[o.Partition] = o.Offset })
		return len(all) == faultPartitions
	})
	return all
}

// offsets returns a group's committed offset of each partition, or −1 if it is unknown.
func (w *groupWorld) offsets(g *consumers) (all [faultPartitions]int64) {
	for p := range all {
		all[p] = -1
	}
	bounded, cancel := context.WithTimeout(w.t.Context(), 2*time.Second)
	defer cancel()
	found, err := kadm.NewClient(w.client).FetchOffsets(bounded, g.name)
	if err != nil {
		return all
	}
	found.Each(func(o kadm.OffsetResponse) {
		if o.Topic == w.topic && o.Err == nil {
			all[o.Partition] = o.At
		}
	})
	return all
}

// exact checks that every group has processed all records, and has committed exactly the end
// offsets.
func (w *groupWorld) exact() {
	w.t.Helper()
	there := w.ends()
	for _, g := range w.groups {
		for p, at := range w.offsets(g) {
			if at != there[int32(p)] {
				w.t.Errorf("%s has committed offset %d of partition %d, want the end, %d", g.name, at, p, there[int32(p)])
			}
			if at, ok := g.missing(int32(p), there[int32(p)]); ok {
				w.t.Errorf("%s has not processed the record at offset %d of partition %d", g.name, at, p)
			}
		}
	}
}
