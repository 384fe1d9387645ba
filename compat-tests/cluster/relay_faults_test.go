package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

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
	o := harness.ClusterOptions{Properties: []string{
		"replica.lag.time.max.ms=3000", "min.insync.replicas=2", "log.segment.delete.delay.ms=500", "auto.create.topics.enable=false",
		"leader.imbalance.check.interval.seconds=5", "leader.imbalance.per.broker.percentage=0",
		"transaction.state.log.num.partitions=1", "transaction.state.log.replication.factor=3", "transaction.state.log.min.isr=2",
		"log.flush.interval.messages=1", // for the state of transactions; the other topics have their own setting
	}}
	w := &relayWorld{faultyCluster: startFaultyCluster(t, o)}
	for done := 0; done < faults && !t.Failed(); done += roundFaults {
		w.round(done, min(done+roundFaults, faults), faults)
	}
	w.logCounts()
}

// relayWorld is the cluster of TestRelayFaults.
type relayWorld struct {
	*faultyCluster
	topics relayTopics
}

// round creates topics, and causes the faults from number from up to number to.
func (w *relayWorld) round(from, to, of int) {
	t := w.t
	w.topics, w.durable = newRelayTopics(from), from/roundFaults%2 == 1
	w.watched = w.topics.names()
	w.createTopics()
	w.awaitInSync()
	// The longest timers are due near the end, but not before the relay has moved them.
	load := startRelayLoad(t, w.cluster, w.topics, w.random.Uint64(), max(time.Duration(to-from)*4*time.Second, 15*time.Second))
	var deck []brokerFault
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
	upTo(time.Minute).Until(t, "the log start has moved", func() bool { return lowestStart(t, w.client, w.topics.relay) > 0 })
	w.finish(load)
	if _, err := kadm.NewClient(w.client).DeleteTopics(within(t, time.Minute), w.topics.names()...); err != nil {
		t.Fatal(err)
	}
}

func (w *relayWorld) createTopics() {
	flush := w.flushSetting()
	spread := [][]int32{{1, 2, 3}, {2, 3, 1}, {3, 1, 2}}
	n := w.topics
	// With LogAppendTime, the time of a forwarded record does not depend on what the relay says.
	for i, topic := range []string{n.europe, n.checks, n.failed, n.witness} {
		createAssigned(w.t, w.client, topic, spread[(i+2)%3:][:1], flush, "message.timestamp.type=LogAppendTime")
	}
	createAssigned(w.t, w.client, n.orders, spread, flush)
	createAssigned(w.t, w.client, n.relay, spread[:relayPartitions], flush, "segment.bytes=1048576",
		".enable=true", ".failed.topic="+n.failed, ".check.topic="+n.checks, ".check.max=100000",
		fmt.Sprintf(".check.backoff.ms=%d,%[1]d,%[1]d,2000", checkBackoff.Milliseconds()),
		".route."+n.orders+"=order.#", ".route."+n.europe+"=*.eu | region:eu")
}

// finish ends a load, and checks what the relay has made of its messages.
func (w *relayWorld) finish(load *relayLoad) {
	load.finish()
	awaitRelay(w.t, w.brokers, w.topics.relay, relayPartitions, "nothing is pending", relayReport.idle)
	load.stopInstance()
	w.check(load.book)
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
		t.Logf("%s: %d messages, %d forwarded records, %d checks, %d failed records, %d errors",
			name, len(book.messages), len(found.orders)+len(found.europe), len(found.checks), len(found.failed), len(wrong))
		w.counts["forwarded records at "+name] += len(found.orders) + len(found.europe)
		w.counts["checks at "+name] += len(found.checks)
	}
	for _, m := range book.messages {
		w.counts["messages"]++
		w.counts["messages: "+m.kind()]++
	}
}
