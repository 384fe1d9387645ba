package cluster

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestMirrorUpgrade upgrades both clusters broker by broker, while a mirror copies under load. The mirror begins on brokers of
// the previous release, where one topic fails over. After the upgrade that topic follows again, and both topics take the way back.
func TestMirrorUpgrade(t *testing.T) {
	t.Parallel()
	const topic, drill = "orders", "drill"
	o := onPreviousRelease(t)
	m := newMirror(startSite(t, o), startSite(t, o))
	upgrade := func(s *site, beforeEach func()) {
		for _, broker := range s.cluster.Members {
			beforeEach()
			broker.Terminate(mirrorPatience)
			broker.UseBinary(harness.Binary(t))
			broker.Start()
			s.awaitInSync()
		}
	}
	m.source.createTopic(topic, faultPartitions)
	m.source.createTopic(drill, 1)
	m.source.write(newRecords(drill, 1, firstBatch))
	load := startMirrorLoad(m.source, topic)
	load.addTransactions("writer", kversion.Stable(), topic)
	m.run("create", "--topics", ".*")
	m.awaitEqual(drill)
	m.run("failover", "--topics", drill)

	own := m.target.write(newRecords(drill, 1, firstBatch))
	upgrade(m.target, func() {
		m.checkWritable(drill, own...)
		load.awaitProgress()
		m.awaitCopying(topic)
	})
	m.followDiscarding(endsOf(m.source.read(drill)), undisturbed, drill)
	m.awaitEqual(drill)

	upgrade(m.source, func() {
		load.awaitProgress()
		m.awaitCopying(topic)
	})
	m.run("promote", "--still", "1s", "--fence", m.source.adminFile())
	m.checkWritable(topic, load.end()...)
	m.checkPromoted(topic, drill)
	m = m.reversed()
	m.run("create", "--topics", ".*")
	m.run("follow")
	m.awaitEqual(topic, drill)
}
