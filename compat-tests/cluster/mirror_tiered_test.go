package cluster

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// The topic of the tests of mirrors with tiered storage.
const (
	coldTopic      = "cold"
	coldPartitions = 3
)

func startTieredSite(t *testing.T, o harness.ClusterOptions, store harness.Store, prefix string) *site {
	o.Properties = slices.Concat(store.PluginProperties(t), quickTiering, []string{"rsm.config.key.prefix=" + prefix})
	return startSite(t, o)
}

// fillCold creates a topic, most of whose records are only in the store.
func (s *site) fillCold() {
	s.createTopic(coldTopic, coldPartitions, coldSettings("segment.bytes=20000")...)
	s.extendCold()
	s.awaitCold()
}

// extendCold writes several segments.
func (s *site) extendCold() {
	for i := range 8 {
		end := s.begin(newRecords(coldTopic, coldPartitions, firstBatch))
		s.write(newRecords(coldTopic, coldPartitions, 100), kgo.ProducerBatchCompression(kgo.NoCompression()))
		end(i%2 == 0)
	}
}

func (s *site) awaitCold() {
	s.t.Helper()
	for p := range coldPartitions {
		awaitColdReplicas(s.t, s.cluster, s.client, coldTopic, p)
	}
}

// emptyColdReplicas restarts a broker without its files of the topic.
func (s *site) emptyColdReplicas() {
	emptied := s.cluster.Member(2)
	emptied.Terminate(mirrorPatience)
	for p := range coldPartitions {
		require(s.t, "delete a replica", os.RemoveAll(replicaDir(emptied, coldTopic, p)))
	}
	emptied.Start()
}

var tieredTarget = []string{"--topics", coldTopic, "--config", "remote.storage.enable=true", "--config", "local.retention.bytes=1"}

// TestMirrorTiered copies a tiered topic into a cluster without a store, and into one with its own prefix in the same bucket.
func TestMirrorTiered(t *testing.T) {
	t.Parallel()
	for name, kafka := range map[string][]int{"Kafka-3.9": {1}, "Gracchus": nil} {
		t.Run(name, func(t *testing.T) {
			store := harness.StartFakeStore(t).Store
			source := startTieredSite(t, harness.ClusterOptions{Brokers: 1, Kafka: kafka}, store, "source/")
			source.fillCold()
			source.trim(coldTopic, 1, 150)
			local := newMirror(source, startSite(t, harness.ClusterOptions{Brokers: 1}))
			local.run("create", "--topics", coldTopic)
			local.awaitEqual(coldTopic)

			m := newMirror(source, startTieredSite(t, harness.ClusterOptions{Brokers: 3}, store, "target/"))
			m.run("create", tieredTarget...)
			m.awaitEqual(coldTopic)
			m.target.awaitCold()
			m.awaitEqual(coldTopic)

			t.Log("a replica with an empty disk follows, and the start moves within the store")
			m.target.emptyColdReplicas()
			source.trim(coldTopic, 0, 250)
			m.target.awaitInSync()
			m.awaitEqual(coldTopic)

			m.run("promote", "--still", "1s")
			m.checkWritable(coldTopic)
			m.checkPromoted(coldTopic)
			deleteTopic(t, m.target.client, coldTopic)
			openBucket(t, store).awaitNone("target/" + coldTopic)
			local.awaitEqual(coldTopic) // the source still has its objects
		})
	}
}

