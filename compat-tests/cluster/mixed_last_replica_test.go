package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestMixedLastReplica lets the last replica of the ISR return with an empty disk, while the controller is Kafka 3.9.2.
// That controller elects it, and all records must still be there in the end.
func TestMixedLastReplica(t *testing.T) {
	start := func(t *testing.T, brokers int) *lastReplicaWorld {
		kafka := []int{brokers}
		w := startLastReplica(t, harness.ClusterOptions{Brokers: brokers, Kafka: kafka, First: kafka, Session: steadySession})
		w.fill(1000, 2, 1, 2, 3)
		return w
	}
	t.Run("Kafka without a replica", func(t *testing.T) {
		w := start(t, 4)
		w.emptyDiskReturnsFirst()
		w.expectController(4)
	})
	t.Run("Kafka with the only complete log", func(t *testing.T) {
		w := start(t, 3)
		w.stop(3, 2, 1)
		wipe(t, w.cluster.Member(1).Options.Dirs...)
		shorten(t, replicaDir(w.cluster.Member(2), lastReplicaTopic, 0), 0.5)
		w.start(3)
		w.expectController(3)
		w.start(1)
		w.start(2)
		w.check()
		w.expectController(3)
	})
}

// TestMixedEligibleReplicas lets Kafka 3.9.2 take over a partition whose state in ZooKeeper names eligible leader replicas.
func TestMixedEligibleReplicas(t *testing.T) {
	w := startLastReplica(t, harness.ClusterOptions{Session: steadySession})
	w.fill(1000, 2, 1, 2, 3)
	w.stop(3, 2, 1)
	last := w.cluster.Member(1)
	if znodes := allZnodes(t, last); !strings.Contains(znodes, `"gracchus_elr"`) {
		t.Fatalf("no znode names eligible leader replicas:\n%s", znodes)
	}
	last.Replace()
	w.start(1)
	w.expectController(1)
	w.start(2, 3)
	w.check()
}

func (w *lastReplicaWorld) expectController(id int) {
	w.t.Helper()
	upTo(time.Minute).Until(w.t, "the expected broker is the controller", func() bool { return controllerOf(w.t, w.brokers[id-1]) == id })
}
