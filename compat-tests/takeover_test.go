package compat

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestTakeOver runs Kafka 3.9.2 and Gracchus in turn with the same data directories and znodes.
// Each turn checks everything that earlier turns wrote, continues with the same producer, and
// writes more. TAKEOVER_ROUNDS is the number of rounds.
func TestTakeOver(t *testing.T) {
	t.Parallel()
	rounds := harness.FromEnvironment(t, "TAKEOVER_ROUNDS", 2)
	for _, mode := range []struct {
		name  string
		clean bool
	}{{"clean stops", true}, {"kill -9", false}} {
		t.Run(mode.name, func(t *testing.T) {
			t.Parallel()
			takeOver(t, harness.Options{ZooKeeper: harness.ZooKeeper(t)}, 2*rounds, mode.clean, new(asideFile).turn)
		})
	}
}

// takeOver runs both in turn, and begins with Kafka. Each turn also calls more.
func takeOver(t *testing.T, o harness.Options, turns int, clean bool, more func(*testing.T, *harness.Broker)) {
	dir := t.TempDir()
	o.Dirs = []string{filepath.Join(dir, "a"), filepath.Join(dir, "b")}
	o.Properties = append(o.Properties, sessionTimeout(clean), "log.segment.delete.delay.ms=1000")
	zookeeper := o.ZooKeeper
	tools := startTools(t)
	l := &ledger{topics: map[string]*written{}}
	for turn := range turns {
		who, start := "Kafka", harness.StartKafka
		if turn%2 == 1 {
			who, start = "Gracchus", ours()
		}
		if !t.Run(fmt.Sprintf("turn %d, %s", turn+1, who), func(t *testing.T) {
			waitForSession(t, zookeeper)
			b := start(t, o)
			l.turn(t, b)
			more(t, b)
			if clean || turn == turns-1 {
				b.StopCleanly(t)
				dumpLogSegments(t, tools, o.Dirs)
			} else {
				b.Kill()
			}
		}) {
			return
		}
	}
}

// sessionTimeout returns the property for a broker that stops cleanly or is killed. The session of a killed broker
// delays the next start, so it is short. Otherwise it is long, because a JVM may stall on a busy machine.
func sessionTimeout(clean bool) string {
	if clean {
		return "zookeeper.session.timeout.ms=18000"
	}
	return "zookeeper.session.timeout.ms=6000"
}

// ours starts Gracchus, or Kafka to check the test itself.
func ours() func(harness.TB, harness.Options) *harness.Broker {
	if os.Getenv("COMPAT_TARGETS") == "kafka" {
		return harness.StartKafka
	}
	return harness.StartGracchus
}

// ledger has the expected contents of the brokers.
type ledger struct {
	turns     int
	clusterID string
	topics    map[string]*written
	producer  *rawProducer
	deleted   []string
}

// written describes a topic. Its records go to the partitions in turn.
type written struct {
	id         kadm.TopicID
	partitions int
	count      int
}

const producerTopic = "take-producer"

// turn checks all contents and adds to them.
func (l *ledger) turn(t *testing.T, b *harness.Broker) {
	l.turns++
	if l.turns == 1 {
		for _, codec := range codecs {
			l.create(t, b, "take-"+codec, 2)
		}
		l.create(t, b, producerTopic, 1)
	}
	l.check(t, b)
	for _, codec := range codecs {
		l.write(t, b, "take-"+codec, franz(t, b, kgo.ProducerBatchCompression(franzCodecs[codec]), kgo.ProducerBatchMaxBytes(16<<10)), 200)
	}
	l.continueProducing(t, bareClient(t, b))

	// Delete the topic that the previous broker created for this, and create one for the next
	// broker.
	for _, topic := range slices.Sorted(maps.Keys(l.topics)) {
		if strings.HasPrefix(topic, "take-doomed") {
			l.delete(t, b, topic)
		}
	}
	doomed := fmt.Sprintf("take-doomed-%d", l.turns)
	l.create(t, b, doomed, 3)
	l.write(t, b, doomed, franz(t, b, kgo.ProducerBatchMaxBytes(16<<10)), 50)
	if l.turns == 2 { // add partitions to an existing topic
		if _, err := kadm.NewClient(franz(t, b)).UpdatePartitions(within(t, 30*time.Second), 2, producerTopic); err != nil {
			t.Fatalf("add partitions: %v", err)
		}
	}
	l.check(t, b)
	// Delete a topic at the very end, so the next broker may still find its files.
	brief := fmt.Sprintf("take-brief-%d", l.turns)
	l.create(t, b, brief, 2)
	l.write(t, b, brief, franz(t, b), 20)
	l.delete(t, b, brief)
}

