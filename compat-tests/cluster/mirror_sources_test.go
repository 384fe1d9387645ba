package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

var sourceKinds = []struct {
	name, mechanism string
	options         harness.ClusterOptions
}{
	{"Kafka-4.4", "SCRAM-SHA-256", harness.ClusterOptions{Kafka: []int{1}, Release: harness.NewestRelease}},
	{"Kafka-4.3", "SCRAM-SHA-256", harness.ClusterOptions{Kafka: []int{1}, Release: harness.KRaftRelease}},
	{"Kafka-3.9", "PLAIN", harness.ClusterOptions{Kafka: []int{1}}},
	{"Kafka-2.8", "SCRAM-SHA-256", harness.ClusterOptions{Kafka: []int{1}, Release: olderKafka}},
	{"Gracchus", "PLAIN", harness.ClusterOptions{}},
}

// TestMirrorSources lets three brokers follow each kind of source, over TLS and SASL. The source has each kind of
// topic, changes in each way, and is finally left with "mirror promote". scripts/test runs only Kafka 4.3.1.
func TestMirrorSources(t *testing.T) {
	t.Parallel()
	for _, kind := range sourceKinds {
		t.Run(kind.name, func(t *testing.T) {
			o := kind.options
			o.Brokers, o.Properties = 1, []string{"log.retention.hours=720", "message.max.bytes=3000000"}
			source := startSecuredSite(t, o, kind.mechanism)
			w := &sourceWorld{mirror: newMirror(source, startSite(t, harness.ClusterOptions{Brokers: 3}))}
			w.fillSource()
			if o.Release == olderKafka {
				w.addOldFormats()
			}
			w.firstCopy()
			w.checkReadOnly()
			w.changeSource()
			w.changeUnseen()
			w.checkNoSecret()
			w.restartTarget()
			w.promote()
		})
	}
}

// TestMirrorLostTail restarts a single source broker. One topic loses its last batch without a trace, and gets others before the
// mirror connects again. A Gracchus broker keeps its leader epoch, so only the bytes show the fork. The other topic goes on.
func TestMirrorLostTail(t *testing.T) {
	t.Parallel()
	for _, kind := range sourceKinds {
		t.Run(kind.name, func(t *testing.T) {
			o := kind.options
			o.Brokers = 1
			s := startSite(t, o)
			m, broker := newMirror(s, startSite(t, harness.ClusterOptions{Brokers: 1})), s.cluster.Member(1)
			write := func() {
				for range 2 {
					s.write(slices.Concat(newRecords("cut", 1, firstBatch), newRecords("whole", 1, firstBatch)), kgo.ProducerBatchCompression(kgo.NoCompression()))
				}
			}
			s.createTopic("cut", 1)
			s.createTopic("whole", 1)
			write()
			m.run("create", "--topics", ".*")
			m.awaitEqual("cut", "whole")
			before := m.target.read("cut")[0]

			broker.Remote.Cut()
			broker.Kill()
			cutWithoutTrace(t, broker, "cut")
			if broker.Kind() != "Gracchus" && !harness.IsKRaft(o.Release) {
				conn, registration := dialRegistration(t, broker)
				defer conn.Close()
				_ = conn.Delete(registration, -1) // as the end of its long session would; otherwise Kafka does not start
			}
			broker.Start()
			write()
			broker.Remote.Heal()
			m.awaitEqual("whole")
			m.awaitStopped(before, "diverged")
			m.run("failover")
			m.checkWritable("cut", before.committed...)
		})
	}
}

