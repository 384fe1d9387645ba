package cluster

import (
	"encoding/binary"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// compactedReplica is a compacted topic with one partition. Its follower loses its files while it
// is stopped. After the restart it replicates the leader's compacted log.
type compactedReplica struct {
	topic            string
	leader, follower int
}

// compactedReplicas are one topic that Kafka replicates from Gracchus, and one that Gracchus replicates
// from Kafka.
var compactedReplicas = []compactedReplica{{"compacted-by-ours", ourBroker, 1}, {"compacted-by-kafka", 2, ourBroker}}

// compact lets the leader of each topic compact the log so that batches without records remain.
// No broker compacts the topics afterwards.
func (m *mixed) compact() {
	m.t.Helper()
	const segment = 4 << 10
	for _, c := range compactedReplicas {
		create := kmsg.NewPtrCreateTopicsRequest()
		create.TimeoutMillis = int32(slowly.Milliseconds())
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = c.topic, -1, -1
		topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{int32(c.leader), int32(c.follower)}}}
		for name, value := range map[string]string{"cleanup.policy": "compact", "segment.bytes": fmt.Sprint(segment), "min.cleanable.dirty.ratio": "0"} {
			config := kmsg.NewCreateTopicsRequestTopicConfig()
			config.Name, config.Value = name, &value
			topic.Configs = append(topic.Configs, config)
		}
		create.Topics = append(create.Topics, topic)
		if resp, err := create.RequestWith(within(m.t, slowly), m.client); err != nil || resp.Topics[0].ErrorCode != 0 {
			m.t.Fatalf("creation of %s: error %v, response %+v", c.topic, err, resp)
		}
		// The last batch of the first producer loses all its records. So do whole segments.
		for _, keys := range [][]string{{"a", "b", "a", "b"}, {"a", "b", "a", "b", "a", "b", "c", "d"}} {
			producer := client(m.t, m.cluster.Addrs(), kgo.ProducerBatchCompression(kgo.NoCompression()))
			for _, key := range keys {
				r := &kgo.Record{Topic: c.topic, Key: []byte(key), Value: make([]byte, segment*3/4)}
				if err := producer.ProduceSync(within(m.t, slowly), r).FirstErr(); err != nil {
					m.t.Fatalf("produce to %s: %v", c.topic, err)
				}
			}
		}
	}
	for _, c := range compactedReplicas {
		leader := m.cluster.Member(c.leader)
		upTo(slowly).Until(m.t, c.topic+" is compacted up to its last segment", func() bool {
			segments, err := filepath.Glob(filepath.Join(replicaDir(leader, c.topic, 0), "*.log"))
			if err != nil || len(segments) == 0 {
				return false
			}
			var last int64
			fmt.Sscanf(filepath.Base(slices.Max(segments)), "%d.log", &last)
			checkpoint, _ := harness.ReadCheckpoint(filepath.Join(leader.Options.Dirs[0], "cleaner-offset-checkpoint"))
			return last > 0 && slices.Contains(strings.Split(string(checkpoint), "\n"), fmt.Sprintf("%s 0 %d", c.topic, last))
		})
		m.set(c.topic, "min.cleanable.dirty.ratio", "1")
	}
}

// loseCompacted deletes the replicas that a broker must fetch again. The broker must be stopped.
func (m *mixed) loseCompacted(id int) {
	m.t.Helper()
	for _, c := range compactedReplicas {
		if c.follower == id {
			if err := os.RemoveAll(replicaDir(m.cluster.Member(id), c.topic, 0)); err != nil {
				m.t.Fatal(err)
			}
		}
	}
}

// checkCompacted waits until a broker has fetched the lost replicas. It compares them with the
// leader's files byte for byte.
func (m *mixed) checkCompacted(id int) {
	m.t.Helper()
	for _, c := range compactedReplicas {
		if c.follower != id {
			continue
		}
		upTo(slowly).Until(m.t, fmt.Sprintf("broker %d is in sync in %s", id, c.topic), func() bool {
			told := describe(m.t.Context(), m.client, c.topic)
			return told != nil && len(told.Topics[0].Partitions) == 1 && len(told.Topics[0].Partitions[0].ISR) == 2
		})
		original, replicated := wholeLog(m.t, m.cluster.Member(c.leader), c.topic), wholeLog(m.t, m.cluster.Member(id), c.topic)
		if at, same := differ(original, replicated); !same {
			m.t.Errorf("%s: the replicas of the brokers %d and %d differ from offset %d on (%d and %d bytes)", c.topic, id, c.leader, at, len(replicated), len(original))
		}
		batches, empty := countBatches(original)
		if empty == 0 {
			m.t.Errorf("%s: compaction left no empty batch, but this test needs one", c.topic)
		}
		m.t.Logf("broker %d has replicated %s: %d batches, of which %d are empty", id, c.topic, batches, empty)
	}
}

func wholeLog(t *testing.T, m *harness.Member, topic string) []byte {
	t.Helper()
	batches, err := batchesBetween(replicaDir(m, topic, 0), 0, math.MaxInt64)
	if err != nil {
		t.Fatalf("%s on broker %d: %v", topic, m.ID, err)
	}
	return batches
}

// countBatches returns the number of batches in a log, and the number of batches without
// records.
func countBatches(log []byte) (all, empty int) {
	const records = 57 // offset of the record count in a batch
	for len(log) >= records+4 {
		all++
		if binary.BigEndian.Uint32(log[records:]) == 0 {
			empty++
		}
		log = log[12+binary.BigEndian.Uint32(log[8:]):]
	}
	return all, empty
}
