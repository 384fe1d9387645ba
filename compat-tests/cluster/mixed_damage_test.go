package cluster

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestMixedDamage damages a leader whose only follower is Kafka 3.9.2. Kafka must take over, provide the batches for the repair,
// and then open the repaired logs.
func TestMixedDamage(t *testing.T) {
	c := harness.StartCluster(t, harness.ClusterOptions{Brokers: 2, Session: steadySession, Properties: []string{
		"log.cleaner.backoff.ms=100", "replica.fetch.backoff.ms=100", "auto.leader.rebalance.enable=false",
	}})
	awaitBrokers(t, c)
	first, second := c.Member(1), c.Member(2)
	producer := client(t, c.Addrs(), kgo.RequestRetries(1000), kgo.ProducerBatchCompression(kgo.NoCompression()))
	createAssigned(t, producer, "plain", [][]int32{{1, 2}})
	createAssigned(t, producer, "compacted", [][]int32{{1, 2}}, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0", "segment.ms=1")
	topics := []string{"plain", "compacted"}
	await := func(what string, holds func(kmsg.MetadataResponseTopicPartition) bool) {
		upTo(time.Minute).Until(t, what, func() bool { return allPartitions(describe(t.Context(), producer, topics...), holds) })
	}
	for i := range 21 { // compaction leaves the last record alone, until the repair begins a new segment
		for _, topic := range topics {
			key := fmt.Append(nil, i-i%4/3*3) // every fourth record replaces an earlier one
			r := &kgo.Record{Topic: topic, Key: key, Value: fmt.Appendf(nil, "value-%d.", i), Timestamp: time.Now().Add(time.Duration(i-60) * time.Second)}
			require(t, "produce", producer.ProduceSync(t.Context(), r).FirstErr())
		}
	}
	values := func(topic string) (all []string) {
		for _, r := range readTopic(t, c, topic, kgo.ReadUncommitted()) {
			all = append(all, string(r.Value))
		}
		return all
	}
	upTo(time.Minute).Until(t, "compaction has left holes", func() bool { return len(values("compacted")) == 16 })
	want := map[string][]string{"plain": values("plain"), "compacted": values("compacted")}
	expectAll := func() {
		t.Helper()
		for _, topic := range topics {
			if got := values(topic); !slices.Equal(got, want[topic]) {
				t.Fatalf("%s has %v, want %v", topic, got, want[topic])
			}
		}
	}

	second.Terminate(time.Minute)
	for _, topic := range topics { // so that Kafka replicates the holes, and need not compact
		require(t, "remove the follower's log", os.RemoveAll(filepath.Join(second.Options.Dirs[0], topic+"-0")))
	}
	second.Replace()
	second.Start()
	await("broker 2 is in sync", func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) == 2 && p.Leader == 1 })
	for _, topic := range topics {
		replaceInSegments(t, filepath.Join(first.Options.Dirs[0], topic+"-0"), "value-9.", "valve-9.")
		said, err := runCommand(t, first, "cluster", "scrub", topic)
		if want := "broker 2"; err == nil || !strings.Contains(said, want) {
			t.Fatalf("the command ends with %v, and must name %s as unchecked:\n%s", err, want, said)
		}
	}
	await("broker 2 has taken over", func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) == 2 && p.Leader == 2 })
	expectAll()
	upTo(time.Minute).Until(t, "broker 1 has repaired both logs", func() bool {
		dir := first.Options.Dirs[0]
		return len(glob(t, dir, "gracchus-damaged.*.log")) == 2 && len(glob(t, dir, "*/gracchus-damage.json")) == 0
	})

	first.Terminate(time.Minute)
	first.Replace()
	first.Start()
	await("broker 1 is in sync", func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) == 2 })
	second.Terminate(time.Minute)
	producer = client(t, []string{first.Addr})
	await("broker 1 leads", func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader == 1 })
	expectAll()
}

// replaceInSegments overwrites a text in the segment that has it.
func replaceInSegments(t *testing.T, dir, text, with string) {
	t.Helper()
	for _, path := range glob(t, dir, "*.log") {
		data, err := os.ReadFile(path)
		require(t, "read a segment", err)
		if at := bytes.Index(data, []byte(text)); at >= 0 {
			f, err := os.OpenFile(path, os.O_WRONLY, 0)
			require(t, "open a segment", err)
			_, err = f.WriteAt([]byte(with), int64(at))
			require(t, "damage a segment", err)
			require(t, "close a segment", f.Close())
			return
		}
	}
	t.Fatalf("no segment in %s has %q", dir, text)
}
