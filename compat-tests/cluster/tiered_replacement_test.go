package cluster

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/compat-tests/load"
)

// TestTieredReplacement replaces three brokers of one kind by the other kind and back, one after the other, while
// producers write to a tiered topic. The properties stay as they are. The first kind creates __remote_log_metadata.
//
// Each new broker must upload segments, and the topic must begin with the same records as before. At the end it has each
// acknowledged record once. Then retention and the topic's deletion must delete the objects of both kinds.
func TestTieredReplacement(t *testing.T) {
	for first, kafka := range map[string][]int{"Kafka": {1, 2, 3}, "Gracchus": nil} {
		t.Run(first, func(t *testing.T) {
			w := startTieredReplacements(t, kafka, first == "Kafka")
			w.busy = startProducers(t, w.cluster, w.topic, 50*time.Millisecond, kgo.SnappyCompression())
			w.awaitUploads()
			for _, m := range slices.Repeat(w.cluster.Members, 2) {
				w.replace(m)
			}
			w.busy.end()
			w.expectFormats()
			w.limitSize()
			deleteTopic(t, w.client, w.topic)
			w.bucket.awaitNone(w.topic + "-")
		})
	}
}

// tieredReplacements is the cluster of TestTieredReplacement.
type tieredReplacements struct {
	*faultyCluster
	busy    *busyTopic
	bucket  bucket
	formats map[int]objectFormat           // by broker
	read    [faultPartitions][]*kgo.Record // after the last replacement
}

// startTieredReplacements lets one broker compress. All or none encrypt, because the plugin cannot read encrypted
// objects while its encryption is off.
func startTieredReplacements(t *testing.T, kafka []int, encrypted bool) *tieredReplacements {
	const topic = "replaced"
	formats := map[int]objectFormat{1: {encrypted: encrypted}, 2: {compressed: true, encrypted: encrypted}, 3: {encrypted: encrypted}}
	store := harness.StartFakeStore(t)
	c := harness.StartCluster(t, harness.ClusterOptions{
		Kafka: kafka, Session: 18 * time.Second, // a JVM may stall while it starts
		Properties: slices.Concat(store.PluginProperties(t), quickTiering, keyPairProperties(t), []string{
			"rsm.config.chunk.size=32768", "rlmm.config.remote.log.metadata.topic.replication.factor=3", "min.insync.replicas=2",
			"auto.leader.rebalance.enable=false", "replica.fetch.backoff.ms=100", smallReplicaFetches,
		}),
		PropertiesOf: func(id int) []string {
			return append(formats[id].properties(), fmt.Sprint("log.segment.bytes=", 25_000+7_000*id))
		},
	})
	w := &tieredReplacements{bucket: openBucket(t, store.Store), formats: formats, faultyCluster: &faultyCluster{
		world: world{t: t, cluster: c, client: client(t, c.Addrs()), topic: topic}, brokers: each(t, c), watched: []string{topic, remoteMetadataTopic},
	}}
	create(t, w.client, topic, faultPartitions, 3, topicSettings(coldSettings()...))
	w.awaitInSync()
	return w
}

// replace starts the other kind of broker on a log directory, and gives it its partitions back.
func (w *tieredReplacements) replace(m *harness.Member) {
	m.Terminate(tieredPatience)
	w.awaitUploads() // so that its partitions get segments in the formats of the others
	m.Replace()
	m.Start()
	w.awaitInSync()
	upTo(tieredPatience).Until(w.t, "the preferred replicas lead", w.electPreferred)
	w.awaitUploads()
	count := w.readAgain()
	w.t.Logf("%s broker %d is %s, and %d records were read", time.Now().Format("15:04:05.000"), m.ID, m.Kind(), count)
}

// electPreferred reports whether the preferred replicas lead after an election. It asks the metadata, because Kafka
// sometimes elects them and does not respond in time.
func (w *tieredReplacements) electPreferred() bool {
	admin := kadm.NewClient(w.client)
	admin.ElectLeaders(within(w.t, 5*time.Second), kadm.ElectPreferredReplica, nil)
	topics, err := admin.ListTopics(within(w.t, 30*time.Second), w.watched...)
	all := err == nil && topics.Error() == nil
	topics.EachPartition(func(p kadm.PartitionDetail) { all = all && slices.Index(p.Replicas, p.Leader) == 0 })
	return all
}

