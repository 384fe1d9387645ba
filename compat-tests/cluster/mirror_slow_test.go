package cluster

import (
	"crypto/rand"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// This file has sources that empty a response if a fetch asks for too much.

// megabyteRecords is the number of records in each megabyte of writeMegabytes.
const megabyteRecords = 1000

// writeMegabytes writes batches of half a megabyte to the first partition.
func (s *site) writeMegabytes(topic string, megabytes int) {
	s.t.Helper()
	for range megabytes {
		var records []*kgo.Record
		for range megabyteRecords {
			value := make([]byte, 1_000_000/megabyteRecords)
			rand.Read(value)
			records = append(records, &kgo.Record{Topic: topic, Value: value})
		}
		s.write(records, kgo.ProducerBatchMaxBytes(520_000), kgo.ProducerBatchCompression(kgo.NoCompression()))
	}
}

// consume polls until a consumer has got some more megabytes.
func (s *site) consume(consumer *kgo.Client, megabytes int) {
	s.t.Helper()
	for left := megabytes * megabyteRecords; left > 0; {
		fetches := consumer.PollRecords(within(s.t, mirrorPatience), left)
		require(s.t, "a plain consumer", fetches.Err())
		left -= fetches.NumRecords()
	}
}

var newestKafka = harness.ClusterOptions{Brokers: 1, Kafka: []int{1}, Release: harness.KRaftRelease}

// TestMirrorQuota gives a mirror and a plain consumer the same quota and the same backlog. The mirror must get at least 70% of
// what the consumer gets. Fetches as large as the quota's window get only half of the quota.
func TestMirrorQuota(t *testing.T) {
	t.Parallel()
	const topic, consumerID = "backlog", "consumer"
	const backlog, window, consumed, least = 110, 10, 70, 49 // in MB
	for name, o := range map[string]harness.ClusterOptions{"Kafka-4.3": newestKafka, "Gracchus": {Brokers: 1}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startSite(t, o)
			m := newMirror(s, startSite(t, harness.ClusterOptions{Brokers: 1}))
			s.setQuota(mirrorClientID, 1_000_000)
			s.setQuota(consumerID, 1_000_000)
			s.createTopic(topic, 1)
			s.writeMegabytes(topic, backlog)
			m.run("create", "--topics", topic)
			m.watchStandstills()
			consumer := s.newClient(kgo.ClientID(consumerID), kgo.ConsumeTopics(topic))
			copied := func() int64 { return listOffset(t, m.target.client, topic, 0, latestOffset).offset / megabyteRecords }

			s.consume(consumer, window) // these come at once
			from := copied()
			s.consume(consumer, consumed)
			to := copied()
			t.Logf("the mirror has copied %d MB while the consumer has read %d MB", to-from, consumed)
			if to-from < least || to == backlog {
				t.Fatalf("the copy has grown from %d to %d MB, want at least %d MB more, and less than all %d MB", from, to, least, backlog)
			}
			s.setQuota(mirrorClientID, 0)
			m.awaitCopying(topic)
		})
	}
}

// TestMirrorSlowStore copies from a tiered Kafka 4.3.1 whose store delivers 15 MB/s. Kafka empties a response whose remote read
// takes over 500 ms. Then the store hangs during a second copy.
func TestMirrorSlowStore(t *testing.T) {
	t.Parallel()
	const backlog = 45
	store := harness.StartFakeStore(t).Store
	toStore := harness.StartLink(t, store.Addr)
	store.Addr = toStore.Addr
	o := newestKafka
	o.Properties = slices.Concat(store.PluginProperties(t), quickTiering, []string{"rsm.config.chunk.size=262144"})
	s := startSite(t, o)
	s.createTopic(coldTopic, 1, coldSettings("segment.bytes=20000000")...)
	s.writeMegabytes(coldTopic, backlog)
	awaitCold(t, s.cluster.Member(1), coldTopic, 0)
	toStore.Limit(15_000_000)
	s.consume(s.newClient(kgo.ConsumeTopics(coldTopic)), backlog)

	m := newMirror(s, startSite(t, harness.ClusterOptions{Brokers: 1}))
	m.run("create", "--topics", coldTopic)
	m.watchStandstills()
	m.awaitCopying(coldTopic)
	toStore.Limit(0) // the comparison asks for large responses
	m.awaitEqual(coldTopic)

	toStore.Cut()
	deleteTopic(t, m.target.client, coldTopic)
	m.awaitReason(coldTopic, toStore.Heal)
}
