package cluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestMirrorGroupsUnderKafka lets Kafka 3.9 load a compacted log with copies. Afterwards a reset at the source follows, and a
// group that has moved is not set back.
func TestMirrorGroupsUnderKafka(t *testing.T) {
	t.Parallel()
	const topic = "orders"
	source := startSite(t, harness.ClusterOptions{Brokers: 1})
	target := startSite(t, harness.ClusterOptions{Brokers: 1, Properties: []string{"offsets.topic.segment.bytes=1000", "log.cleaner.min.cleanable.ratio=0.01"}})
	m, broker := newMirror(source, target), target.cluster.Member(1)
	at := func(offset int64) kadm.Offset { return kadm.Offset{Topic: topic, At: offset, LeaderEpoch: -1} }
	restart := func(change func()) {
		broker.Terminate(mirrorPatience)
		change()
		broker.Start()
		target.awaitInSync()
	}
	source.createTopic(topic, 1)
	source.write(newRecords(topic, 1, 10))
	source.command("config alter group never-started --add-config share.auto.offset.reset=earliest")
	source.commit("reset", at(7))
	source.commit("moved", at(7))
	m.run("create", "--topics", topic)
	target.awaitOffsets("reset", at(7))
	target.awaitOffsets("moved", at(7))
	slowPoller.UntilNil(t, "the offsets are compacted", func() error {
		target.commit("moved", at(9))
		target.commit("reset", at(7))
		var kept, written int64
		for _, view := range target.read("__consumer_offsets") {
			kept, written = kept+int64(len(view.committed)), written+view.end
		}
		if kept > written/2 {
			return fmt.Errorf("%d of %d records are left", kept, written)
		}
		return nil
	})

	restart(broker.Replace)
	target.awaitOffsets("reset", at(7))
	target.awaitOffsets("moved", at(9))
	target.commit("moved", at(9))

	restart(func() {
		source.commit("reset", at(4))
		broker.Replace()
	})
	target.awaitOffsets("reset", at(4))
	m.run("promote", "--still", "1s")
	require(t, "after the switch", target.compareOffsets("moved", at(9)))
}

// TestMirrorQueuesWithoutWorkers has a queue that Kafka 4.3.1 does not list, and one for which it has no start offset.
func TestMirrorQueuesWithoutWorkers(t *testing.T) {
	t.Parallel()
	source := startSecuredSite(t, harness.ClusterOptions{Brokers: 1, Kafka: []int{1}, Release: harness.KRaftRelease, Properties: []string{
		"share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1", "share.coordinator.state.topic.num.partitions=1",
	}}, "PLAIN")
	target := startSite(t, harness.ClusterOptions{Brokers: 1, Properties: []string{"share.coordinator.state.topic.num.partitions=1"}})
	m := newMirror(source, target)
	source.createTopic("jobs", 1)
	source.command("config alter group never-started --add-config share.auto.offset.reset=earliest")
	idle := source.newClient(kgo.ShareGroup("idle"), kgo.ConsumeTopics("jobs"))
	upTo(mirrorPatience).Until(t, "the queue has a partition", func() bool {
		described, err := source.admin.DescribeShareGroupOffsets(t.Context(), "idle")
		return err == nil && len(described["idle"].Offsets) > 0
	})
	idle.Close()
	source.write(newRecords("jobs", 1, 5))
	m.run("create", "--topics", "jobs")
	for _, field := range []string{`"maySkipRecords": true`, `"queuesHidden": true`} {
		upTo(mirrorPatience).Until(t, "describe shows "+field, func() bool { return strings.Contains(m.describe(), field) })
	}

	source.command("acl add --allow-principal User:mirror --cluster --operation DescribeConfigs")
	upTo(mirrorPatience).Until(t, "the settings have followed", func() bool {
		return strings.Contains(target.command("config describe group never-started"), "earliest")
	})
	m.run("promote", "--still", "1s")
	worker := target.newClient(kgo.ShareGroup("never-started"), kgo.ConsumeTopics("jobs"))
	if jobs := worker.PollFetches(within(t, mirrorPatience)).Records(); len(jobs) != 5 {
		t.Errorf("got %d jobs, want 5", len(jobs))
	}
}
