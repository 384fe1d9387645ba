package replica

import (
	"log/slog"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// objectingFollower returns a follower with five committed records, and a function that tells it to truncate them all.
func objectingFollower(t *testing.T) (f *fetcher, fp *fetchedPartition, orderTruncation func()) {
	t.Helper()
	f, all := reassignedFetcher(newWorld(t), 0)
	fp = all[0]
	if err := fp.partition.replicator.applyFetched(fp.role, 0, fetchedData{records: recordsOfEpoch0(t, 5), highWatermark: 5}); err != nil {
		t.Fatal(err)
	}
	orderTruncation = func() {
		f.ask(time.Now())
		f.applyData(fp, &kmsg.FetchResponseTopicPartition{DivergingEpoch: kmsg.FetchResponseTopicPartitionDivergingEpoch{EndOffset: 0}})
	}
	orderTruncation()
	if !slices.Equal(f.objections, all) {
		t.Fatal("the follower does not object")
	}
	return f, fp, orderTruncation
}

func recordsOfEpoch0(t *testing.T, n int) record.Batch {
	t.Helper()
	b := record.Batch(batch(t, 1, n))
	b.SetLeaderEpoch(0)
	return b
}

func TestFollowerTruncatesOnlyIfOverruled(t *testing.T) {
	for code, wantEnd := range map[int16]int64{
		0:                                  0, // also Kafka's response
		kerr.TopicAuthorizationFailed.Code: 0,
		kerr.NotLeaderForPartition.Code:    5,
		kerr.KafkaStorageError.Code:        5,
	} {
		f, fp, orderTruncation := objectingFollower(t)
		tp := fp.partition.tp
		partitions := []kmsg.OffsetForLeaderEpochResponseTopicPartition{{Partition: tp.Partition, ErrorCode: code}}
		resp := &kmsg.OffsetForLeaderEpochResponse{Topics: []kmsg.OffsetForLeaderEpochResponseTopic{{Topic: tp.Topic, Partitions: partitions}}}
		f.applyVerdicts(map[protocol.TopicPartition]*fetchedPartition{tp: fp}, resp)
		orderTruncation()
		if end := fp.role.log.EndOffset(); end != wantEnd {
			t.Errorf("after the error code %d the log ends at %d, want %d", code, end, wantEnd)
		}
	}
}

func TestFailedConnectionOverrulesNothing(t *testing.T) {
	f, fp, orderTruncation := objectingFollower(t)
	conn, leader := net.Pipe()
	if err := leader.Close(); err != nil {
		t.Fatal(err)
	}
	f.conn.Open(conn)
	defer f.conn.Close()
	if err := f.sendObjections(t.Context()); err == nil {
		t.Error("the closed connection gives no error")
	}
	orderTruncation()
	if end := fp.role.log.EndOffset(); end != 5 {
		t.Errorf("the log ends at %d, want 5", end)
	}
}

func TestSameObjectionIsUpheldOnce(t *testing.T) {
	w := newWorld(t)
	r := w.replicas
	// The roles know nothing of these elections, so the broker leads again with its next epoch.
	r.elections = newElections(Config{Logger: slog.New(slog.DiscardHandler), ResendRoles: func() {}}, r.shared, r.table, &r.events)
	log := logend.Log{End: logend.End{Offset: 500}, Committed: 500}
	object := func(epoch int32) error {
		return r.HearObjections(2, logend.Objections{t0: {LeaderEpoch: epoch, Log: log}})[t0]
	}

	p := w.leads(t0, 4, 1, 2)
	if err := object(3); err == nil || !p.roleState.Load().leads() {
		t.Fatalf("an objection to an earlier epoch was judged: error %v", err)
	}
	w.takeEvents()
	if err := object(4); err == nil || p.roleState.Load().leads() || r.store.Doubts.Of(t0) != replicastatus.Outdated {
		t.Fatalf("the objection was not upheld: error %v", err)
	}
	if events := w.takeEvents(); len(events) != 1 || events[0].Role == Leader {
		t.Errorf("the events %+v do not end the leadership", events)
	}
	w.leads(t0, 5, 1, 2)
	if err := object(5); err != nil || !p.roleState.Load().leads() {
		t.Errorf("the same objection was upheld again: error %v", err)
	}
}
