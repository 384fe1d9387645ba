package compat

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestTakeOverRetries retries a producer's last five batches after a restart. Kafka's snapshot has only the
// last one. Kafka refuses the others, and Gracchus finds them in the log.
func TestTakeOverRetries(t *testing.T) {
	t.Parallel()
	const topic, batches = "retried", 5
	o := harness.Options{ZooKeeper: harness.ZooKeeper(t), Dirs: []string{t.TempDir()}}
	b := harness.StartKafka(t, o)
	(&ledger{topics: map[string]*written{}}).create(t, b, topic, 1)
	producer := newRawProducer(t, bareClient(t, b))
	sendAll := func(b *harness.Broker, refused int) {
		t.Helper()
		client := bareClient(t, b)
		for i := range batches {
			var code int16
			var offset int64
			poller.Until(t, "the broker leads the partition", func() bool {
				code, offset = producer.send(t, client, topic, int32(i), i, i+1)
				return !kerr.IsRetriable(kerr.ErrorForCode(code))
			})
			wantCode, wantOffset := int16(0), int64(i)
			if i < refused {
				wantCode, wantOffset = kerr.OutOfOrderSequenceNumber.Code, -1
			}
			if code != wantCode || offset != wantOffset {
				t.Errorf("batch %d: error code %d, offset %d; want %d and %d", i, code, offset, wantCode, wantOffset)
			}
		}
		b.StopCleanly(t)
	}
	sendAll(b, 0)
	sendAll(harness.StartKafka(t, o), batches-1)
	sendAll(harness.StartGracchus(t, o), 0)
}
