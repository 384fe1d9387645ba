package compat

import (
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// librdkafka cannot acknowledge a response whose only job is an offset without a record. The lock outlasts this test,
// so one such job stops the worker.
func TestPythonWorkerOnCompactedTopic(t *testing.T) {
	t.Parallel()
	for name, startCleaner := range map[string]func(harness.TB, harness.Options) *harness.Broker{"Gracchus": harness.StartGracchus, "Kafka": harness.StartKafka} {
		t.Run("compacted by "+name, func(t *testing.T) {
			t.Parallel()
			o := harness.Options{ZooKeeper: harness.ZooKeeper(t), Dirs: []string{t.TempDir()}, Properties: []string{
				"log.cleaner.backoff.ms=100", "log.cleaner.dedupe.buffer.size=1100000", "offsets.topic.num.partitions=1",
				"share.coordinator.state.topic.num.partitions=1", "group.share.max.record.lock.duration.ms=600000",
			}}
			b := startCleaner(t, o)
			left := writeCompactedJobs(t, b)
			if name == "Kafka" {
				b.StopCleanly(t)
				waitForSession(t, o.ZooKeeper)
				b = harness.StartGracchus(t, o)
			}
			runCommands(t, b, "gracchus group create-queue workers --topic jobs --prefetch 1 --lock 10m")
			worker := harness.StartProcess(t, "the worker", exec.Command(harness.Fetch(t, "python"), "clients/long_jobs.py", b.Addr))
			for _, offset := range left {
				worker.WaitFor(fmt.Sprintf(`^began %d, delivery 1$`, offset), time.Minute)
				worker.WaitFor(fmt.Sprintf(`^acknowledged %d: \[None\]$`, offset), time.Minute)
			}
		})
	}
}

// writeCompactedJobs fills the topic jobs, waits for its compaction, and returns the offsets that are left.
func writeCompactedJobs(t *testing.T, b *harness.Broker) []int64 {
	createTopic(t, b, "jobs", 1, map[string]string{"cleanup.policy": "compact", "segment.ms": "3600000", "min.cleanable.dirty.ratio": "0"})
	ctx := within(t, 2*time.Minute)
	written := time.Now().Add(-2 * time.Hour)
	for _, batch := range []struct{ codec, keys string }{
		{"none", "a a b"},   // a gap at the start
		{"none", "c d"},     // goes as a whole
		{"gzip", "c e d e"}, // gaps in the middle and at the end
		{"zstd", "e e"},
		{"none", "last"}, // begins a new segment, because it is two hours younger
	} {
		if batch.keys == "last" {
			written = time.Now()
		}
		producer := franz(t, b, kgo.ManualFlushing(), kgo.ProducerBatchCompression(franzCodecs[batch.codec]))
		first := kgo.AbortingFirstErrPromise(producer)
		for key := range strings.FieldsSeq(batch.keys) {
			seconds := strings.Repeat("0", 200) // long enough to be compressed
			producer.Produce(ctx, &kgo.Record{Topic: "jobs", Key: []byte(key), Value: []byte(seconds), Timestamp: written}, first.Promise())
		}
		if err := errors.Join(producer.Flush(ctx), first.Err()); err != nil {
			t.Fatal(err)
		}
	}
	left := []int64{1, 2, 5, 7, 10, 11}
	poller.Until(t, "the topic is compacted", func() bool {
		consumer := franz(t, b, kgo.ConsumeTopics("jobs"))
		defer consumer.Close()
		var offsets []int64
		for ctx.Err() == nil && !slices.Contains(offsets, 11) {
			consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { offsets = append(offsets, r.Offset) })
		}
		return slices.Equal(offsets, left)
	})
	return left
}
