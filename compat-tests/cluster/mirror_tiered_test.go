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
	for i := range 8 {
		end := s.begin(newRecords(coldTopic, coldPartitions, firstBatch))
		s.write(newRecords(coldTopic, coldPartitions, 100), kgo.ProducerBatchCompression(kgo.NoCompression()))
		end(i%2 == 0)
	}
	s.awaitCold()
}

func (s *site) awaitCold() {
	s.t.Helper()
	for p := range coldPartitions {
		awaitColdReplicas(s.t, s.cluster, s.client, coldTopic, p)
	}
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
			emptied := m.target.cluster.Member(2)
			emptied.Terminate(mirrorPatience)
			for p := range coldPartitions {
				require(t, "delete a replica", os.RemoveAll(replicaDir(emptied, coldTopic, p)))
			}
			emptied.Start()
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
			settle(t, "only the source's objects are left", func() error {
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
