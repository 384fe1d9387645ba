package cluster

import (
	"bytes"
	"os"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// TestTieredBesideKafka lets Gracchus and Kafka 3.9.2 with Aiven's plugin take over each other's tiered partitions.
// They have the same properties. After each step, the leader must serve all records from the store, and answer
// ListOffsets as history.check expects.
//
// CLUSTER_ROUNDS is how often the leadership and the replicas move to and fro (default 1).
func TestTieredBesideKafka(t *testing.T) {
	t.Parallel()
	w := startTieredMixed(t)
	h := w.history
	t.Log("Kafka uploads")
	h.write()
	h.check()
	for range harness.FromEnvironment(t, "CLUSTER_ROUNDS", 1) {
		w.moveLeadership()
		w.addFollowers()
	}
	w.expectOverlaps()
	w.replaceKafka()
	w.handBack()
	w.deleteRecords()
	w.deleteTopics()
}

// The brokers of TestTieredBesideKafka.
const (
	steadyBroker   = 1 // always Gracchus
	changingBroker = 2 // Kafka, then Gracchus, then Kafka again
)

const mixedKeyPrefix = "tiered/"

// tieredMixed is the cluster of TestTieredBesideKafka.
type tieredMixed struct {
	t       *testing.T
	cluster *harness.Cluster
	bucket  bucket
	history *history
}

func startTieredMixed(t *testing.T) *tieredMixed {
	store := harness.StartFakeStore(t)
	c := harness.StartCluster(t, harness.ClusterOptions{
		Brokers: 2, Kafka: []int{changingBroker}, First: []int{steadyBroker},
		Properties: slices.Concat(store.PluginProperties(t), quickTiering, keyPairProperties(t), []string{
			"rsm.config.key.prefix=" + mixedKeyPrefix, "rsm.config.chunk.size=8192", "rsm.config.custom.metadata.fields.include=REMOTE_SIZE,OBJECT_PREFIX,OBJECT_KEY",
			"rlmm.config.remote.log.metadata.topic.replication.factor=2", "transaction.state.log.num.partitions=1", "transaction.state.log.replication.factor=2",
			"auto.leader.rebalance.enable=false", "replica.fetch.backoff.ms=100", "replica.fetch.wait.max.ms=100", smallReplicaFetches,
		}),
	})
	admin := client(t, c.Addrs())
	setSegmentSizes(t, admin, 19_000, 27_000)
	upTo(tieredPatience).Until(t, "Kafka has created the metadata topic", func() bool {
		m := describe(t.Context(), admin, remoteMetadataTopic)
		return m != nil && len(m.Topics[0].Partitions) > 0
	})
	return &tieredMixed{t, c, openBucket(t, store.Store), newHistory(t, c, "shared", []int32{changingBroker, steadyBroker})}
}

func (w *tieredMixed) moveLeadership() {
	w.t.Log("the leadership moves to Gracchus and back, during transactions")
	h := w.history
	for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		for _, replicas := range [][]int32{{steadyBroker, changingBroker}, {changingBroker, steadyBroker}} {
			h.inTransaction(end, func() { h.move(replicas...); h.fill() })
			h.check()
		}
	}
}

// addFollowers gives each broker a new replica. The leader no longer has the first offsets, so it answers with
// OFFSET_MOVED_TO_TIERED_STORAGE, and the follower takes the epochs and the producers from the store.
func (w *tieredMixed) addFollowers() {
	h := w.history
	for _, pair := range [][2]int32{{changingBroker, steadyBroker}, {steadyBroker, changingBroker}} {
		leader, follower := pair[0], w.cluster.Member(int(pair[1]))
		w.t.Logf("%s gets a new replica, and leads", follower.Kind())
		h.move(leader)
		upTo(tieredPatience).Until(w.t, "the old replica is deleted", func() bool { return !exists(replicaDir(follower, h.topic, 0)) })
		h.write()
		if follower.Kind() == "Kafka" {
			// Kafka 3.9.2 deletes the snapshot before it loads it, also behind another Kafka. If its log began inside the
			// aborted transaction, it would serve the first records of that as committed.
			h.fill()
		}
		awaitCold(w.t, h.leader, h.topic, 0)
		h.move(int32(follower.ID), leader)
		h.check()
		h.write()
		h.check()
	}
}

func (w *tieredMixed) manifests() []manifest {
	return w.bucket.manifests(mixedKeyPrefix + w.history.topic + "-")
}

// expectOverlaps checks that the steps have made the segments that they are meant to test.
func (w *tieredMixed) expectOverlaps() {
	all := w.manifests()
	overlaps, severalEpochs := 0, map[int]int{}
	for i, m := range all {
		if i > 0 && m.Segment.StartOffset <= all[i-1].Segment.EndOffset {
			overlaps++
		}
		if len(m.Segment.SegmentLeaderEpochs) > 1 {
			severalEpochs[m.Segment.BrokerID]++
		}
	}
	w.t.Logf("%d segments, %d overlaps; with several epochs, by broker: %v", len(all), overlaps, severalEpochs)
	if overlaps == 0 || len(severalEpochs) != 2 {
		w.t.Error("want segments that overlap, and segments with several epochs from both brokers")
	}
}

