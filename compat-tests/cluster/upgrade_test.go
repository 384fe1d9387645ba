package cluster

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestUpgrade replaces three brokers of the previous release one after the other, and then goes back in the same way. No client
// stops meanwhile, and each must make progress after each broker:
//
//   - The clients of TestReplacement: an idempotent producer, transactions, and classic groups.
//   - A consumer group with the new protocol, and a queue with retries and dead letters.
//   - The producers of a relay topic with routes, timers and half messages.
//
// At the end, their books must show that no acknowledged record is lost. CLUSTER_SEED repeats the random choices.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	seed := harness.FromEnvironment(t, "CLUSTER_SEED", int(rand.Int32()))
	t.Logf("CLUSTER_SEED=%d", seed)
	o := onPreviousRelease(t)
	o.Session = steadySession
	w := newReplacements(t, seed, o, memberProperties(3, "replica.fetch.backoff.ms=100")...)
	finishTransactions := w.begin()
	jobs := startJobLoad(t, w.cluster)
	defer jobs.describeFailure(jobs.feed, upgradedQueue)
	relay, messages := startRelayBeside(&w.world)
	w.ids = w.topicIDs(w.client)
	roll := func(binary string) {
		for _, m := range w.cluster.Members {
			const kill = false
			w.restart(m, kill, func() { m.UseBinary(binary) })
			w.checkIDs()
			jobs.awaitProgress()
			messages.awaitProgress()
		}
	}

	roll(harness.Binary(t))
	jobs.lead(3, queueTopic) // the previous release must accept assignments that this one has written
	roll(harness.Previous(t))

	relay.finish(messages)
	finishTransactions()
	jobs.finish()
}

// onPreviousRelease returns the options of three brokers of the previous release.
func onPreviousRelease(t *testing.T) harness.ClusterOptions {
	previous := harness.Previous(t)
	return harness.ClusterOptions{Brokers: 3, Binaries: map[int]string{1: previous, 2: previous, 3: previous}}
}

// startRelayBeside adds the topics and the load of TestRelayFaults to a cluster.
func startRelayBeside(w *world) (*relayWorld, *relayLoad) {
	const longestTimer = 30 * time.Second
	relay := &relayWorld{
		faultyCluster: &faultyCluster{world: *w, brokers: each(w.t, w.cluster), counts: map[string]int{}},
		topics:        newRelayTopics(0),
	}
	relay.createTopics()
	messages := startRelayLoad(w.t, w.cluster, relay.topics, w.random.Uint64(), longestTimer)
	messages.awaitProgress()
	return relay, messages
}

// The groups of jobLoad.
const upgradedQueue, upgradedGroup = "workers", "readers"

// jobLoad writes jobs to a topic. A queue and a consumer group with the new protocol read it.
type jobLoad struct {
	*memberWorld
	feed *feed
}

func startJobLoad(t *testing.T, c *harness.Cluster) *jobLoad {
	l := &jobLoad{memberWorld: newMemberWorld(t, c, c.Addrs(), "franz")}
	l.create(queueTopic, queuePartitions)
	l.createQueue(upgradedQueue)
	l.backOff(upgradedQueue, 50, 50, 50, 500)
	l.programs[0].start(role{group: upgradedQueue, topic: queueTopic, mode: "share"})
	l.programs[0].start(role{group: upgradedQueue, topic: queueTopic, mode: "share-limit"})
	l.programs[0].start(role{group: upgradedGroup, topic: queueTopic, mode: "uniform"})
	l.feed = l.startFeed(queueTopic, queuePartitions, mixedTasks()...)
	l.keepUp(l.feed, upgradedQueue)
	l.awaitProgress()
	return l
}

func (l *jobLoad) awaitProgress() {
	l.t.Helper()
	l.awaitFinishing(l.feed, upgradedQueue)
	l.awaitReading(l.feed, upgradedGroup)
}

// finish ends the feed. The group must have read each job, and the queue must have accepted it or written its dead letter.
func (l *jobLoad) finish() {
	l.t.Helper()
	l.feed.end(l.t)
	l.awaitCommitted(l.feed.produced(), upgradedGroup)
	l.awaitNoLag(queueTopic, queuePartitions, upgradedQueue)
	stopMembers(l.t, l.members()...)
	letters := readTopic(l.t, l.cluster, "dlq."+upgradedQueue, kgo.ReadUncommitted())
	book := l.journal.group(upgradedQueue).queue
	book.checkLetters(l.feed.sent, letters)
	l.journal.read(l.t)
	l.t.Log(book.counts)
}
