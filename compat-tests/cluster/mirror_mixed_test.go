package cluster

import (
	"strings"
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
	m.refused("missing on broker 3", "drill begin")
	if said, _ := runCommand(t, target.cluster.Member(1), "doctor", "--json"); !strings.Contains(said, "mirror.version is missing on broker 3") {
		t.Errorf("doctor does not name Kafka's broker:\n%s", said)
	}

	m.run("promote", "--still", "1s")
	m.checkWritable(topic)
	for _, broker := range target.cluster.Members[:2] {
		broker.Terminate(mirrorPatience)
	}
	m.checkPromoted(topic)
}

// TestMirrorGoingBackToKafka takes the steps of docs/reference/mirror.md for a promoted topic.
func TestMirrorGoingBackToKafka(t *testing.T) {
	t.Parallel()
	const topic = "orders"
	m := newMirror(startSite(t, harness.ClusterOptions{Brokers: 1}), startSite(t, harness.ClusterOptions{Brokers: 1}))
	m.source.createTopic(topic, 1)
	m.source.write(newRecords(topic, 1, 1))
	m.run("create", "--topics", topic)
	m.run("promote", "--still", "1s")
	m.run("delete")
	m.target.command("config alter topic " + topic + " --delete-config gracchus.mirror.state")

	broker := m.target.cluster.Member(1)
	broker.Terminate(mirrorPatience)
	broker.Replace()
	broker.Start()
	m.target.awaitInSync()
	m.target.set(topic, "retention.ms", "1000000")
	if written := m.target.write(newRecords(topic, 1, 1)); written[0].Offset != 1 {
		t.Errorf("Kafka has appended at offset %d, want 1", written[0].Offset)
	}
}
