package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// This file has the clusters of the tests of mirrors, and the requests that these tests share.

// mirrorPatience limits each wait.
const mirrorPatience = 2 * time.Minute

// slowPoller has long pauses, because many of its checks start a process.
var slowPoller = poll.Within(mirrorPatience).Every(100 * time.Millisecond)

func require(t *testing.T, what any, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%v: %v", what, err)
	}
}

// site is a cluster that can be the source or the target of a mirror.
type site struct {
	world
	admin   *kadm.Client
	brokers []*kgo.Client
	sources string    // its gracchus.mirror.sources.dir
	login   []string  // the properties with which a mirror logs in here
	asUser  []kgo.Opt // the same for a client
	opts    []kgo.Opt // of each new client
}

// startSite needs o.Brokers. Topics get a replica on each broker, and a majority must be in sync.
func startSite(t *testing.T, o harness.ClusterOptions) *site {
	t.Helper()
	s := &site{world: world{t: t}, sources: t.TempDir()}
	o.Remote, o.Session = cmp.Or(o.Remote, "PLAINTEXT"), cmp.Or(o.Session, steadySession)
	replicas, majority := strconv.Itoa(o.Brokers), strconv.Itoa(o.Brokers/2+1)
	o.Properties = append([]string{
		"gracchus.mirror.sources.dir=" + s.sources, "default.replication.factor=" + replicas, "min.insync.replicas=" + majority,
		"offsets.topic.num.partitions=3", "offsets.topic.replication.factor=" + replicas,
		"transaction.state.log.num.partitions=3", "transaction.state.log.replication.factor=" + replicas, "transaction.state.log.min.isr=" + majority,
		"log.cleaner.backoff.ms=500", "log.cleaner.dedupe.buffer.size=4000000", "group.min.session.timeout.ms=1000",
	}, o.Properties...)
	s.cluster = harness.StartCluster(t, o)
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.Fetch), 12) // the last one with names of topics
	s.client, s.brokers = s.newClient(kgo.MaxVersions(versions)), each(t, s.cluster)
	s.admin = kadm.NewClient(s.client)
	s.awaitInSync()
	return s
}

func (s *site) newClient(opts ...kgo.Opt) *kgo.Client {
	return client(s.t, s.cluster.Addrs(), slices.Concat(s.opts, opts)...)
}

func (s *site) ctx() context.Context { return within(s.t, 30*time.Second) }

// awaitInSync waits until all brokers know each other, and say that all replicas are in sync.
func (s *site) awaitInSync() {
	s.t.Helper()
	slowPoller.UntilNil(s.t, "all replicas are in sync", func() error {
		for i, b := range s.brokers {
			m := describe(s.t.Context(), b)
			if m == nil || len(m.Brokers) < len(s.brokers) {
				return fmt.Errorf("broker %d does not name all brokers", i+1)
			}
			for _, topic := range m.Topics {
				for _, p := range topic.Partitions {
					if p.Leader < 0 || len(p.ISR) < len(p.Replicas) {
						return fmt.Errorf("%s-%d has the leader %d and the ISR %v", *topic.Topic, p.Partition, p.Leader, p.ISR)
					}
				}
			}
		}
		return nil
	})
}

// metadata does not use the client's cache. The partitions are in order.
func (s *site) metadata(topic string) (kmsg.MetadataResponseTopic, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	resp, err := req.RequestWith(s.ctx(), s.client)
	if err != nil {
		return kmsg.MetadataResponseTopic{}, err
	}
	m := resp.Topics[0]
	slices.SortFunc(m.Partitions, func(a, b kmsg.MetadataResponseTopicPartition) int { return cmp.Compare(a.Partition, b.Partition) })
	return m, kerr.ErrorForCode(m.ErrorCode)
}

func (s *site) awaitTopic(topic string) (m kmsg.MetadataResponseTopic) {
	s.t.Helper()
	slowPoller.UntilNil(s.t, topic+" exists", func() (err error) { m, err = s.metadata(topic); return err })
	return m
}