func (l *ledger) create(t *testing.T, b *harness.Broker, topic string, partitions int) {
	t.Helper()
	createTopic(t, b, topic, int32(partitions), map[string]string{"segment.bytes": "65536", "index.interval.bytes": "1024"})
	topics, err := kadm.NewClient(franz(t, b)).ListTopics(within(t, 30*time.Second), topic)
	if err != nil || topics[topic].ID == (kadm.TopicID{}) {
		t.Fatalf("%s has no topic id, error %v", topic, err)
	}
	l.topics[topic] = &written{id: topics[topic].ID, partitions: partitions}
}

func (l *ledger) delete(t *testing.T, b *harness.Broker, topic string) {
	t.Helper()
	admin := kadm.NewClient(franz(t, b))
	if gone, err := admin.DeleteTopics(within(t, 30*time.Second), topic); err != nil || gone.Error() != nil {
		t.Fatalf("deletion of %s: errors %v and %v", topic, err, gone.Error())
	}
	poller.Until(t, topic+" is gone", func() bool {
		topics, err := admin.ListTopics(within(t, 10*time.Second))
		return err == nil && !topics.Has(topic)
	})
	delete(l.topics, topic)
	l.deleted = append(l.deleted, topic)
}

func (l *ledger) write(t *testing.T, b *harness.Broker, topic string, client *kgo.Client, n int) {
	t.Helper()
	w := l.topics[topic]
	produce(t, client, topic, w.partitions, w.count, w.count+n)
	w.count += n
	client.Close()
}

// continueProducing continues with the producer id and sequence numbers of the previous turn.
func (l *ledger) continueProducing(t *testing.T, client *kgo.Client) {
	t.Helper()
	const size = 10
	w := l.topics[producerTopic]
	if l.producer == nil {
		l.producer = newRawProducer(t, client)
	} else {
		// Send the last batch of the previous turn again. The broker must acknowledge it without
		// writing it.
		code, offset := l.producer.send(t, client, producerTopic, l.producer.next-size, w.count-size, w.count)
		if code != 0 || offset != int64(w.count-size) {
			t.Fatalf("the last batch again: error code %d, offset %d; want offset %d", code, offset, w.count-size)
		}
		const outOfOrderSequence = 45
		if code, _ := l.producer.send(t, client, producerTopic, l.producer.next+1, w.count, w.count+1); code != outOfOrderSequence {
			t.Fatalf("a batch after a gap: error code %d, want %d", code, outOfOrderSequence)
		}
	}
	for range 7 {
		code, offset := l.producer.send(t, client, producerTopic, l.producer.next, w.count, w.count+size)
		if code != 0 || offset != int64(w.count) {
			t.Fatalf("the next batch, sequence number %d: error code %d, offset %d; want offset %d", l.producer.next, code, offset, w.count)
		}
		l.producer.next += size
		w.count += size
	}
}

