package cluster

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestMirrorBesideKafka checks that Kafka 3.9.2 in the target prevents a new mirror. If it joins
// later, it is a correct follower, and can lead after the switch.
func TestMirrorBesideKafka(t *testing.T) {
	t.Parallel()
	const topic, partitions = "orders", 3
	source := startSite(t, harness.ClusterOptions{Brokers: 1})
	target := startSite(t, harness.ClusterOptions{Brokers: 3, Properties: []string{"auto.leader.rebalance.enable=false"}})
	m, guest := newMirror(source, target), target.cluster.Member(3)
	restartAs := func(kind string) {
		guest.Terminate(mirrorPatience)
		source.write(newRecords(topic, partitions, firstBatch))
		if guest.Kind() != kind {
			guest.Replace()
		}
		guest.Start()
		target.awaitInSync()
	}
	source.createTopic(topic, partitions)
	restartAs("Kafka")
	m.refused("mirror.version", "create", "--topics", topic)

	restartAs("Gracchus")
	m.run("create", "--topics", topic, "--config", "min.insync.replicas=1") // at the end, the guest must move the high watermark alone
	m.awaitEqual(topic)
	for range 2 {
		restartAs("Kafka")
		source.begin(newRecords(topic, partitions, 3))(kgo.TryAbort)
		source.trim(topic, 0, 13)
		m.awaitEqual(topic)
	}

	m.run("promote", "--still", "1s")
	m.checkWritable(topic)
	for _, broker := range target.cluster.Members[:2] {
		broker.Terminate(mirrorPatience)
	}
	m.checkPromoted(topic)
}
