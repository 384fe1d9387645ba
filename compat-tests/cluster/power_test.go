package cluster

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestPowerFailures cuts the power of all brokers and of ZooKeeper under load. Each disk keeps a different part of what was not
// synced. Hosts and clients return in any order, and some clients restart. Sometimes the power fails again during the recovery.
// The clients are five groups, two queues, a producer, and four transactional producers. The producer also feeds a relay topic.
// power_book_test.go has the rules.
//
// The test needs the right to mount file systems. CLUSTER_FAULTS is the number of failures (default 2). CLUSTER_SEED repeats
// the random choices.
func TestPowerFailures(t *testing.T) {
	failures := harness.FromEnvironment(t, "CLUSTER_FAULTS", 2)
	seed := harness.FromEnvironment(t, "CLUSTER_SEED", int(rand.Int32()))
	t.Logf("CLUSTER_SEED=%d", seed)
	for name, c := range map[string]struct {
		brokers int
		mayLose bool
	}{"one broker": {1, false}, "three brokers": {3, false}, "not durable": {1 + seed%2*2, true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := startPowerWorld(t, c.brokers, c.mayLose, rand.New(rand.NewPCG(uint64(seed), uint64(c.brokers))))
			w.check()
			w.site.sync() // the groups must keep their first offsets
			for n := 1; n <= failures && !t.Failed(); n++ {
				t.Logf("%s failure %d of %d", time.Now().Format("15:04:05.000"), n, failures)
				w.fail()
				if w.random.IntN(5) == 0 {
					w.counts["further failures during a recovery"]++
					w.fail()
				}
				w.site.awaitReady()
				w.check()
			}
			w.logCounts()
			if c.mayLose && failures >= 10 && len(w.book.lost) == 0 {
				t.Error("no record was lost, so the test shows nothing")
			}
		})
	}
}

// The topics of TestPowerFailures.
const (
	eventsTopic    = "events"
	paymentsTopic  = "payments" // for transactions
	syncedTopic    = "synced"   // for transactions, with flush.messages=1
	originalsTopic = "originals"
	forwardedTopic = "forwarded" // the target of the relay topic "originals"

	powerPartitions = 2
)

type powerWorld struct {
	t       *testing.T
	random  *rand.Rand
	site    *poweredSite
	book    *powerBook
	topics  []string
	writers []*powerWriter
	readers *readers
	counts  map[string]int

	allowsNoLoss bool // no report excuses a loss
}

func startPowerWorld(t *testing.T, brokers int, mayLose bool, random *rand.Rand) *powerWorld {
	// A failure can take the record with which a member has left. Its successor then waits for the end of that session.
	site := startPoweredSite(t, brokers, "group.min.session.timeout.ms=1000", fmt.Sprint("group.share.session.timeout.ms=", quickSession.Milliseconds()),
		fmt.Sprint("gracchus.durable=", !mayLose), "gracchus.log.journal.bytes=1048576") // small, so that failures hit its trims too
	w := newPowerWorld(t, site, random)
	w.allowsNoLoss = !mayLose
	w.createTopic(syncedTopic, "flush.messages=1")
	for _, name := range []string{"java", "franz", "librdkafka", "sarama", "kcat"} {
		w.readers.add(&reader{group: name, client: name, topics: []string{eventsTopic, paymentsTopic, syncedTopic}, quick: true}, powerPartitions)
	}
	for _, name := range []string{"java-queue", "franz-queue"} {
		w.readers.add(&reader{group: name, client: name, topics: []string{eventsTopic}, quick: true}, powerPartitions)
	}
	w.readers.start(w.readers.all...)
	w.writers = startWriters(t, site.cluster.Addrs(), w.book, random, newPowerWriters())
	return w
}

// newPowerWorld creates the topics that TestDamagedDisks has too.
func newPowerWorld(t *testing.T, site *poweredSite, random *rand.Rand) *powerWorld {
	w := &powerWorld{t: t, random: random, site: site, book: newPowerBook(), counts: map[string]int{}}
	w.readers = startReaders(t, site.cluster.Addrs())
	w.createTopic(eventsTopic)
	w.createTopic(paymentsTopic)
	w.createTopic(forwardedTopic)
	w.createTopic("failed")
	// The checks read all originals. A relay deletes finished segments, and a repair finishes a segment of any size.
	w.createTopic(originalsTopic, ".enable=true", ".failed.topic=failed", ".route."+forwardedTopic+"=#",
		"segment.bytes=1073741824", "file.delete.delay.ms=86400000")
	return w
}

func (w *powerWorld) createTopic(topic string, settings ...string) {
	var replicas [][]int32
	for range powerPartitions {
		var ids []int32
		for _, i := range w.random.Perm(len(w.site.cluster.Members)) {
			ids = append(ids, int32(i+1))
		}
		replicas = append(replicas, ids)
	}
	createAssigned(w.t, w.readers.admin, topic, replicas, settings...)
	w.topics = append(w.topics, topic)
}

