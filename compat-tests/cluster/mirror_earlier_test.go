package cluster

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const (
	beforeMirrors = "62d9648d" // the last release without mirrors
	beforeWayBack = "e1737275" // the last release with level 1 of mirror.version
)

// TestMirrorBesideEarlierRelease checks that a broker without mirrors prevents a new mirror. If it joins
// later, it is a correct follower, and can lead after the switch.
func TestMirrorBesideEarlierRelease(t *testing.T) {
	t.Parallel()
	const topic, partitions = "orders", 3
	earlier := harness.Earlier(t, beforeMirrors)
	source := startSite(t, harness.ClusterOptions{Brokers: 1})
	target := startSite(t, harness.ClusterOptions{Brokers: 3, Properties: []string{"auto.leader.rebalance.enable=false"}})
	m, guest := newMirror(source, target), target.cluster.Member(3)
	restart := func(broker *harness.Member, binary string) {
		broker.Terminate(mirrorPatience)
		source.write(newRecords(topic, partitions, firstBatch))
		broker.UseBinary(binary)
		broker.Start()
		target.awaitInSync()
	}
	source.createTopic(topic, partitions)
	restart(guest, earlier)
	m.refused("mirror.version", "create", "--topics", topic)

	restart(guest, "")
	m.run("create", "--topics", topic, "--config", "min.insync.replicas=1") // at the end, the guest must move the high watermark alone
	m.awaitEqual(topic)
	for range 2 {
		restart(guest, earlier)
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

// TestMirrorUpgrade upgrades both clusters broker by broker, while a mirror copies under load. "mirror follow" refuses
// until the target is upgraded, and --fence until the source is. The earlier release has promoted one topic in a drill.
func TestMirrorUpgrade(t *testing.T) {
	t.Parallel()
	const topic, drill = "orders", "drill"
	earlier, o := harness.Earlier(t, beforeWayBack), harness.ClusterOptions{Brokers: 3}
	m := newMirror(startSite(t, o), startSite(t, o))
	roll := func(s *site, binary string, beforeEach func()) {
		for _, broker := range s.cluster.Members {
			beforeEach()
			broker.Terminate(mirrorPatience)
			broker.UseBinary(binary)
			broker.Start()
			s.awaitInSync()
		}
	}
	roll(m.source, earlier, func() {})
	roll(m.target, earlier, func() {})
	m.source.createTopic(topic, faultPartitions)
	m.source.createTopic(drill, 1)
	m.source.write(newRecords(drill, 1, firstBatch))
	load := startMirrorLoad(m.source, topic)
	load.addTransactions("writer", kversion.Stable(), topic)
	m.run("create", "--topics", ".*")
	m.awaitEqual(drill)
	m.run("failover", "--topics", drill)

	own := m.target.write(newRecords(drill, 1, firstBatch))
	roll(m.target, "", func() {
		m.refused("mirror.version", "follow", "--topics", drill, "--discard")
		m.checkWritable(drill, own...)
		load.awaitProgress()
		m.awaitCopying(topic)
	})
	m.followDiscarding(endsOf(m.source.read(drill)), undisturbed, drill)
	m.awaitEqual(drill)

	fence := []string{"--still", "1s", "--fence", m.source.adminFile()}
	roll(m.source, "", func() {
		m.refused("mirror.version", "promote", fence...)
		load.awaitProgress()
		m.awaitCopying(topic)
	})
	m.run("promote", fence...)
	m.checkWritable(topic, load.end()...)
	m.checkPromoted(topic, drill)
	m = m.reversed()
	m.run("create", "--topics", ".*")
	m.run("follow")
	m.awaitEqual(topic, drill)
}