// awaitUploads waits until the leaders no longer have the present records on their disks.
func (w *tieredReplacements) awaitUploads() {
	offset := func(p int, timestamp int64) int64 {
		return listOffset(w.t, w.client, w.topic, int32(p), timestamp).offset
	}
	var ends []int64
	for p := range faultPartitions {
		ends = append(ends, offset(p, latestOffset))
	}
	w.fillSegments()
	for p, end := range ends {
		upTo(tieredPatience).Until(w.t, fmt.Sprintf("offset %d of partition %d is only in the store", end, p), func() bool {
			return offset(p, earliestLocalOffset) > end
		})
	}
}

// fillSegments makes each leader roll. The steady producer is slow, or Kafka would have too much to read on a slow machine.
func (w *tieredReplacements) fillSegments() {
	p := newProducer(w.t, w.cluster, w.busy.rate, len(w.busy.producers), w.topic, 500*time.Microsecond,
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(8000))
	w.busy.producers = append(w.busy.producers, p)
	ctx, stop := context.WithCancel(w.t.Context())
	defer stop()
	w.busy.running.Go(func() { p.Run(ctx) })
	upTo(tieredPatience).Until(w.t, "each partition gets 50 KB", func() bool {
		return load.Acknowledged([]*load.Producer{p}) >= 300*faultPartitions
	})
}

// readPartitions reads each partition from its start, at least to its present end.
func (w *tieredReplacements) readPartitions() (all [faultPartitions][]*kgo.Record) {
	for _, r := range readTopic(w.t, w.cluster, w.topic, kgo.ReadUncommitted()) {
		all[r.Partition] = append(all[r.Partition], r)
	}
	return all
}

// readAgain checks that the partitions have no gap, and begin as at the last read. It returns the number of records.
func (w *tieredReplacements) readAgain() (count int) {
	for p, records := range w.readPartitions() {
		for i, r := range records {
			if r.Offset != int64(i) || i < len(w.read[p]) && !bytes.Equal(r.Value, w.read[p][i].Value) {
				w.t.Fatalf("partition %d: record %d has changed; its offset is %d", p, i, r.Offset)
			}
		}
		w.read[p] = records
		count += len(records)
	}
	return count
}

func (w *tieredReplacements) expectFormats() {
	counts := map[objectFormat]int{}
	for _, m := range w.bucket.manifests(w.topic + "-") {
		if want := w.formats[m.Segment.BrokerID]; m.format() != want {
			w.t.Errorf("%s has the format %+v, want %+v", m.key, m.format(), want)
		}
		counts[m.format()]++
	}
	w.t.Logf("segments: %+v", counts)
}

// limitSize sets retention.bytes. Each partition must lose its first segments, and keep some remote records.
func (w *tieredReplacements) limitSize() {
	segments := w.bucket.manifests(w.topic + "-")
	change := []kadm.AlterConfig{{Name: "retention.bytes", Value: text("200000")}}
	if resp, err := kadm.NewClient(w.client).AlterTopicConfigs(within(w.t, time.Minute), change, w.topic); err != nil || resp[0].Err != nil {
		w.t.Fatalf("set retention.bytes: %v %v", err, resp)
	}
	for _, m := range segments {
		if m.Segment.StartOffset == 0 {
			w.bucket.awaitNone(m.key)
		}
	}
	for p, records := range w.readPartitions() {
		first, last := records[0].Offset, records[len(records)-1].Offset
		local := listOffset(w.t, w.client, w.topic, int32(p), earliestLocalOffset).offset
		if first == 0 || first >= local || int(last-first+1) != len(records) {
			w.t.Errorf("partition %d has %d records from offset %d to %d, and local ones from %d", p, len(records), first, last, local)
		}
	}
}