// check reads every record of every topic. It also compares all other visible state of the
// cluster.
func (l *ledger) check(t *testing.T, b *harness.Broker) {
	t.Helper()
	admin := kadm.NewClient(franz(t, b))
	var meta kadm.Metadata
	poller.Until(t, "the broker knows and leads all topics", func() bool {
		var err error
		if meta, err = admin.Metadata(within(t, 30*time.Second)); err != nil {
			return false
		}
		for topic, w := range l.topics {
			there := meta.Topics[topic]
			if there.ID == (kadm.TopicID{}) || len(there.Partitions) < w.partitions {
				return false
			}
			for _, p := range there.Partitions {
				if p.Err != nil || p.Leader < 0 {
					return false
				}
			}
		}
		return true
	})
	if l.clusterID == "" {
		l.clusterID = meta.Cluster
	}
	if meta.Cluster != l.clusterID || l.clusterID == "" {
		t.Errorf("cluster id %q, want %q", meta.Cluster, l.clusterID)
	}
	for _, topic := range l.deleted {
		if meta.Topics.Has(topic) {
			t.Errorf("the deleted topic %s exists", topic)
		}
	}
	for topic, w := range l.topics {
		if got := meta.Topics[topic].ID; got != w.id {
			t.Errorf("%s has topic id %v, want %v", topic, got, w.id)
		}
		record := harness.MakeRecord
		if topic == producerTopic && l.producer != nil {
			record = l.producer.record
		}
		checkTopicIs(t, b, topic, w.partitions, w.count, record)
		ends, err := admin.ListEndOffsets(within(t, 30*time.Second), topic)
		for p := range w.partitions {
			want := int64((w.count + w.partitions - 1 - p) / w.partitions)
			if end, ok := ends.Lookup(topic, int32(p)); err != nil || !ok || end.Offset != want {
				t.Errorf("%s-%d ends at %d (%v), not %d", topic, p, end.Offset, err, want)
			}
		}
		// Look up the middle record by its timestamp.
		if w.count > 0 {
			middle := w.count / 2 / w.partitions * w.partitions
			at, err := admin.ListOffsetsAfterMilli(within(t, 30*time.Second), record(middle).Timestamp, topic)
			if found, ok := at.Lookup(topic, 0); err != nil || !ok || found.Offset != int64(middle/w.partitions) {
				t.Errorf("%s-0 at the time of record %d: %+v %v, want offset %d", topic, middle, found, err, middle/w.partitions)
			}
		}
		configs, err := admin.DescribeTopicConfigs(within(t, 30*time.Second), topic)
		if err != nil || len(configs) != 1 || !slices.ContainsFunc(configs[0].Configs, func(c kadm.Config) bool {
			return c.Key == "segment.bytes" && c.MaybeValue() == "65536"
		}) {
			t.Errorf("%s lost its segment.bytes, error %v", topic, err)
		}
	}
}

// dumpLogSegments checks every file of every log with Kafka's own tool.
func dumpLogSegments(t *testing.T, tools *tools, dirs []string) {
	t.Helper()
	var files []string
	for _, dir := range dirs {
		for _, pattern := range []string{"*.log", "*.index", "*.timeindex", "*.snapshot"} {
			found, err := filepath.Glob(filepath.Join(dir, "*", pattern))
			if err != nil {
				t.Fatal(err)
			}
			for _, f := range found {
				if !strings.HasSuffix(filepath.Dir(f), "-delete") {
					files = append(files, f)
				}
			}
		}
	}
	if len(files) < 10 {
		t.Fatalf("%d files, want at least 10", len(files))
	}
	// After hours of torture there are too many files for a single run of the tool.
	const most, atOnce = 2000, 250
	if len(files) > most {
		rand.Shuffle(len(files), func(i, j int) { files[i], files[j] = files[j], files[i] })
		t.Logf("DumpLogSegments looks at %d of %d files", most, len(files))
		files = files[:most]
	}
	for some := range slices.Chunk(files, atOnce) {
		dumpSome(t, tools, some)
	}
}

func dumpSome(t *testing.T, tools *tools, files []string) {
	t.Helper()
	said := tools.dumpLogs(t, "--deep-iteration", "--files", strings.Join(files, ","))
	sane := runIndexCheck(t, tools, files)
	for _, complaint := range []string{"Mismatch", "mismatch", "Non-consecutive", "out of order", "Exception", "invalid", "isvalid: false", "failed", "Corrupt", "rror:"} {
		if i := strings.Index(said, complaint); i >= 0 {
			t.Errorf("DumpLogSegments reports an error: …%s…", said[max(0, i-300):min(len(said), i+300)])
		}
	}
	if strings.Count(said, "Dumping ") != len(files) {
		t.Errorf("DumpLogSegments read %d of %d files:\n%.2000s", strings.Count(said, "Dumping "), len(files), said)
	}
	for _, f := range files {
		if strings.HasSuffix(f, ".index") && !strings.Contains(sane, f+" passed sanity check.") && !strings.Contains(sane, f+" is empty.") {
			t.Errorf("Kafka's sanity check of %s failed", f)
		}
	}
}

func runIndexCheck(t *testing.T, tools *tools, files []string) string {
	t.Helper()
	indexes := slices.DeleteFunc(slices.Clone(files), func(f string) bool { return !strings.HasSuffix(f, ".index") })
	if len(indexes) == 0 {
		return ""
	}
	return tools.dumpLogs(t, "--index-sanity-check", "--files", strings.Join(indexes, ","))
}