// TestMirrorRecreatedTopic creates topics again while the link stalls. Kafka 2.8 serves fetches only by name, and a new topic has
// the old leader epoch. So the open connection would get the records of the new topic without an error.
func TestMirrorRecreatedTopic(t *testing.T) {
	t.Parallel()
	o := harness.ClusterOptions{Brokers: 1, Kafka: []int{1}, Release: olderKafka, Properties: []string{"auto.create.topics.enable=false"}}
	s := startSite(t, o)
	m := newMirror(s, startSite(t, harness.ClusterOptions{Brokers: 1}))
	fill := func(topic string, batches int) {
		s.createTopic(topic, 1)
		for range batches {
			s.write(newRecords(topic, 1, firstBatch))
		}
	}
	fill("kept", 2)
	m.run("create", "--topics", ".*")
	for topic, batches := range map[string]int{"shorter": 1, "equal": 2, "longer": 3} {
		fill(topic, 2)
		m.awaitEqual(topic)
		before := m.target.read(topic)[0]

		s.onLinks((*harness.Link).Cut)
		stall := time.After(3 * time.Second) // the pending fetch ends, but the connection stays
		time.Sleep(time.Second)
		deleteTopic(t, s.client, topic)
		fill(topic, batches)
		<-stall
		s.onLinks((*harness.Link).Heal)
		s.write(slices.Concat(newRecords(topic, 1, firstBatch), newRecords("kept", 1, firstBatch)))
		m.awaitEqual("kept")
		require(t, topic+" has changed", checkCaughtUp(before, m.target.read(topic)[0]))
		m.awaitStopped(before, "source-replaced")
	}
	m.refused("source-replaced", "promote", "--still", "1s", "--wait", "2s")
}

// sourceWorld has the steps of TestMirrorSources.
type sourceWorld struct {
	*mirror
	topics  []string                    // those that follow until the end
	endOpen func(kgo.TransactionEndTry) // ends the open transaction
	veteran *kgo.Client                 // a producer that got its id from the target before the mirror began
}

var allCodecs = []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()}

// compactedSettings make the cleaner run all the time.
var compactedSettings = []string{"cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0.0001"}

// add creates a topic with a batch of each codec.
func (w *sourceWorld) add(topic string, codecs []kgo.CompressionCodec, settings ...string) {
	w.topics = append(w.topics, topic)
	w.source.createTopic(topic, 1, settings...)
	for _, codec := range codecs {
		w.source.write(newRecords(topic, 1, firstBatch), kgo.ProducerBatchCompression(codec))
	}
}

func (w *sourceWorld) fillSource() {
	s := w.source
	w.add("in.codecs", allCodecs)
	w.add("in.stamped", allCodecs, "message.timestamp.type=LogAppendTime", "compression.type=gzip")
	w.add("in.empty", nil)
	w.add("in.trimmed", allCodecs)
	s.trim("in.trimmed", 0, 13)
	w.add("in.emptied", allCodecs)
	s.trim("in.emptied", 0, 50)

	w.add("in.large", nil)
	s.write([]*kgo.Record{{Topic: "in.large", Value: make([]byte, 1_500_000)}}, kgo.ProducerBatchMaxBytes(2_000_000), kgo.ProducerBatchCompression(kgo.NoCompression()))
	s.set("in.large", "max.message.bytes", "10000")

	w.add("in.transactions", nil)
	s.begin(newRecords("in.transactions", 1, 3))(kgo.TryAbort)
	endFirst := s.begin(newRecords("in.transactions", 1, 3))
	w.endOpen = s.begin(newRecords("in.transactions", 1, 3))
	endFirst(kgo.TryCommit)

	w.add("in.compacted", allCodecs, compactedSettings...)
	s.begin(newRecords("in.compacted", 1, 3))(kgo.TryAbort)
	s.write([]*kgo.Record{{Topic: "in.compacted", Key: []byte("deleted"), Value: []byte("old")}, {Topic: "in.compacted", Key: []byte("deleted")}})
	s.awaitCompaction("in.compacted")

	for _, topic := range []string{"in.missing", "in.replaced", "in.conflict", "not.in.pattern"} {
		s.createTopic(topic, 1)
		s.write(newRecords(topic, 1, firstBatch))
	}
}

