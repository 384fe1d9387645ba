package runner

import (
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// The options must override the smaller heap of scripts/kafka.
func TestKafkaGetsTheLargerHeap(t *testing.T) {
	broker := harness.StartKafka(t, harness.Options{ZooKeeper: harness.StartZooKeeper(t).Addr(), JavaOpts: JavaOptions(1)})
	defer broker.Kill()
	m, err := Cluster{broker}.Memory()
	if err != nil {
		t.Fatal(err)
	}
	if m.Peak < 1<<30 {
		t.Errorf("Kafka has touched %d bytes, want its whole heap of 1 GiB", m.Peak)
	}
}