// TestMirrorColdWayBack switches a tiered topic back and forth: without a fork, and with one in each kind of segment.
func TestMirrorColdWayBack(t *testing.T) {
	t.Parallel()
	store, o := harness.StartFakeStore(t).Store, harness.ClusterOptions{Brokers: 3}
	m := newMirror(startTieredSite(t, o, store, "first/"), startTieredSite(t, o, store, "second/"))
	create := func() { m.run("create", "--topics", coldTopic, "--config", "remote.storage.enable=true") }
	// New segments take the offsets of discarded ones. Readers and a new replica must get the new ones from the store.
	checkCopy := func() {
		m.awaitEqual(coldTopic)
		m.target.set(coldTopic, "local.retention.bytes", "1")
		m.source.extendCold()
		m.awaitEqual(coldTopic)
		m.target.awaitCold()
		m.target.emptyColdReplicas()
		m.target.awaitInSync()
		m.awaitEqual(coldTopic)
	}
	failOver := func() forks {
		m.run("failover")
		m.checkWritable(coldTopic)
		m = m.reversed()
		create()
		return endsOf(m.target.read(coldTopic))
	}
	m.source.fillCold()
	create()
	checkCopy()

	t.Log("there is no fork")
	m.run("promote", "--still", "1s", "--fence", m.source.adminFile())
	m.target.extendCold()
	m.target.awaitCold()
	m = m.reversed()
	create()
	m.run("follow")
	checkCopy()

	t.Log("the fork is in the active segment")
	f := failOver()
	m.target.write(newRecords(coldTopic, coldPartitions, 1))
	m.followDiscarding(f, undisturbed, coldTopic)
	checkCopy()

	t.Log("the fork is in an uploaded segment that the disks still have")
	m.source.set(coldTopic, "local.retention.bytes", "1000000000")
	f = failOver()
	m.target.extendCold()
	for _, v := range m.target.read(coldTopic) {
		upTo(mirrorPatience).Until(t, "several segments after the fork are uploaded", func() bool {
			return listOffset(t, m.target.client, coldTopic, v.partition, latestTieredOffset).offset > (f.of(v)+v.end)/2
		})
	}
	m.followDiscarding(f, undisturbed, coldTopic)
	checkCopy()

	t.Log("the fork is only in the store")
	failOver()
	m.target.extendCold()
	m.target.awaitCold()
	m.copyAgain(coldTopic)
	checkCopy()
}

// TestMirrorSharedPrefix gives both clusters the same bucket and prefix. Their topics have the same id, so the
// target must neither write nor delete objects there.
func TestMirrorSharedPrefix(t *testing.T) {
	t.Parallel()
	for name, kafka := range map[string][]int{"Kafka-3.9": {1}, "Gracchus": nil} {
		t.Run(name, func(t *testing.T) {
			store := harness.StartFakeStore(t).Store
			source := startTieredSite(t, harness.ClusterOptions{Brokers: 1, Kafka: kafka}, store, "both/")
			source.fillCold()
			objects := func() (keys []string) {
				for _, o := range openBucket(t, store).list("both/"+coldTopic, "") {
					keys = append(keys, o.Key)
				}
				return keys
			}
			keys, views := objects(), source.read(coldTopic)
			m := newMirror(source, startTieredSite(t, harness.ClusterOptions{Brokers: 1}, store, "both/"))
			m.refused("bucket or prefix", "create", append(slices.Clip(tieredTarget), "--timeout", "10s")...)
			m.checkNeverTiered()
			slowPoller.UntilNil(t, "only the source's objects are left", func() error {
				if now := objects(); len(keys) == 0 || !slices.Equal(now, keys) {
					return fmt.Errorf("the store has %d objects, want the same %d as before", len(now), len(keys))
				}
				return nil
			})
			for p, v := range source.read(coldTopic) {
				require(t, v, checkCaughtUp(views[p], v))
			}
		})
	}
}

// checkNeverTiered copies the topic without tiering, tries to tier it in each state, and deletes it.
func (m *mirror) checkNeverTiered() {
	s := m.target
	tryTiering := func(when string) {
		if err := s.alter(coldTopic, "remote.storage.enable", "true"); !errors.Is(err, kerr.InvalidConfig) {
			m.t.Errorf("tiering %s: %v, want INVALID_CONFIG", when, err)
		}
	}
	m.run("create", "--topics", coldTopic)
	m.awaitEqual(coldTopic)
	tryTiering("while the topic follows")
	m.run("failover")
	tryTiering("after the switch")
	m.run("delete")
	tryTiering("after the mirror's deletion")
	deleteTopic(m.t, s.client, coldTopic)

	// The deletion of another tiered topic shows that the broker has had the time to delete objects.
	s.fillCold()
	deleteTopic(m.t, s.client, coldTopic)
}