// addOldFormats adds a topic for each format before Kafka 0.11. The second gets batches of the present format later.
func (w *sourceWorld) addOldFormats() {
	for magic, version := range []string{"0.9.0", "0.10.2"} {
		topic := "in.format-" + version
		w.add(topic, nil, "message.format.version="+version)
		for _, codec := range allCodecs[:3] {
			w.source.write(newRecords(topic, 1, firstBatch), kgo.DisableIdempotentWrite(), kgo.ProducerBatchCompression(codec))
		}
		w.source.trim(topic, 0, int64(13*magic))
		if got := w.source.read(topic)[0].batches[0].Magic(); int(got) != magic {
			w.t.Fatalf("%s has the format %d, want %d", topic, got, magic)
		}
	}
}

// offsetAt returns a group's offset in the topic in.codecs.
func offsetAt(offset int64, epoch int32) kadm.Offset {
	return kadm.Offset{Topic: "in.codecs", At: offset, LeaderEpoch: epoch, Metadata: "note"}
}

func (w *sourceWorld) firstCopy() {
	w.target.createTopic("in.conflict", 1)
	w.veteran = w.target.newClient()
	produce(w.t, w.veteran, "in.conflict", 1, 1)
	conflict := w.target.read("in.conflict")[0]
	for _, group := range []string{"in.reset", "in.moved", "not.in.pattern"} {
		w.source.commit(group, offsetAt(20, 0))
	}
	w.source.commit("in.ahead", offsetAt(55, 0))

	w.run("create", "--topics", `in\..*`, "--groups", `in\..*`, "--config", "segment.bytes=5000000")
	w.awaitEqual(w.topics...)
	w.awaitEqual("in.missing", "in.replaced")
	w.awaitSettings()
	w.awaitStopped(conflict, "conflict")
	w.target.awaitOffsets("in.reset", offsetAt(20, 0))
	w.target.awaitOffsets("in.moved", offsetAt(20, 0))
	w.target.awaitOffsets("in.ahead", offsetAt(50, -1))
	w.target.commit("in.moved", offsetAt(40, 0))
}

// awaitSettings compares the effective settings. Those of --config and of replicas must be the target's own.
func (w *sourceWorld) awaitSettings() {
	w.t.Helper()
	copied := regexp.MustCompile(`^(cleanup\.policy|retention\..*|delete\.retention\.ms|m..\.compaction\.lag\.ms|min\.cleanable\.dirty\.ratio|` +
		`max\.message\.bytes|message\.timestamp\..*|compression\..*|segment\.ms)$`)
	for _, topic := range w.topics {
		slowPoller.UntilNil(w.t, "the settings of "+topic+" have followed", func() error {
			got, want := w.target.settings(topic), w.source.settings(topic)
			maps.DeleteFunc(want, func(name, _ string) bool { return !copied.MatchString(name) })
			want["segment.bytes"], want["min.insync.replicas"] = "5000000", "2"
			for name, value := range want {
				if got[name] != value {
					return fmt.Errorf("%s is %q, want %q", name, got[name], value)
				}
			}
			return nil
		})
	}
}

func (w *sourceWorld) checkReadOnly() {
	s := w.target
	added, err := s.admin.CreatePartitions(s.ctx(), 1, "in.codecs")
	for request, err := range map[string]error{
		"CreatePartitions": cmp.Or(err, added.Error()),
		"Produce":          s.newClient().ProduceSync(s.ctx(), newRecords("in.codecs", 1, 1)...).FirstErr(),
		"DeleteRecords":    s.deleteRecords(kadm.Offset{Topic: "in.codecs", At: 1}),
	} {
		if !errors.Is(err, kerr.PolicyViolation) {
			w.t.Errorf("%s: %v, want POLICY_VIOLATION", request, err)
		}
	}
	w.refused("follow", "delete")
}

