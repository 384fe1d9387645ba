package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestTieredAfterKafkasCleaner tiers a log in which Kafka's cleaner has left empty segments. Then Gracchus and Kafka
// must serve it from the store, also from offsets within gaps.
func TestTieredAfterKafkasCleaner(t *testing.T) {
	t.Parallel()
	const topic, keys = "compacted", 400
	store := harness.StartFakeStore(t)
	c := harness.StartCluster(t, harness.ClusterOptions{Brokers: 1, Kafka: []int{1}, Properties: slices.Concat(store.PluginProperties(t), quickTiering, []string{
		"log.cleaner.backoff.ms=200", "log.cleaner.dedupe.buffer.size=2097152",
	})})
	m := c.Member(1)
	producer := client(t, c.Addrs(), kgo.MaxVersions(kversion.V3_9_0()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(4000), forgetsBrokers)
	alter := func(settings ...string) {
		var changes []kadm.AlterConfig
		for name, value := range topicSettings(settings...) {
			changes = append(changes, kadm.AlterConfig{Name: name, Value: value})
		}
		if resp, err := kadm.NewClient(producer).AlterTopicConfigs(within(t, time.Minute), changes, topic); err != nil || resp[0].Err != nil {
			t.Fatalf("set %s: %v %+v", settings, err, resp)
		}
	}
	createAssigned(t, producer, topic, [][]int32{{1}}, "segment.bytes=100000", "retention.ms=-1")
	var records []*kgo.Record
	for _, prefix := range []string{"a", "b", "c", "c", "a", "d"} { // the first a and the first c become gaps
		for i := range keys {
			records = append(records, &kgo.Record{Topic: topic, Key: fmt.Append(nil, prefix, i), Value: historyFiller})
		}
	}
	if err := producer.ProduceSync(within(t, tieredPatience), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	alter("cleanup.policy=compact")
	want := slices.Concat(records[keys:2*keys], records[3*keys:])
	upTo(tieredPatience).Until(t, "Kafka has compacted the log", func() bool {
		return len(readTopic(t, c, topic, kgo.ReadUncommitted())) == len(want)
	})
	m.Terminate(tieredPatience)
	if first, err := os.Stat(filepath.Join(replicaDir(m, topic, 0), fmt.Sprintf("%020d.log", 0))); err != nil || first.Size() > 0 {
		t.Fatalf("the first segment is not empty, error %v", err)
	}

	check := func() {
		for offset := int64(0); offset < int64(len(records)); offset += 330 {
			consumer := client(t, c.Addrs(), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(offset)}}), forgetsBrokers)
			rest := slices.DeleteFunc(slices.Clone(want), func(r *kgo.Record) bool { return r.Offset < offset })
			var got []*kgo.Record
			for ctx := within(t, tieredPatience); len(got) < len(rest) && ctx.Err() == nil; {
				got = append(got, consumer.PollFetches(ctx).Records()...)
			}
			consumer.Close()
			if !slices.EqualFunc(got, rest, func(a, b *kgo.Record) bool { return a.Offset == b.Offset && string(a.Key) == string(b.Key) }) {
				t.Fatalf("from offset %d on, %s serves %d records, want %d", offset, m.Kind(), len(got), len(rest))
			}
		}
	}
	m.Replace()
	m.Start()
	alter(coldSettings("cleanup.policy=delete")...)
	local := awaitCold(t, m, topic, 0)
	all := openBucket(t, store.Store).manifests(topic + "-")
	for i := 1; i < len(all); i++ {
		if all[i].Segment.StartOffset != all[i-1].Segment.EndOffset+1 {
			t.Errorf("%s does not follow %s", all[i].key, all[i-1].key)
		}
	}
	t.Logf("%d uploads, and the disk begins at offset %d of %d", len(all), local, len(records))
	check()
	m.Terminate(tieredPatience)
	m.Replace()
	m.Start()
	check()
}
