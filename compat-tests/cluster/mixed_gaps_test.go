package cluster

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestMixedGaps gives a plain topic, a compacted one and the internal ones a small gap, and one of more than 2³² offsets. Kafka 3.9.2
// must follow such a leader, open its log directory after a crash, compact the logs, and serve them.
func TestMixedGaps(t *testing.T) {
	c := harness.StartCluster(t, harness.ClusterOptions{Brokers: 2, Session: steadySession, Properties: []string{
		"offsets.topic.num.partitions=1", "offsets.topic.replication.factor=2", "transaction.state.log.num.partitions=1",
		"transaction.state.log.replication.factor=2", "unclean.leader.election.enable=true", "log.cleaner.backoff.ms=100",
		"replica.fetch.backoff.ms=100", "auto.leader.rebalance.enable=false", "gracchus.durable=false",
	}})
	awaitBrokers(t, c)
	w := &gapWorld{t: t, cluster: c}
	first, second := c.Member(1), c.Member(2)
	createAssigned(t, w.client(), "plain", [][]int32{{1, 2}})
	createAssigned(t, w.client(), "compacted", [][]int32{{1, 2}}, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0", "segment.ms=1")
	w.write()
	w.awaitInSync()
	unclean := []kadm.AlterConfig{{Name: "unclean.leader.election.enable", Value: new("true")}}
	_, err := kadm.NewClient(w.client()).AlterTopicConfigs(t.Context(), unclean, "__transaction_state") // it ignores the broker's setting
	require(t, "allow unclean elections", err)

	t.Log("a power failure causes small gaps")
	killAll(c)
	for _, m := range c.Members {
		m.ExpireSession() // after a reboot, the broker would wait for that
		simulateReboot(t, m)
	}
	startAll(c)
	w.write()
	w.awaitInSync()
	w.expectEndsAbove(5000)

	t.Log("an unclean election causes large gaps")
	second.Terminate(time.Minute)
	recallHugeOffsets(t, second, gapTopics...)
	writeEach(t, c, "plain", 0, "lost")
	first.Terminate(time.Minute)
	second.Start()
	w.write()
	w.expectEndsAbove(math.MaxUint32)

	t.Log("Kafka follows, and then leads")
	first.Replace()
	first.Start()
	w.awaitInSync()
	second.Kill()
	second.ExpireSession()
	w.check(first)

	t.Log("it opens the logs that Gracchus has written, and recovers all segments")
	require(t, "remove the recovery points", os.RemoveAll(filepath.Join(second.Options.Dirs[0], "recovery-point-offset-checkpoint")))
	second.Replace()
	second.Start()
	w.awaitInSync()
	first.Terminate(time.Minute)
	w.check(second)
}

// gapWorld is the cluster of TestMixedGaps.
type gapWorld struct {
	t       *testing.T
	cluster *harness.Cluster
	values  []string // all that were committed
}

var gapTopics = []string{"plain", "compacted", "__consumer_offsets", "__transaction_state"}

func (w *gapWorld) client(opts ...kgo.Opt) *kgo.Client {
	return client(w.t, w.cluster.Addrs(), append(opts, kgo.RequestRetries(1000))...)
}

// write writes to all four topics: it commits a transaction with a new value, and the number of values as a group's offset.
func (w *gapWorld) write() {
	t := w.t
	t.Helper()
	value := fmt.Sprint("value-", len(w.values))
	producer := w.client(kgo.TransactionalID("writer"), kgo.MaxVersions(harness.Version1Transactions()))
	defer producer.Close()
	records := []*kgo.Record{{Topic: "plain", Value: []byte(value)}, {Topic: "compacted", Key: []byte("key"), Value: []byte(value)}}
	require(t, "commit a transaction", transact(producer, records, true))
	w.values = append(w.values, value)
	var offsets kadm.Offsets
	offsets.AddOffset("plain", 0, int64(len(w.values)), -1)
	require(t, "commit an offset", kadm.NewClient(producer).CommitAllOffsets(within(t, time.Minute), "group", offsets))
	upTo(time.Minute).Until(t, "the transaction is complete", func() bool {
		described, err := kadm.NewClient(producer).DescribeTransactions(t.Context(), "writer")
		return err == nil && described["writer"].State == "CompleteCommit"
	})
}

func (w *gapWorld) awaitInSync() {
	w.t.Helper()
	for _, broker := range each(w.t, w.cluster) {
		upTo(time.Minute).Until(w.t, "both replicas are in sync", func() bool {
			told := describe(w.t.Context(), broker, gapTopics...)
			return allPartitions(told, func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) == 2 })
		})
	}
}

// allPartitions reports whether a broker has responded, and a condition holds for the only partition of each topic.
func allPartitions(m *kmsg.MetadataResponse, holds func(kmsg.MetadataResponseTopicPartition) bool) bool {
	return m != nil && !slices.ContainsFunc(m.Topics, func(topic kmsg.MetadataResponseTopic) bool {
		return len(topic.Partitions) == 0 || !holds(topic.Partitions[0])
	})
}

func (w *gapWorld) expectEndsAbove(offset int64) {
	w.t.Helper()
	for _, topic := range gapTopics {
		if end := ends(w.t, w.client(), topic)[0]; end <= offset {
			w.t.Fatalf("%s ends at %d, but the test needs a gap that reaches beyond %d", topic, end, offset)
		}
	}
}

// check reads, writes and compacts on the only broker that runs.
func (w *gapWorld) check(m *harness.Member) {
	t := w.t
	t.Helper()
	broker := client(t, []string{m.Addr})
	upTo(time.Minute).Until(t, "the broker leads all partitions", func() bool {
		told := describe(t.Context(), broker, gapTopics...)
		return allPartitions(told, func(p kmsg.MetadataResponseTopicPartition) bool { return int(p.Leader) == m.ID })
	})
	upTo(time.Minute).UntilNil(t, "the group has its offset", func() error {
		offsets, err := kadm.NewClient(w.client()).FetchOffsets(t.Context(), "group")
		if o, _ := offsets.Lookup("plain", 0); o.At != int64(len(w.values)) {
			return fmt.Errorf("it is %d, want %d; error %v", o.At, len(w.values), err)
		}
		return nil
	})
	w.write()
	pastGaps := ends(t, w.client(), "compacted")[0]
	w.write()
	upTo(time.Minute).Until(t, "the cleaner has passed the gaps", func() bool {
		stored, _ := os.ReadFile(filepath.Join(m.Options.Dirs[0], "cleaner-offset-checkpoint")) // it may not exist yet
		_, line, _ := strings.Cut(string(stored), "\ncompacted 0 ")
		var cleaned int64
		_, err := fmt.Sscan(line, &cleaned)
		return err == nil && cleaned >= pastGaps-1
	})
	if got := w.read("plain"); !slices.Equal(got, w.values) {
		t.Errorf("broker %d serves %v, want %v", m.ID, got, w.values)
	}
	got := w.read("compacted")
	if len(got) == 0 || len(got) > 2 || !slices.Equal(got, w.values[len(w.values)-len(got):]) {
		t.Errorf("broker %d serves %v from the compacted topic, want the last one or two of %v", m.ID, got, w.values)
	}
}

func (w *gapWorld) read(topic string) (values []string) {
	for _, r := range readTopic(w.t, w.cluster, topic, kgo.ReadCommitted()) {
		values = append(values, string(r.Value))
	}
	return values
}