// createTopic waits for the deletion of an earlier topic with this name.
func (s *site) createTopic(topic string, partitions int32, settings ...string) {
	s.t.Helper()
	slowPoller.UntilNil(s.t, topic+" is created", func() error {
		_, err := s.admin.CreateTopic(s.ctx(), partitions, -1, topicSettings(settings...), topic)
		return err
	})
	// A KRaft broker may serve the earlier topic for a moment longer.
	upTo(mirrorPatience).Until(s.t, topic+" is empty", func() bool { return listOffset(s.t, s.client, topic, 0, latestOffset).offset == 0 })
}

func (s *site) settings(topic string) map[string]string {
	s.t.Helper()
	values := map[string]string{}
	slowPoller.UntilNil(s.t, "the settings of "+topic+" are known", func() error {
		described, err := s.admin.DescribeTopicConfigs(s.ctx(), topic)
		if err != nil {
			return err
		}
		for _, c := range described[0].Configs {
			values[c.Key] = c.MaybeValue()
		}
		return described[0].Err
	})
	return values
}

func (s *site) alter(topic, name, value string) error {
	altered, err := s.admin.AlterTopicConfigs(s.ctx(), []kadm.AlterConfig{{Name: name, Value: &value}}, topic)
	if err != nil {
		return err
	}
	return altered[0].Err
}

func (s *site) set(topic, name, value string) {
	s.t.Helper()
	slowPoller.UntilNil(s.t, topic+" takes "+name, func() error { return s.alter(topic, name, value) })
}

// recordNumber makes all values differ.
var recordNumber atomic.Int64

// newRecords returns n records for each partition. Most of their keys repeat, and some never do.
func newRecords(topic string, partitions, n int) (records []*kgo.Record) {
	for i := range partitions * n {
		number := recordNumber.Add(1)
		key := number % 11
		if key == 0 {
			key = number
		}
		records = append(records, &kgo.Record{
			Topic: topic, Partition: int32(i / n), Key: fmt.Append(nil, "key-", key), Value: fmt.Appendf(nil, "%0100d", number),
		})
	}
	return records
}

// write lets a new producer write one batch to each partition of the records. It returns them with their offsets.
func (s *site) write(records []*kgo.Record, opts ...kgo.Opt) []*kgo.Record {
	s.t.Helper()
	producer := s.newClient(append(opts, kgo.ManualFlushing())...)
	defer producer.Close()
	ctx, result := within(s.t, mirrorPatience), kgo.AbortingFirstErrPromise(producer)
	for _, r := range records {
		producer.Produce(ctx, r, result.Promise())
	}
	require(s.t, "write to "+records[0].Topic, producer.Flush(ctx))
	require(s.t, "write to "+records[0].Topic, result.Err())
	return records
}

// begin writes records in a transaction, and returns the function that ends it.
func (s *site) begin(records []*kgo.Record) (end func(kgo.TransactionEndTry)) {
	s.t.Helper()
	producer := s.newClient(kgo.TransactionalID(fmt.Sprint("writer-", recordNumber.Add(1))), kgo.TransactionTimeout(15*time.Minute), kgo.RequestRetries(1000))
	require(s.t, "begin a transaction", producer.BeginTransaction())
	require(s.t, "write in a transaction", producer.ProduceSync(within(s.t, mirrorPatience), records...).FirstErr())
	return func(how kgo.TransactionEndTry) {
		s.t.Helper()
		defer producer.Close()
		require(s.t, "end a transaction", producer.EndTransaction(within(s.t, mirrorPatience), how))
	}
}

// awaitTransactions waits until the coordinators have completed all transactions.
func (s *site) awaitTransactions() {
	s.t.Helper()
	slowPoller.UntilNil(s.t, "all transactions are complete", func() error {
		listed, err := s.admin.ListTransactions(s.ctx(), nil, []string{"Ongoing", "PrepareCommit", "PrepareAbort"})
		if len(listed) > 0 {
			return fmt.Errorf("these are not: %v", listed.Sorted())
		}
		return err
	})
}