// changeSource changes the source while the mirror is connected.
func (w *sourceWorld) changeSource() {
	s := w.source
	missing, replaced := w.target.read("in.missing")[0], w.target.read("in.replaced")[0]
	deleteTopic(w.t, s.client, "in.missing")
	deleteTopic(w.t, s.client, "in.replaced")
	s.createTopic("in.replaced", 1)
	for range 2 { // the second batch would fit behind the copy
		s.write(newRecords("in.replaced", 1, firstBatch))
	}
	w.add("in.new", allCodecs[:1])
	added, err := s.admin.CreatePartitions(s.ctx(), 2, "in.stamped")
	require(w.t, "add partitions", cmp.Or(err, added.Error()))
	upTo(mirrorPatience).Until(w.t, "the source has the partitions", func() bool { return len(s.awaitTopic("in.stamped").Partitions) == 3 })
	s.write(newRecords("in.stamped", 3, firstBatch))
	s.write(newRecords("in.codecs", 1, firstBatch))
	s.set("in.codecs", "retention.ms", "987654321")
	s.trim("in.trimmed", 0, 27)
	s.commit("in.reset", offsetAt(5, 0))

	w.awaitEqual(w.topics...)
	w.awaitSettings()
	w.target.awaitOffsets("in.reset", offsetAt(5, 0))
	w.target.awaitOffsets("in.ahead", offsetAt(55, 0))
	w.awaitStopped(missing, "source-missing")
	w.awaitStopped(replaced, "source-replaced")
}

// changeUnseen removes the last copied batches at the source while the link is cut. That is no fork.
// It also deletes topics at the target. Those that the source has are copied again.
func (w *sourceWorld) changeUnseen() {
	s := w.source
	s.onLinks((*harness.Link).Cut)
	for range 2 {
		s.write(newRecords("in.trimmed", 1, firstBatch))
	}
	s.trim("in.trimmed", 0, 63)
	s.awaitCompaction("in.compacted")
	for _, topic := range []string{"in.missing", "in.replaced", "in.conflict", "in.new"} {
		deleteTopic(w.t, w.target.client, topic)
	}
	w.topics = append(w.topics, "in.replaced", "in.conflict")
	s.onLinks((*harness.Link).Reset)
	s.onLinks((*harness.Link).Heal)
	w.awaitEqual(w.topics...)
}

// restartTarget makes each partition find its position again.
func (w *sourceWorld) restartTarget() {
	w.target.killAll()
	w.target.startAll()
	w.target.awaitInSync()
	for _, topic := range w.topics {
		if topic == "in.format-0.10.2" {
			w.source.set(topic, "message.format.version", olderKafka)
		}
		if !strings.HasPrefix(topic, "in.empt") {
			w.source.write(newRecords(topic, 1, firstBatch), kgo.DisableIdempotentWrite())
		}
	}
	w.awaitEqual(w.topics...)
}

func (w *sourceWorld) promote() {
	w.refused("in.transactions", "promote", "--still", "1s", "--wait", "3s")
	w.endOpen(kgo.TryCommit)
	w.source.commit("in.reset", offsetAt(33, 0))
	w.run("promote", "--still", "1s")
	require(w.t, "after the switch", errors.Join(w.target.compareOffsets("in.reset", offsetAt(33, 0)),
		w.target.compareOffsets("in.moved", offsetAt(40, 0)), w.target.compareOffsets("not.in.pattern")))
	if _, err := w.target.metadata("not.in.pattern"); !errors.Is(err, kerr.UnknownTopicOrPartition) {
		w.t.Errorf("a topic outside the pattern: %v, want that it is unknown", err)
	}
	w.checkPromoted(w.topics...)
	w.checkNoSecret()
	w.run("delete")

	// The first producers of both clusters have the same id, and their batches the same sequence numbers.
	records := newRecords("in.codecs", 1, firstBatch)
	require(w.t, "a producer from before the mirror", w.veteran.ProduceSync(w.target.ctx(), records...).FirstErr())
	for _, topic := range w.topics {
		w.checkWritable(topic, records...)
	}
}
