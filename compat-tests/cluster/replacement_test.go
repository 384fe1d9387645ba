package cluster

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/compat-tests/load"
)

// TestReplacement replaces the brokers of a cluster one after the other: Gracchus continues with the log
// directories of Kafka 3.9.2, and Kafka with those of Gracchus. The cluster begins with both kinds, so
// the coordinators of groups and transactions move between them in both directions. Meanwhile the
// clients of TestTransactions run, and groups of franz-go and sarama. The coordinators' topics are
// compacted all the time, and one transaction is open during each replacement. The test checks, besides
// what TestTransactions checks:
//
//   - The input has each record of its idempotent producer once.
//   - The groups process every record, and no acknowledged committed offset goes back.
//   - The topics keep their ids.
//
// CLUSTER_ROUNDS is how often each broker is replaced (default 1). From the second round on, some
// brokers are killed. With several rounds, a Java program also copies records in transactions.
// CLUSTER_SEED repeats a run.
func TestReplacement(t *testing.T) {
	rounds := harness.FromEnvironment(t, "CLUSTER_ROUNDS", 1)
	seed := harness.FromEnvironment(t, "CLUSTER_SEED", int(rand.Int32()))
	t.Logf("CLUSTER_SEED=%d", seed)
	w := newReplacements(t, seed, harness.ClusterOptions{Kafka: []int{1, 2}})
	finish := w.begin()
	if rounds > 1 {
		copier := startCopier(t, w.cluster, w.client, 20_000)
		defer copier.check()
	}
	w.ids = w.topicIDs(w.client)
	for round := range rounds {
		for _, m := range w.cluster.Members {
			w.restart(m, round > 0 && w.random.IntN(4) == 0, m.Replace)
			w.checkIDs()
		}
		w.settleAccounts()
		t.Logf("round %d of %d: %s", round+1, rounds, &w.book)
	}
	finish()
}

// replacements is the world of TestReplacement.
type replacements struct {
	*transactionWorld
	ids    map[string]string // the id of each topic
	groups []*consumers
	opened int // transactions that were open during a replacement
	// keepWorkers leaves the workers running when Kafka joins. Then it must not coordinate their transactions.
	keepWorkers bool
}

func newReplacements(t *testing.T, seed int, o harness.ClusterOptions, properties ...string) *replacements {
	t.Helper()
	segmentBytes := 100_000
	if !alwaysFullSpeed {
		segmentBytes = 20_000 // slow workers write less, and the cleaner needs rolled segments
	}
	w := &replacements{transactionWorld: newTransactionWorld(t, seed, o, append(properties,
		"auto.leader.rebalance.enable=false", "log.cleaner.backoff.ms=2000", "log.cleaner.min.cleanable.ratio=0", "log.segment.delete.delay.ms=1000",
		fmt.Sprint("offsets.topic.segment.bytes=", segmentBytes), fmt.Sprint("transaction.state.log.segment.bytes=", segmentBytes))...)}
	w.compacting, w.patience = true, 2*time.Minute // Kafka starts slowly on a busy machine
	w.groups = []*consumers{
		{name: "franz", topic: inputTopic, join: func(t *testing.T, g *consumers) func() {
			return joinFranz(t, w.cluster.Addrs(), g, kgo.CooperativeStickyBalancer())
		}},
		{name: "sarama", topic: inputTopic, join: func(t *testing.T, g *consumers) func() { return joinSarama(t, w.cluster.Addrs(), g) }},
	}
	return w
}

// begin starts all clients. The returned function ends them and checks what they have written and read.
func (w *replacements) begin() (finish func()) {
	t := w.t
	t.Helper()
	check := w.start(30 * time.Millisecond)
	var leave []func()
	for _, g := range w.groups {
		for range 2 {
			leave = append(leave, g.join(t, g))
		}
	}
	return func() {
		t.Helper()
		check()
		load.Check(t, []*load.Producer{w.producer}, readAll(t, w.cluster, inputTopic))
		for _, g := range w.groups {
			for p, end := range ends(t, w.client, inputTopic) {
				upTo(w.patience).Until(t, g.name+" has processed all records", func() bool {
					_, missing := g.missing(p, end)
					return !missing
				})
			}
			g.report(t)
		}
		for _, leave := range leave {
			leave()
		}
	}
}

