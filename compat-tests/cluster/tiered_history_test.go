package cluster

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// history writes to a tiered topic with one partition, and remembers what its leader must answer. Kafka and Gracchus
// get the same questions, and must give the same answers.
type history struct {
	t             *testing.T
	cluster       *harness.Cluster
	topic         string
	client        *kgo.Client
	transactional *kgo.Client
	leader        *harness.Member

	start   int64         // the log start offset
	records []*kgo.Record // all that were acknowledged
	aborted map[*kgo.Record]bool
}

// historyFiller is in each record of a history.
var historyFiller = bytes.Repeat([]byte("plain text "), 40)

func newHistory(t *testing.T, c *harness.Cluster, topic string, replicas []int32, settings ...string) *history {
	t.Helper()
	h := &history{t: t, cluster: c, topic: topic, aborted: map[*kgo.Record]bool{}}
	h.client = h.newClient()
	h.transactional = h.newClient(kgo.TransactionalID(topic), kgo.TransactionTimeout(10*time.Minute))
	createAssigned(t, h.client, topic, [][]int32{replicas}, coldSettings(settings...)...)
	h.awaitLeader(replicas[0])
	return h
}

func (h *history) newClient(opts ...kgo.Opt) *kgo.Client {
	return client(h.t, h.cluster.Addrs(), append(opts,
		kgo.MaxVersions(kversion.V3_9_0()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0), forgetsBrokers)...)
}

// produce writes about 2 KB at a time, and returns the records.
func (h *history) produce(producer *kgo.Client, times int) []*kgo.Record {
	h.t.Helper()
	first := len(h.records)
	for range times {
		var records []*kgo.Record
		for i := range 4 {
			records = append(records, &kgo.Record{Topic: h.topic, Value: fmt.Appendf(nil, "%d at broker %d %s", len(h.records)+i, h.leader.ID, historyFiller)})
		}
		if err := producer.ProduceSync(within(h.t, tieredPatience), records...).FirstErr(); err != nil {
			h.t.Fatalf("produce to %s: %v", h.topic, err)
		}
		h.records = append(h.records, records...)
	}
	return slices.Clone(h.records[first:])
}

// fill writes several segments with a new producer. Later replicas know it only from a snapshot in the store.
func (h *history) fill() {
	h.t.Helper()
	producer := h.newClient()
	defer producer.Close()
	h.produce(producer, 35)
}

// inTransaction writes within a transaction before and after a step, and then ends the transaction.
func (h *history) inTransaction(end kgo.TransactionEndTry, step func()) {
	h.t.Helper()
	if err := h.transactional.BeginTransaction(); err != nil {
		h.t.Fatal(err)
	}
	records := h.produce(h.transactional, 2)
	step()
	records = append(records, h.produce(h.transactional, 2)...)
	if err := h.transactional.EndTransaction(within(h.t, tieredPatience), end); err != nil {
		h.t.Fatal(err)
	}
	for _, r := range records {
		h.aborted[r] = end == kgo.TryAbort
	}
	upTo(tieredPatience).Until(h.t, "the transaction has its marker", func() bool {
		return listOffset(h.t, h.client, h.topic, 0, latestOffset).offset > records[len(records)-1].Offset+1
	})
}

// write adds a committed and an aborted transaction. Each ends some segments after it began, so the local log
// soon begins inside the aborted one.
func (h *history) write() {
	h.t.Helper()
	h.inTransaction(kgo.TryCommit, h.fill)
	h.inTransaction(kgo.TryAbort, h.fill)
}

// move reassigns the partition, and lets the first replica lead. Gracchus must know all producers that the old leader
// knew. Kafka may not: see addFollowers.
func (h *history) move(replicas ...int32) {
	h.t.Helper()
	before, admin := h.producers(), kadm.NewClient(h.client)
	upTo(tieredPatience).Until(h.t, "the controller takes the reassignment", func() bool {
		resp, err := admin.AlterPartitionAssignments(within(h.t, time.Minute), kadm.AlterPartitionAssignmentsReq{h.topic: {0: replicas}})
		return err == nil && resp.Error() == nil
	})
	upTo(tieredPatience).Until(h.t, fmt.Sprint("the replicas are in sync: ", replicas), func() bool {
		m := describe(h.t.Context(), h.client, h.topic)
		return m != nil && slices.ContainsFunc(m.Topics[0].Partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
			return slices.Equal(p.Replicas, replicas) && len(p.ISR) == len(replicas)
		})
	})
	h.awaitLeader(replicas[0])
	after := h.producers()
	if lost := slices.DeleteFunc(before, func(p string) bool { return slices.Contains(after, p) }); len(lost) > 0 && h.leader.Kind() == "Gracchus" {
		h.t.Errorf("%s lacks the producers %q, and has %q", h, lost, after)
	}
}