// awaitCompaction writes to the first partition until the cleaner has removed a new batch.
func (s *site) awaitCompaction(topic string) {
	write := func() *kgo.Record {
		return s.write([]*kgo.Record{{Topic: topic, Key: []byte("last"), Value: []byte("value")}}, kgo.DisableIdempotentWrite())[0]
	}
	first := write()
	slowPoller.UntilNil(s.t, topic+" is compacted", func() error {
		write()
		if hasRecord(s.read(topic)[0].committed, first) {
			return errors.New("a replaced record is still there")
		}
		return nil
	})
}

func (s *site) deleteRecords(starts ...kadm.Offset) error {
	deleted, err := s.admin.DeleteRecords(s.ctx(), kadm.OffsetsList(starts).Offsets())
	return cmp.Or(err, deleted.Error())
}

func (s *site) trim(topic string, partition int32, before int64) {
	s.t.Helper()
	slowPoller.UntilNil(s.t, topic+" is trimmed", func() error {
		return s.deleteRecords(kadm.Offset{Topic: topic, Partition: partition, At: before})
	})
}

func (s *site) commit(group string, offsets ...kadm.Offset) {
	s.t.Helper()
	slowPoller.UntilNil(s.t, group+" commits", func() error {
		return s.admin.CommitAllOffsets(s.ctx(), group, kadm.OffsetsList(offsets).Offsets())
	})
}

// offsets returns the committed offsets of a group, in order.
func (s *site) offsets(group string) (offsets []kadm.Offset) {
	s.t.Helper()
	slowPoller.UntilNil(s.t, "the offsets of "+group+" are known", func() error {
		fetched, err := s.admin.FetchOffsets(s.ctx(), group)
		if errors.Is(err, kerr.GroupIDNotFound) {
			return nil
		}
		offsets = nil
		for _, o := range fetched.Sorted() {
			offsets = append(offsets, kadm.Offset{Topic: o.Topic, Partition: o.Partition, At: o.At, LeaderEpoch: o.LeaderEpoch, Metadata: o.Metadata})
		}
		return cmp.Or(err, fetched.Error())
	})
	return offsets
}

func (s *site) compareOffsets(group string, want ...kadm.Offset) error {
	if got := s.offsets(group); !slices.Equal(got, want) {
		return fmt.Errorf("%s has the offsets %v, want %v", group, got, want)
	}
	return nil
}

func (s *site) awaitOffsets(group string, want ...kadm.Offset) {
	s.t.Helper()
	slowPoller.UntilNil(s.t, "the offsets have followed", func() error { return s.compareOffsets(group, want...) })
}

// setQuota sets the consumer_byte_rate of a client id. 0 removes it.
func (s *site) setQuota(clientID string, bytesPerSecond float64) {
	s.t.Helper()
	entry := kadm.AlterClientQuotaEntry{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: &clientID}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: bytesPerSecond, Remove: bytesPerSecond == 0}},
	}
	slowPoller.UntilNil(s.t, "the quota of "+clientID+" has changed", func() error {
		altered, err := s.admin.AlterClientQuotas(s.ctx(), []kadm.AlterClientQuotaEntry{entry})
		if err != nil {
			return err
		}
		return altered[0].Err
	})
}

// onLinks applies a function to all links through which mirrors reach this cluster.
func (s *site) onLinks(do func(*harness.Link)) {
	for _, m := range s.cluster.Members {
		do(m.Remote)
	}
}

// linkAddrs returns the addresses of these links.
func (s *site) linkAddrs() (addrs []string) {
	s.onLinks(func(l *harness.Link) { addrs = append(addrs, l.Addr) })
	return addrs
}

// adminFile returns a file for --fence. Its user has all rights, and does not use the links.
func (s *site) adminFile() string {
	file := filepath.Join(s.t.TempDir(), "admin.properties")
	require(s.t, file, os.WriteFile(file, []byte("bootstrap.servers="+strings.Join(s.cluster.Addrs(), ",")+"\n"), 0o600))
	return file
}

func (s *site) killAll() {
	for _, m := range s.cluster.Members {
		m.Kill()
	}
}

// startAll starts the brokers that have ended.
func (s *site) startAll() {
	for _, m := range s.cluster.Members {
		if m.Ended() {
			m.Launch()
		}
	}
	for _, m := range s.cluster.Members {
		m.Await()
	}
}