// fail causes one power failure, and starts everything again. The brokers need not be ready when it returns.
func (w *powerWorld) fail() {
	var steps []func()
	// A reader could not leave its group while the brokers are away. So those that restart stop before the failure.
	if w.book.isChecked() {
		restarted := slices.DeleteFunc(slices.Clone(w.readers.all), func(r *reader) bool {
			return w.random.IntN(3) > 0 || r.client == "kcat" // after SIGTERM, kcat commits what it gets without printing it
		})
		w.readers.stop(restarted...)
		for _, r := range restarted {
			steps = append(steps, func() { w.readers.start(r) })
		}
	}
	w.site.writeBack(w.random, time.Duration(200+w.random.IntN(600))*time.Millisecond)
	w.site.cutPower()
	w.book.noteFailure()

	w.readers.pause()
	for _, name := range slices.Sorted(maps.Keys(w.readers.programs)) {
		steps = append(steps, w.readers.programs[name].Resume)
	}
	for _, writer := range w.writers {
		if w.random.IntN(2) == 0 {
			writer.stop()
			steps = append(steps, writer.start)
		}
	}
	// Brokers take longer to start than clients. So half of the clients wait for them, to get every order.
	early := w.site.boots()
	var late []func()
	for _, step := range steps {
		if w.random.IntN(2) == 0 {
			early = append(early, step)
		} else {
			late = append(late, step)
		}
	}
	w.inAnyOrder(early)
	if w.random.IntN(4) > 0 {
		w.site.awaitReady()
	}
	w.inAnyOrder(late)
}

func (w *powerWorld) inAnyOrder(steps []func()) {
	for _, i := range w.random.Perm(len(steps)) {
		time.Sleep(time.Duration(w.random.IntN(80)) * time.Millisecond)
		steps[i]()
	}
}

// powerPatience limits each wait for a recovery. It is shorter than the timeout of a transaction, so no transaction may wait for that.
const powerPatience = 50 * time.Second

// check waits until all clients work again, and applies the rules. The load goes on meanwhile.
func (w *powerWorld) check() {
	t := w.t
	upTo(powerPatience).UntilNil(t, "all producers go on", func() error {
		require(t, "a producer stays fenced", w.book.checkFencing())
		return w.book.checkProgress(w.writers)
	})
	sent := w.book.snapshot()
	logs := w.readLogs(func(logs *powerLogs) error { return logs.checkHasLatest(sent) })
	reports := w.takeReports()
	if w.allowsNoLoss && len(reports) > 0 {
		t.Errorf("%d losses are reported, such as %+v", len(reports), reports[0])
		reports = nil
	}
	w.complain(w.book.judge(sent, logs, reports))
	w.checkReaders(logs)
	w.counts["reports"] += len(reports)
}

func (w *powerWorld) checkReaders(logs *powerLogs) {
	for _, r := range w.readers.all {
		upTo(powerPatience).UntilNil(w.t, r.group+" has all records", func() error {
			w.readers.readJournal()
			return logs.checkDelivered(r)
		})
		w.complain(w.book.checkCommitted(r.group, r.got))
		r.got = nil
	}
}

func (w *powerWorld) complain(wrong []string) {
	w.t.Helper()
	for _, text := range wrong[:min(len(wrong), 20)] {
		w.t.Error(text)
	}
}

// readLogs reads all topics from their beginnings, until checkComplete succeeds and it has the forwarded records.
func (w *powerWorld) readLogs(checkComplete func(*powerLogs) error) *powerLogs {
	consumer := client(w.t, w.site.cluster.Addrs(), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(100*time.Millisecond),
		kgo.ConsumeTopics(w.topics...))
	defer consumer.Close()
	logs := newPowerLogs()
	readUntil := func(what string, check func() error) {
		ctx := within(w.t, powerPatience)
		for err := check(); err != nil; err = check() {
			if ctx.Err() != nil {
				w.t.Errorf("not within %v: %s: %v", powerPatience, what, err)
				return
			}
			consumer.PollFetches(ctx).EachRecord(logs.add)
		}
	}
	readUntil("all that must have survived can be read", func() error { return checkComplete(logs) })
	originals := maps.Clone(logs.counts[originalsTopic])
	readUntil("each original is forwarded", func() error { return logs.checkForwarded(originals) })
	return logs
}

// lossReport is a row of "gracchus cluster losses".
type lossReport struct {
	Kind, Topic, TransactionalID string
	Partition                    int32
	From, To                     int64
}

// takeReports does what an operator does: if doctor warns of losses, it lists them. Then it acknowledges them, so that they
// cannot excuse a later loss.
func (w *powerWorld) takeReports() []lossReport {
	type problem struct{ Check string }
	var diagnosis struct{ Problems []problem }
	w.runJSON(&diagnosis, "doctor")
	warnsOf := func(check string) bool { return slices.Contains(diagnosis.Problems, problem{check}) }
	if warnsOf("offset-beyond-end") {
		w.t.Error("doctor finds a group whose offset is beyond the end of a log")
	}
	if !warnsOf("lost-records") && !warnsOf("incomplete-transaction") {
		return nil
	}
	var list struct {
		ID     string
		Losses []lossReport
	}
	upTo(powerPatience).UntilNil(w.t, "the losses are acknowledged", func() error {
		w.runJSON(&list, "cluster", "losses")
		// This fails if a further report has arrived.
		if said, err := runCommand(w.t, w.site.cluster.Member(1), "cluster", "losses", "--acknowledge", list.ID); err != nil {
			return fmt.Errorf("%w: %s", err, said)
		}
		return nil
	})
	return list.Losses
}

func (w *powerWorld) runJSON(result any, args ...string) {
	w.t.Helper()
	args = append(args, "--json", "--bootstrap-server", strings.Join(w.site.cluster.Addrs(), ","))
	said, err := exec.CommandContext(within(w.t, time.Minute), harness.Binary(w.t), args...).Output()
	if len(said) == 0 { // with findings, doctor has an exit code too
		require(w.t, args, err)
	}
	require(w.t, args, json.Unmarshal(said, result))
}

func (w *powerWorld) logCounts() {
	maps.Copy(w.counts, w.book.counts())
	for _, what := range slices.Sorted(maps.Keys(w.counts)) {
		w.t.Logf("%7d %s", w.counts[what], what)
	}
}