// awaitLeader asks for the election of the preferred replica until a broker says that it leads.
func (h *history) awaitLeader(id int32) {
	h.t.Helper()
	h.leader = h.cluster.Member(int(id))
	broker := client(h.t, []string{h.leader.Addr})
	defer broker.Close()
	upTo(tieredPatience).Until(h.t, fmt.Sprintf("broker %d leads %s", id, h.topic), func() bool {
		kadm.NewClient(h.client).ElectLeaders(within(h.t, time.Minute), kadm.ElectPreferredReplica, kadm.TopicsSet{h.topic: {0: {}}})
		m := describe(h.t.Context(), broker, h.topic)
		return m != nil && len(m.Topics[0].Partitions) == 1 && m.Topics[0].Partitions[0].Leader == id
	})
}

// producers describes the producers that the leader knows.
func (h *history) producers() (all []string) {
	h.t.Helper()
	req := kmsg.NewPtrDescribeProducersRequest()
	req.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: h.topic, Partitions: []int32{0}}}
	upTo(tieredPatience).Until(h.t, "the leader describes its producers", func() bool {
		resp, err := req.RequestWith(within(h.t, time.Minute), h.client.Broker(h.leader.ID))
		if err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
			return false
		}
		for _, p := range resp.Topics[0].Partitions[0].ActiveProducers {
			all = append(all, fmt.Sprintf("%d: epoch %d, sequence %d, transaction at %d", p.ProducerID, p.ProducerEpoch, p.LastSequence, p.CurrentTxnStartOffset))
		}
		return true
	})
	slices.Sort(all)
	return all
}

// deleteBefore raises the log start offset to that of a record.
func (h *history) deleteBefore(record int) {
	h.t.Helper()
	h.start = h.records[record].Offset
	resp, err := kadm.NewClient(h.client).DeleteRecords(within(h.t, time.Minute), kadm.Offsets{h.topic: {0: {Topic: h.topic, At: h.start}}})
	if err != nil || resp.Error() != nil {
		h.t.Fatalf("%s: delete records: %v %v", h, err, resp.Error())
	}
}

func (h *history) String() string {
	return fmt.Sprintf("%s at broker %d (%s)", h.topic, h.leader.ID, h.leader.Kind())
}

// check waits until the leader has deleted its rolled segments. Then it checks the records and the offsets.
func (h *history) check() {
	h.t.Helper()
	local := awaitCold(h.t, h.leader, h.topic, 0)
	want := slices.DeleteFunc(slices.Clone(h.records), func(r *kgo.Record) bool { return r.Offset < h.start })
	log := readWithMarkers(h.t, h.cluster.Addrs(), h.topic, kgo.ReadUncommitted())
	h.compare("read_uncommitted", withoutMarkers(slices.Clone(log)), want)
	h.compare("read_committed", readTopic(h.t, h.cluster, h.topic, kgo.ReadCommitted()), slices.DeleteFunc(want, func(r *kgo.Record) bool { return h.aborted[r] }))
	h.checkOffsets(log, local)
	last := log[len(log)-1]
	h.t.Logf("%s %s: offsets %d to %d, local from %d, leader epoch %d", time.Now().Format("15:04:05.000"), h, h.start, last.Offset, local, last.LeaderEpoch)
}

func (h *history) compare(level string, got, want []*kgo.Record) {
	h.t.Helper()
	for i := range min(len(got), len(want)) {
		if g, w := got[i], want[i]; g.Offset != w.Offset || !bytes.Equal(g.Value, w.Value) || g.Timestamp.UnixMilli() != w.Timestamp.UnixMilli() {
			h.t.Fatalf("%s, %s: got %.20q at offset %d, want %.20q at %d", h, level, g.Value, g.Offset, w.Value, w.Offset)
		}
	}
	if len(got) != len(want) {
		h.t.Fatalf("%s, %s: got %d records, want %d", h, level, len(got), len(want))
	}
}

// checkOffsets compares the answers to ListOffsets with the whole log. local is the first offset on the leader's disk.
func (h *history) checkOffsets(log []*kgo.Record, local int64) {
	h.t.Helper()
	at := func(offset int64) listedOffset { // an offset in a gap has the epoch of the next record
		i := slices.IndexFunc(log, func(r *kgo.Record) bool { return r.Offset >= offset })
		return listedOffset{offset, -1, log[i].LeaderEpoch}
	}
	// An earlier leader may have uploaded a part of the active segment.
	uploaded := max(listOffset(h.t, h.client, h.topic, 0, latestTieredOffset).offset, local-1)
	want := map[int64]listedOffset{earliestOffset: at(h.start), earliestLocalOffset: at(local), latestTieredOffset: at(uploaded)}
	for i := 0; i < len(log); i += len(log)/20 + 1 {
		first := log[slices.IndexFunc(log, func(r *kgo.Record) bool { return !r.Timestamp.Before(log[i].Timestamp) })]
		want[log[i].Timestamp.UnixMilli()] = listedOffset{first.Offset, first.Timestamp.UnixMilli(), first.LeaderEpoch}
	}
	for timestamp, want := range want {
		if got := listOffset(h.t, h.client, h.topic, 0, timestamp); got != want {
			h.t.Errorf("%s: ListOffsets %d gives %+v, want %+v", h, timestamp, got, want)
		}
	}
}
