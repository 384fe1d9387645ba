package compat

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// kafka-go cannot continue after a response without records. In this test, compaction removes
// all records of several segments in the middle of a topic.
func TestKafkaGoReadsCompactedTopic(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "data")
	b := harness.StartGracchus(t, harness.Options{Dirs: []string{dir}, Properties: []string{"log.cleaner.backoff.ms=100"}})
	createTopic(t, b, "compacted", 1, map[string]string{
		"cleanup.policy": "compact", "segment.bytes": "200", "min.cleanable.dirty.ratio": "0.01",
	})
	client := franz(t, b, kgo.DisableIdempotentWrite(), kgo.ProducerBatchCompression(kgo.NoCompression()))
	for i, key := range strings.Fields("first same same same same same same same last end") {
		record := kgo.KeySliceRecord([]byte(key), []byte(fmt.Sprintf("%0100d", i)))
		record.Topic = "compacted"
		if err := client.ProduceSync(within(t, 20*time.Second), record).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	poller.Until(t, "the topic is compacted to its end", func() bool {
		checkpoint, err := harness.ReadCheckpoint(filepath.Join(dir, "cleaner-offset-checkpoint"))
		return err == nil && strings.Contains(string(checkpoint), "\ncompacted 0 9\n")
	})
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: []string{b.Addr}, Topic: "compacted", MaxWait: 200 * time.Millisecond})
	defer reader.Close()
	for _, want := range []string{"0 first", "7 same", "8 last", "9 end"} {
		m, err := reader.FetchMessage(within(t, 20*time.Second))
		if err != nil {
			t.Fatalf("after offset %d: %v", reader.Offset(), err)
		}
		if got := fmt.Sprintf("%d %s", m.Offset, m.Key); got != want {
			t.Fatalf("read %q, want %q", got, want)
		}
	}
}