// restart ends a broker, changes it, and starts it again on its log directories.
func (w *replacements) restart(m *harness.Member, kill bool, change func()) {
	t := w.t
	t.Helper()
	commit := w.open()
	from, began := m.Kind(), time.Now()
	w.rate.atFullSpeed(func() {
		if kill {
			m.Kill()
		} else {
			m.Terminate(time.Minute)
		}
	})
	ended := time.Since(began)
	change()
	if kill && m.Kind() != "Gracchus" { // it does not start while a killed broker is registered
		upTo(time.Minute).Until(t, "the broker is no longer registered", func() bool { return w.watches[0].unregistered(m.ID) })
	}
	m.Start()
	ready := time.Since(began)
	if m.Kind() != "Gracchus" && !w.keepWorkers {
		w.leaveVersion2()
	}
	upTo(w.patience).Until(t, "all replicas are in sync again", w.allInSync)
	synced := time.Since(began)
	mixed := mixed{t: t, cluster: w.cluster, client: w.client, admin: kadm.NewClient(w.client)}
	w.rate.atFullSpeed(func() {
		upTo(w.patience).Until(t, "the preferred replicas lead", mixed.electPreferred)
		commit()
	})
	w.awaitProgress()
	t.Logf("broker %d, %s instead of %s (killed: %v): it ended after %v, was ready after %v, in sync after %v, and transactions went on after %v",
		m.ID, m.Kind(), from, kill, ended.Round(time.Millisecond), ready.Round(time.Millisecond), synced.Round(time.Millisecond), time.Since(began).Round(time.Millisecond))
}

// leaveVersion2 restarts the workers that may use version 2 of transactions, as docs/guides/migrate.md asks, before
// Kafka leads anything. As both their coordinator and their leader, it could mix two transactions.
func (w *replacements) leaveVersion2() {
	for _, worker := range w.workers {
		if !worker.version1 {
			worker.retire(w.t)
			worker.start(w.t)
		}
	}
}

// checkIDs checks that all brokers know the topics by their ids.
func (w *replacements) checkIDs() {
	w.t.Helper()
	for i, c := range each(w.t, w.cluster) {
		if ids := w.topicIDs(c); !maps.Equal(ids, w.ids) {
			w.t.Errorf("broker %d has the topic ids %v, want %v", i+1, ids, w.ids)
		}
	}
}

// open begins a transfer between two accounts. The returned function completes and commits it.
func (w *replacements) open() (commit func()) {
	t := w.t
	t.Helper()
	w.opened++
	name := fmt.Sprint("open-", w.opened)
	c := client(t, w.cluster.Addrs(), kgo.TransactionalID(name), kgo.TransactionTimeout(5*time.Minute),
		kgo.MaxVersions(harness.Version1Transactions())) // a leader on Kafka 3.9 would not add a partition in version 2
	transfer := func(account int32, amount string) {
		t.Helper()
		r := &kgo.Record{Topic: accountsTopic, Partition: account, Key: []byte(name), Value: []byte(amount)}
		if err := c.ProduceSync(within(t, time.Minute), r).FirstErr(); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
	}
	if err := c.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	transfer(int32(w.opened%faultPartitions), "-7")
	return func() {
		t.Helper()
		transfer(int32((w.opened+1)%faultPartitions), "7")
		if err := c.EndTransaction(within(t, time.Minute), kgo.TryCommit); err != nil {
			t.Fatalf("commit of %s: %v", name, err)
		}
		w.book.note(transferring, "committed "+name+" 2")
		c.Close()
	}
}

// topicIDs returns the ids of all topics, as one broker knows them.
func (w *replacements) topicIDs(c *kgo.Client) map[string]string {
	w.t.Helper()
	ids := map[string]string{}
	upTo(20*time.Second).Until(w.t, "the broker knows all topics", func() bool {
		ctx, cancel := context.WithTimeout(w.t.Context(), 5*time.Second)
		defer cancel()
		topics, err := kadm.NewClient(c).ListTopicsWithInternal(ctx)
		if err != nil {
			return false
		}
		clear(ids)
		for name, topic := range topics {
			ids[name] = topic.ID.String()
		}
		return !slices.ContainsFunc([]string{inputTopic, outputTopic, accountsTopic, offsetsTopic, transactionsTopic}, func(name string) bool { return ids[name] == "" })
	})
	return ids
}