// restart stops a broker, and starts it with a format. The partition's only replica must be on the changing broker.
func (w *tieredMixed) restart(m *harness.Member, f objectFormat) {
	m.Terminate(tieredPatience)
	m.Set(f.properties()...)
	m.Start()
	w.history.awaitLeader(changingBroker)
}

// upload writes more segments, and checks that the leader uploads them in a format.
func (w *tieredMixed) upload(f objectFormat) {
	w.history.write()
	w.history.check()
	all := w.manifests()
	last := all[len(all)-1]
	if got := last.format(); got != f {
		w.t.Errorf("%s has the format %+v, want %+v", last.key, got, f)
	}
	if plain := bytes.Contains(w.bucket.get(last.key+".log"), historyFiller); plain != (f == objectFormat{}) {
		w.t.Errorf("%s has the format %+v, and plain text: %v", last.key, f, plain)
	}
}

func (w *tieredMixed) replaceKafka() {
	w.t.Log("Gracchus starts on Kafka's log directory, and uploads in each format")
	w.history.move(changingBroker)
	m := w.cluster.Member(changingBroker)
	w.electUncleanly(func() { m.Replace(); m.Start() })
	w.history.awaitLeader(changingBroker)
	w.history.check()
	w.upload(objectFormat{})
	for _, f := range []objectFormat{{compressed: true}, {encrypted: true}, {compressed: true, encrypted: true}} {
		w.restart(m, f)
		w.upload(f)
	}
}

// electUncleanly lets Kafka upload records that the other replica lacks, and stops it. That replica then leads, and continues
// after the uploaded records. Nobody may get the later ones. comeBack starts the stopped broker, which has the list of segments.
func (w *tieredMixed) electUncleanly(comeBack func()) {
	h := newHistory(w.t, w.cluster, "diverged", []int32{changingBroker, steadyBroker}, "unclean.leader.election.enable=true")
	h.fill()
	w.cluster.Member(steadyBroker).Terminate(tieredPatience)
	h.fill()
	h.check()
	lastUploaded := listOffset(w.t, h.client, h.topic, 0, latestTieredOffset).offset
	w.cluster.Member(changingBroker).Terminate(tieredPatience)
	w.cluster.Member(steadyBroker).Start()
	h.awaitLeader(steadyBroker)
	h.records = h.records[:lastUploaded+1]
	comeBack()
	// Kafka shows empty batches at the end of a log, and the checks need a record there.
	upTo(tieredPatience).Until(w.t, "the gap is settled", func() bool {
		segments := glob(w.t, replicaDir(w.cluster.Member(steadyBroker), h.topic, 0), "*.log")
		last, _ := os.ReadFile(segments[len(segments)-1]) // it may have been replaced meanwhile
		return len(last) >= record.HeaderSize && record.Batch(last[len(last)-record.HeaderSize:]).IsSettlement()
	})
	h.fill()
	h.check()
	h.move(changingBroker, steadyBroker)
	h.check()
	deleteTopic(w.t, h.client, h.topic)
	w.bucket.awaitNone(mixedKeyPrefix + h.topic + "-")
}

func (w *tieredMixed) handBack() {
	w.t.Log("Kafka starts on that directory, and goes on uploading")
	h, m, f := w.history, w.cluster.Member(changingBroker), objectFormat{compressed: true, encrypted: true}
	w.restart(w.cluster.Member(steadyBroker), f)
	// The open transaction leaves segments that Gracchus has rolled, and that Kafka must upload.
	h.inTransaction(kgo.TryAbort, func() {
		h.fill()
		m.Replace()
		w.restart(m, f)
	})
	h.check()
	w.upload(f)
	w.t.Log("Gracchus gets a new replica from Kafka's encrypted segments")
	h.move(steadyBroker, changingBroker)
	h.check()
}

func (w *tieredMixed) deleteRecords() {
	w.t.Log("each broker deletes records, and the segments of both")
	h, segments := w.history, w.manifests()
	for i, next := range [][]int32{{changingBroker, steadyBroker}, {steadyBroker, changingBroker}} {
		h.deleteBefore((i+1)*len(h.records)/3 + 1)
		for _, m := range segments {
			if m.Segment.EndOffset < h.start {
				w.bucket.awaitNone(m.key)
			}
		}
		h.move(next...)
		h.check()
	}
}

func (w *tieredMixed) deleteTopics() {
	w.t.Log("each broker deletes a topic with segments of both")
	other := newHistory(w.t, w.cluster, "other", []int32{steadyBroker, changingBroker})
	other.fill()
	other.check()
	other.move(changingBroker)
	other.fill()
	other.check()
	for _, h := range []*history{w.history, other} {
		deleteTopic(w.t, h.client, h.topic)
		w.bucket.awaitNone(mixedKeyPrefix + h.topic + "-")
	}
}
